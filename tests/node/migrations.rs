//! Tests of programs that change the shape of their facts.

use crate::group::Group;
use crate::support::has_swi;
use crate::world::{Node, Process, World, wait_for};
use serde_json::json;

const BEFORE: &str = include_str!("../../examples/accounts/before.pl");
const AFTER: &str = include_str!("../../examples/accounts/after.pl");
const HEAD: &str = ":- use_module(library(synod)).\n";
const RELOAD: [&str; 3] = ["agent", "reload", "a"];
const CENTS: &str = ":- migration(cents, account/2, account/2).\n";
const RULE: &str = "cents(account(A, E), account(A, C)) :- C is E * 100.\n";
/// More than one batch.
const FILL: &str = "forall(between(1, 4200, N), assertz(account(N, 1)))";

/// A program that counts cents. Its migration stands still at the account 4200 until there is a file `gate`.
fn gated() -> String {
    let gate = "gate(A) :- repeat, ( A \\== 4200 ; catch(open(gate, read, S), _, ( sleep(0.02), fail )), close(S) ), !.\n";
    [&BEFORE.replace("+ Euros", "+ 100 * Euros"), CENTS, &RULE.replace(":-", ":- gate(A),"), gate]
        .concat()
}

fn on_both_engines(test: impl Fn(&str)) {
    test("");
    if has_swi("migrations") {
        test(":- agent(engine(swi)).\n");
    }
}

/// Returns all that a command prints.
#[track_caller]
fn said(world: &World, args: &[&str], succeeds: bool) -> String {
    let ran = world.run(args);
    assert_eq!(ran.code == 0, succeeds, "{ran:?}");
    ran.stdout + &ran.stderr
}

#[track_caller]
fn reload(world: &World, program: &[&str]) -> String {
    world.program("a.pl", &program.concat());
    said(world, &RELOAD, true)
}

#[track_caller]
fn refused(world: &World, program: &[&str], why: &str) -> String {
    world.program("a.pl", &program.concat());
    let text = said(world, &RELOAD, false);
    assert!(text.contains(why), "{why}: {text}");
    text
}

fn transact(world: &World, goal: &str) {
    world.run_ok(["transact", "--agent", "a", goal]);
}

fn facts(world: &World, goal: &str) -> Vec<String> {
    world.run(["facts", goal]).stdout.lines().map(|it| it.replace(' ', "")).collect()
}

fn is_staged(world: &World) -> bool {
    !facts(world, "'rebuild:$migration:account'(_, _)").is_empty()
}

/// Begins a reload, and waits until it has staged facts.
fn begin(world: &World, program: &str) -> Process {
    world.program("a.pl", program);
    let reload = Process::start(world.command(RELOAD), true);
    wait_for("staged facts", || is_staged(world));
    reload
}

fn wait_total(node: &Node, total: u64) {
    let goal = format!("\\+ \\+ ( findall(N, account(_, N), L), sum_list(L, {total}) )");
    let request = json!({"agent": "a", "goal": goal});
    wait_for(&goal, || {
        node.ask("POST", "/v1/query", &request).unwrap().1["answers"][0].is_object()
    });
}

#[test]
fn the_example_migrates_once_and_is_replayed() {
    on_both_engines(|engine| {
        let world = World::new();
        let node = world.up_with("a", &[BEFORE, engine].concat());
        transact(&world, "assertz(account(bob, 1)), asserta(account(alice, 12))");
        assert!(!reload(&world, &[AFTER, engine]).contains("warning"));
        node.broadcast("deposit(bob, 2)");
        node.wait_query("a", "account(bob, eur, 300)");
        world.run_ok(["agent", "restart", "a"]);
        assert_eq!(
            node.query("a", "account(A, eur, N)"),
            ["A = alice, N = 1200", "A = bob, N = 300"]
        );
        let old = world.program("old.pl", "account(cid, eur, 1).\naccount(dan, 1).\n");
        let refusal = said(&world, &["import", &old], false);
        assert!(refusal.contains("line 2: account/2 was migrated"), "{refusal}");
        assert_eq!(facts(&world, "account(_, _)"), [""; 0]);
        world.run_ok(["replay", "--agent", world.path().join("a.pl").to_str().unwrap()]);
        refused(&world, &[BEFORE, engine], "account/2 was migrated at index");
        reload(&world, &[&AFTER.replace(":- migration", "%"), engine]);
        wait_for("an empty stage", || !is_staged(&world));
    });
}

#[test]
fn what_is_said_of_orphans_shows_the_migration() {
    let world = World::new();
    let node = world.up_with("a", BEFORE);
    transact(&world, "assertz(account(ann, 1))");
    let wider = [HEAD, ":- replicated(account/3).\n"].concat();
    let refusal = refused(&world, &[&wider], "account/2 has 1 fact,");
    world.run_ok(["agent", "stop", "a"]);
    let run = said(&world, &["run", "--detach", &world.program("a.pl", &wider)], false);
    assert!(run.contains("account/2 has 1 fact,"), "{run}");
    let advice = |text: &str| {
        let code = text.split('`').skip(1).step_by(2).filter(|it| !it.starts_with("synod"));
        code.collect::<Vec<_>>().join("\n")
    };
    let migrating = world.program("a.pl", &format!("{wider}{}", advice(&refusal)));
    world.run_ok(["run", "--detach", &migrating]);
    transact(&world, "assertz(account(bob, 2, usd))");
    let renamed = [HEAD, ":- replicated('My purse'/3).\n"].concat();
    reload(&world, &[&renamed, &advice(&reload(&world, &[&renamed]))]);
    assert_eq!(
        node.query("a", "'My purse'(A, _, C)"),
        ["A = ann, C = default", "A = bob, C = usd"]
    );
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_wrong_rule_changes_nothing_and_the_old_program_goes_on() {
    on_both_engines(|engine| {
        let world = World::new();
        let node = world.up_with("a", &[BEFORE, engine].concat());
        transact(&world, "assertz(account(ann, 1)), assertz(account(bob, 2))");
        for (body, why) in [
            ("New = [], fail", "cents/2 fails for account(bob,2)"),
            ("New = [], throw(oops)", "throws for account(bob,2): oops"),
            ("( New = [] ; New = account(bob, 0) )", "several solutions"),
            ("New = acount(bob, 2)", "does not name"),
            ("New = account(bob, _)", "unbound"),
            ("New = [], assertz(account(eve, 0))", "account(bob,2)"),
            ("New = account(bob, -1).\n:- invariant(red(A), (account(A, N), N < 0))", "red(bob)"),
        ] {
            let rule =
                format!("cents(account(ann, _), []).\ncents(account(bob, _), New) :- {body}.\n");
            refused(&world, &[BEFORE, engine, CENTS, &rule], why);
        }
        // The next engine has the old program, too.
        let pid = node.agent("a")["pid"].as_u64().unwrap();
        crate::world::kill(pid as u32, rustix::process::Signal::KILL);
        node.broadcast("deposit(bob, 5)");
        wait_total(&node, 8);
    });
}

#[test]
fn a_chain_splits_and_joins_facts_in_one_step() {
    on_both_engines(|engine| {
        let world = World::new();
        let node = world.up_with("a", &[BEFORE, engine, ":- replicated(city/2).\n"].concat());
        transact(
            &world,
            "assertz(account(\"ann\", 1)), assertz(account(bob, 0)), assertz(account(f(X, X), 2)), assertz(city(_, rome))",
        );
        let chain = [
            HEAD,
            engine,
            CENTS,
            RULE,
            "
            :- replicated([z/0, purse/2, home/2, city/2]).
            :- migration(join, account/2, account/3).
            join(account(A, N), account(A, N, C)) :- city(A, C).
            :- migration(split, account/3, [purse/2, home/2, z/0]).
            split(account(_, 0, _), [z]) :- !.
            split(account(A, N, C), [purse(A, N), home(A, C)]).
        ",
        ]
        .concat();
        let late = ":- migration(late, city/2, []).\nlate(_, []) :- \\+ home(_, _).\n";
        refused(&world, &[&chain, late], "reads home/2, which the earlier migration split changes");
        refused(&world, &[&chain.replace("home/2, city", "city")], "replicated(home/2)");
        reload(&world, &[&chain]);
        assert_eq!(
            node.query("a", "purse(\"ann\", N), home(\"ann\", C), purse(f(1, X), M)"),
            ["N = 100, C = rome, X = 1, M = 200"]
        );
        assert_eq!(facts(&world, "purse(_, _)").len(), 2);
        reload(&world, &[&chain, ":- migration(gone, city/2, []).\ngone(_, []).\n"]);
        assert_eq!(node.query("a", "z, \\+ city(_, _)"), ["true"]);
        refused(&world, &[&chain.replace("cents", "pence")], "comes before join");
    });
}

#[test]
fn readers_go_on_and_writers_wait_for_the_new_program() {
    let world = World::new();
    let add = |n: u32| format!("add(A) :- assertz(account(A, {n})).\n");
    let small = ":- invariant(large(A), (account(A, N), N > 50)).\n";
    let node = world.up_with("a", &[BEFORE, &add(1), small].concat());
    transact(&world, FILL);
    node.run_agent(
        &world.program("b.pl", &[HEAD, ":- replicated(account/2).\n"].concat()),
        "b",
        json!({}),
    );
    refused(&world, &[&gated()], "the agent b");
    world.run_ok(["agent", "stop", "b"]);

    let start = |args: &[&str]| Process::start(world.command(args), true);
    let mut live = start(&["query", "--agent", "a", "--live", "account(1, X), account(4200, Y)"]);
    live.until("X = 1, Y = 1");
    let mut reloading = begin(&world, &(gated() + &add(100)));
    // One alone, and one in a group.
    let writers =
        ["sleep(0.01), add(bob)", "add(ann)"].map(|it| start(&["transact", "--agent", "a", it]));
    node.broadcast("deposit(7, 1)");
    wait_total(&node, 4200);
    assert_eq!(facts(&world, "account(_, 1)").len(), 4200);
    world.program("gate", "");
    assert_eq!(reloading.wait(), 0, "{:?}", reloading.rest());
    for mut it in writers {
        assert_eq!(it.wait(), 0, "{:?}", it.rest());
    }
    wait_total(&node, 420_300);
    live.until("X = 100, Y = 100");
    assert!(said(&world, &["agent", "restart", "b"], false).contains(CENTS.trim()));
    // Neither another name nor the loss of its rule applies it again.
    refused(&world, &[&gated().replace("cents", "pence")], CENTS.trim());
    reload(&world, &[BEFORE, CENTS]);
    wait_total(&node, 420_300);
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_migration_outlasts_the_death_of_its_node_and_keeps_old_standbys_out() {
    let mut group = Group::of_three_with("a", BEFORE);
    transact(&group.places[0].world, FILL);
    let _reloading = begin(&group.places[0].world, &gated());
    group.places[0].kill();
    let holder = &group.places[group.holder("a")];
    holder.node().broadcast("deposit(7, 1)");
    wait_total(holder.node(), 4201);

    let next = group.holder("a");
    holder.world.program("gate", "");
    reload(&holder.world, &[&gated()]);
    group.places[0].start();
    group.wait_agree();
    group.places[next].down();
    let old = &group.places[3 - next];
    assert!(said(&old.world, &["query", "account(1, N)"], false).contains("was migrated"));
    assert_eq!(group.holder("a"), 0);
    old.node().broadcast("deposit(7, 1)");
    wait_total(group.places[0].node(), 420_200);
    wait_for("an empty stage", || !is_staged(&old.world));
}

#[test]
fn instances_that_begin_together_migrate_once() {
    let each = ":- agent(each).\n";
    let group = Group::of_three_with("a", &[BEFORE, each].concat());
    transact(&group.places[0].world, FILL);
    let reloads = [0, 1].map(|n| begin(&group.places[n].world, &(gated() + each)));
    group.places[0].world.program("gate", "");
    group.places[1].world.program("gate", "");
    for mut it in reloads {
        assert_eq!(it.wait(), 0, "{:?}", it.rest());
    }
    // The third keeps the event until it has the program.
    let late = &group.places[2];
    late.node().broadcast("deposit(7, 1)");
    late.node().wait_agent("a", |it| it.to_string().contains("was migrated"));
    wait_total(group.places[0].node(), 420_200);
    reload(&late.world, &[&gated(), each]);
    wait_total(late.node(), 420_300);
}

#[test]
fn partitions_handle_what_comes_meanwhile_with_the_new_program() {
    let parts = ":- agent(partitions(2)).\npartition_key(deposit(A, _), A).\n";
    let world = World::new();
    let node = world.up_with("a", &[BEFORE, parts].concat());
    let deposit = || (1..=8).for_each(|n| _ = node.broadcast(&format!("deposit({n}, 1)")));
    transact(&world, FILL);
    deposit();
    wait_total(&node, 4208);
    let mut reloading = begin(&world, &(gated() + parts));
    deposit();
    world.program("gate", "");
    assert_eq!(reloading.wait(), 0, "{:?}", reloading.rest());
    wait_total(&node, 421_600);
}

#[test]
fn rebuilt_facts_need_no_migration_and_those_from_before_still_do() {
    let world = World::new();
    let node = world.up_with("a", BEFORE);
    node.broadcast("deposit(ann, 3)");
    wait_total(&node, 3);
    world.run_ok(["rebuild", "a", &world.program("new.pl", &gated())]);
    world.run_ok(["rebuild", "accept", "a", "--yes"]);
    assert_eq!(node.query("a", "account(ann, N)"), ["N = 300"]);
    world.run_ok(["rebuild", "back", "a"]);
    assert_eq!(node.query("a", "account(ann, N)"), ["N = 3"]);
    reload(&world, &[&gated()]);
    assert_eq!(node.query("a", "account(ann, N)"), ["N = 300"]);
}

#[test]
fn sealed_facts_stay_sealed_and_are_forgotten_meanwhile() {
    let world = World::new();
    let sealed =
        |text: &str| text.replace("replicated(account/2", "replicated(account/2+subject(1)");
    let node = world.up_with("a", &sealed(BEFORE));
    transact(
        &world,
        &format!("assertz(account(annabel, 5)), assertz(account(bertram, 7)), {FILL}"),
    );
    refused(&world, &[AFTER], "account/3+subject(N)");
    assert!(
        !refused(&world, &[&sealed(BEFORE), CENTS, "cents(A, _) :- throw(A).\n"], "throws")
            .contains("annabel")
    );
    node.broadcast("deposit(7, 1)");
    wait_total(&node, 4213);
    let mut reloading = begin(&world, &sealed(&gated()));
    world.run_ok(["forget", "bertram"]);
    world.program("gate", "");
    assert_eq!(reloading.wait(), 0, "{:?}", reloading.rest());
    wait_total(&node, 420_600);
    let grep =
        std::process::Command::new("grep").args(["-rl", "annabel"]).arg(&world.data).output();
    assert_eq!(String::from_utf8_lossy(&grep.unwrap().stdout), "");
    world.run_ok(["forget", "annabel"]);
    wait_total(&node, 420_100);
}

#[test]
fn a_program_keeps_a_migration_3_of_its_own() {
    on_both_engines(|engine| {
        let own = ":- dynamic(seen/1).\nmigration(Bird, _, _) :- assertz(seen(Bird)).\n:- migration(stork, north, south).\n";
        let world = World::new();
        assert_eq!(
            world.up_with("a", &[HEAD, engine, own].concat()).query("a", "seen(X)"),
            ["X = stork"]
        );
    });
}

#[test]
fn a_migration_is_neither_renamed_nor_repeated_in_silence() {
    on_both_engines(|engine| {
        let world = World::new();
        let _node = world.up_with("a", &[BEFORE, engine].concat());
        transact(&world, "assertz(account(bob, 1))");
        let program = [BEFORE, engine, CENTS, RULE].concat();
        reload(&world, &[&program]);
        refused(&world, &[&program.replace("cents", "pence")], "rename it back to cents");
        let undo = [CENTS, RULE].concat().replace("cents", "euros").replace('*', "//");
        refused(&world, &[&program, &undo, CENTS], "redefine");
        assert_eq!(facts(&world, "account(_, _)"), ["account(bob,100)."]);
    });
}
