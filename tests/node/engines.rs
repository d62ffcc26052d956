//! Tests of the choice of an engine, and of agents on SWI-Prolog among the features of a node.

use crate::group::{Group, SPACE};
use crate::support::has_swi;
use crate::world::{Node, World, wait_for};
use serde_json::json;
use std::os::unix::fs::PermissionsExt;
use synod_api::EngineKind;

const HEAD: &str = ":- use_module(library(synod)).\n";
/// Half of 4 is 2 on SWI-Prolog, and 2.0 on Scryer.
const HALVES: &str = ":- use_module(library(synod)).
:- replicated(half/1).
on(event(_, _, halve(N))) :- H is N / 2, assertz(half(H)), reply(H).
";
const ON_SWI: &str = ":- agent([one, engine(swi)]).\n";

#[track_caller]
fn refused(world: &World, args: &[&str], why: &str) {
    let ran = world.run(args);
    assert!(ran.code != 0 && format!("{}{}", ran.stdout, ran.stderr).contains(why), "{ran:?}");
}

#[test]
fn the_directive_is_found_behind_any_syntax_and_not_in_text() {
    let before = [
        "",
        "\u{feff}",
        "#!/usr/bin/env -S synod run\n",
        "% it's\n",
        "/*/ \" */",
        "a(_{k: X}.k, 1.5, 1r3).% '\n",
        "a(0'\", 0''', 0'\\', 0'%, 0'. , 16'ff, 0' ). ",
        "a(0''). ",
        r#"a('\x41\', "\101\", 'it''s', `\``, '\\'). "#,
        "a({|html||it's. |}). ",
        "a(X) => X =.. é. ",
        ":- agent(each). ",
    ];
    for before in before {
        for directive in [ON_SWI, ":-agent( % which?\n engine( 'swi' ))."] {
            let text = format!("{before}{directive}");
            assert_eq!(EngineKind::of(&text, Some(EngineKind::Scryer)), EngineKind::Swi, "{text}");
        }
    }
    for around in
        ["% @", "/* a. @ */", "a(\"b. @\").", "a('\\'. @').", "a @", "X =.. @", "'@", "/* @"]
    {
        let text = around.replace('@', ON_SWI);
        assert_eq!(EngineKind::of(&text, None), EngineKind::Scryer, "{text}");
    }
}

#[test]
fn scryer_suggests_swi_for_what_that_has() {
    let world = World::new();
    let _node = world.up(&[]);
    let cases = [
        (":- use_module(library(chr)).", true),
        ("a(_{k: 1}).", true),
        ("a(D, X) :- X = D.key.", true),
        (":- table(p(_, min)).", true),
        ("a(X), X > 0 => true.", true),
        ("a(T) :- rb_new(T).", true),
        (":- use_module(library(no_such)).", false),
        ("a :- no_such.", false),
        ("a(b c).", false),
    ];
    for (n, (text, is_suggested)) in cases.into_iter().enumerate() {
        let ran = world.run(["run", "--detach", &world.program(&format!("p{n}.pl"), text)]);
        assert_eq!(ran.stderr.contains("--engine swi"), is_suggested, "{text}: {ran:?}");
    }
}

#[test]
fn the_engine_holds_for_goals_restarts_and_replays_until_the_program_names_another() {
    if !has_swi("engines::the_engine_holds") {
        return;
    }
    let world = World::new();
    let node = world.up(&[]);
    let halve = || world.run_ok(["broadcast", "--wait", "halve(4)"]);
    let file = world.program("halves.pl", HALVES);
    world.run_ok(["run", "--detach", "--engine", "swi", &file]);
    world.run_ok(["agent", "stop", "halves"]);
    assert!(world.run(["run", "--detach", &file]).stderr.contains("because the agent did before"));
    node.down();
    let node = world.up(&[]);
    assert_eq!(node.wait_agent("halves", |it| it["state"] == "running")["engine"], "swi");
    assert_eq!(halve(), "2\n");
    let index = node.broadcast("mark").to_string();

    world.program("halves.pl", &format!("{HALVES}:- agent(engine(scryer)).\n"));
    assert_eq!(node.query("halves", "X is 4 / 2"), ["X = 2"]);
    assert_eq!(world.run_ok(["query", "--as-of", &index, "half(X), X is 4 / 2"]), "X = 2.\n");
    let ran = world.run(["agent", "reload", "halves"]);
    assert!(ran.stderr.contains("runs on scryer, which it declares"), "{ran:?}");
    assert_eq!(halve(), "2.0\n");
    assert_eq!(node.query("halves", "X is 4 / 2"), ["X = 2.0"]);
    world.program("halves.pl", &format!("{HALVES}:- agent(engine(scryer)).\n{ON_SWI}"));
    refused(&world, &["agent", "reload", "halves"], "another engine runs the program");

    let plain = world.program("plain.pl", HALVES);
    world.run_ok(["replay", "--agent", &plain]);
    refused(&world, &["replay", "--agent", &plain, "--engine", "swi"], " replayed; 1 of ");
    let goal = "half(X), X is 4 / 2";
    assert_eq!(world.run_ok(["replay", "--engine", "swi", "--query", goal]), "X = 2.\n");
    world.run_ok(["rebuild", "halves", &plain, "--swap", "--force"]);
    assert_eq!(world.run_ok(["facts", "half(X)"]), "half(2).\nhalf(2).\n");
}

#[test]
fn without_swi_only_its_agents_wait_until_it_is_installed() {
    if !has_swi("engines::without_swi") {
        return;
    }
    let world = World::new();
    let (node, file) = (world.up(&[]), world.program("halves.pl", HALVES));
    ["swi", "scryer"].iter().for_each(|it| node.run_kept(&file, it, json!({ "engine": it })));
    node.down();
    let mut up = world.command(["up"]);
    up.env("SYNOD_SWIPL", world.path().join("swipl"));
    let node = Node::start(up, &world.data);
    node.wait_agent("swi", |it| it["why"].to_string().contains("apt install swi-prolog-nox"));
    node.wait_agent("scryer", |it| it["state"] == "running");
    let install = |script: &str| {
        let new = world.program("new", &format!("#!/bin/sh\n{script}\n"));
        std::fs::set_permissions(&new, PermissionsExt::from_mode(0o755)).unwrap();
        std::fs::rename(new, world.path().join("swipl")).unwrap();
    };
    install("echo 'PLVERSION=\"80402\";'");
    refused(&world, &["run", "--detach", "--engine", "swi", &file], "is version 8.4");
    install(&format!(
        "exec '{}' \"$@\"",
        crate::support::setting("SYNOD_SWIPL", "swipl".to_owned())
    ));
    node.wait_agent("swi", |it| it["state"] == "running");
}

const SHOP: &str = r#"
:- use_module(net(prices)).
:- use_module(library(greeting)).
:- use_module(remote(stock), [left/1]).
:- replicated([sold/1, shipped/1]).
:- invariant(too_dear(N), (sold(N), N > 100)).
on(event(_, _, buy(N))) :-
    price(_{count: N}, Price), assertz(sold(Price)), left(Left), reply(Left),
    schedule_event(after(0), ship).
on(event(_, schedule, ship)) :- start_activity(card, greeting(_), []).
on(activity(card, ok(greeting(Text)))) :- assertz(shipped(Text)).
"#;

#[test]
fn an_agent_on_swi_has_packs_modules_calls_an_agenda_invariants_and_limits() {
    if !has_swi("engines::an_agent_on_swi") {
        return;
    }
    let (world, pack) = (World::new(), World::new());
    std::fs::create_dir(pack.path().join("prolog")).unwrap();
    pack.program("pack.pl", "name(greeting).\nversion('1.0.0').\n");
    pack.program(
        "prolog/greeting.pl",
        ":- module(greeting, [greeting/1]).\ngreeting(\"thanks\").\n",
    );
    let node = world.up_with("stock", &format!("{HEAD}left(7).\n"));
    let prices = ":- module(prices, [price/2]).\nprice(Order, P) :- P is 3 * Order.count.\n";
    let prices = world.program("prices.pl", prices);
    refused(&world, &["module", "publish", "prices", &prices], "--engine swi");
    world.run_ok(["module", "publish", "prices", &prices, "--engine", "swi"]);
    let shop = world.program("shop.pl", &format!("{HEAD}{ON_SWI}{SHOP}"));
    refused(&world, &["run", "--detach", &shop], "greeting");
    refused(
        &world,
        &["run", "--detach", &shop, "--allow-pack", "no_such"],
        "pack_install(no_such)",
    );
    node.run_agent(
        &shop,
        "shop",
        json!({"allow_pack": [pack.path()], "max_inferences": 2_000_000}),
    );

    let live = world.command(["query", "--agent", "shop", "--live", "shipped(X), string(X)"]);
    let mut live = crate::world::Process::start(live, true);
    assert_eq!(world.run_ok(["broadcast", "--wait", "buy(2)"]), "7\n");
    live.until("\"thanks\"");
    refused(&world, &["broadcast", "--wait", "buy(50)"], "too_dear(150)");
    world.run_ok(["transact", "--agent", "shop", "retract(sold(6)), assertz(sold(9))"]);
    assert_eq!(node.query("stock", "remote(shop, sold(X), [])"), ["X = 9"]);
    refused(&world, &["query", "--agent", "shop", "repeat, fail"], "inferences");

    let typed = format!("assertz(n(4)).\n['{prices}'].\nn(N), price(_{{count: N}}, P).\n");
    let typed = std::fs::File::open(world.program("typed", &typed)).unwrap();
    let first = world.program("first.pl", &format!("{HEAD}{ON_SWI}"));
    let ran = world.command(["repl", &first]).stdin(typed).output().unwrap();
    assert!(String::from_utf8_lossy(&ran.stdout).contains("P = 12"), "{ran:?}");
}

#[test]
fn the_scheduler_and_permissions_go_on_after_a_failover() {
    if !has_swi("engines::the_scheduler_and_permissions") {
        return;
    }
    let mut group = Group::of_three();
    let world = World::of_folder(&group.places[0].world.data);
    let example = |name: &str| format!("{}/examples/{name}.pl", env!("CARGO_MANIFEST_DIR"));
    let (scheduler, permissions) = (example("scheduler"), example("permissions"));
    let place = ["run", "--space", SPACE, "--max-time", "60s", "--on", "beta", "--standby"];
    world.run_ok([&place[..], &["2", &scheduler]].concat());
    world.run_ok([&place[..], &["1", &permissions, "--engine", "swi"]].concat());
    refused(
        &world,
        &["run", "--detach", &permissions, "--engine", "scryer"],
        "with the engine swi",
    );
    world.run_ok(["run", "--detach", &permissions]);
    let send = |event: &str| world.run_ok(["broadcast", "--wait", event]);
    assert_eq!(send("book(review, _{hours: 2, people: [a, b]})"), "starts(9)\n");
    for event in ["join(ann, editors)", "join(editors, staff)", "join(staff, editors)"] {
        send(event);
    }

    group.places[1].kill();
    let node = group.places[0].node();
    for agent in ["scheduler", "permissions"] {
        wait_for("a takeover", || {
            group.running().any(|it| it.node().agent(agent)["state"] == "running")
        });
        assert!(group.running().all(|it| it.node().agent(agent)["engine"] == "swi"));
    }
    assert_eq!(send("book(standup, _{people: [b], until: 10})"), "starts(9)\n");
    assert_eq!(node.query("scheduler", "agenda(b, X)"), ["X = [9-standup,10-review]"]);
    send("allow(staff, read, doc7)");
    assert_eq!(node.query("permissions", "may(Who, read, doc7), Who == ann"), ["Who = ann"]);
    assert!(node.query("permissions", "may(bob, read, doc7)").is_empty());
    let [granted, denied] = ["may(ann, read, doc7)", "may(bob, read, doc7)"]
        .map(|goal| world.run(["why", "--agent", "permissions", goal]));
    assert!(
        granted.code == 0 && granted.stdout.contains("on join(ann,editors) from cli"),
        "{granted:?}"
    );
    assert!(
        denied.code == 1 && denied.stdout.contains("grant(bob,read,doc7)  % no such fact"),
        "{denied:?}"
    );
}
