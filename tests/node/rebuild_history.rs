//! Tests of what replays and rebuilds repeat beside events: calls, timers, watches, retried letters and the writes of others.

use crate::support::has_swi;
use crate::world::{Node, RunOutput, World};
use serde_json::json;

/// Each run appends its cause to `trail/1`, so the facts tell the order of all runs.
const SHOP: &str = ":- use_module(library(synod)).
:- agent(record(all)).
:- replicated([trail/1, stock/2, sold/3, seen/1]).
:- exported(sell(+item:atom, -id:integer), [writes]).
note(What) :- ( retract(trail(Old)) -> true ; Old = [] ), assertz(trail([What|Old])).
sell(Item, Id) :-
    retract(stock(Item, Had)), Had > 0, Left is Had - 1, assertz(stock(Item, Left)),
    new_id(Id), event_time(Time), assertz(sold(Id, Item, Time)), note(sold(Item)).
on(start) :- note(start), watch(sold/3).
on(changed(assertz(sold(Id, _, _)))) :- assertz(seen(Id)).
on(event(_, _, ring(N))) :- note(ring(N)), after(0.01, rung(N)).
on(timer(rung(N))) :- note(rung(N)), assertz(seen(rung(N))).
";

fn facts(world: &World) -> [String; 4] {
    ["trail/1", "stock/2", "sold/3", "seen/1"].map(|of| world.run(["facts", of]).stdout)
}

fn open_shop(world: &World, program: &str, engine: &str) -> Node {
    let node = world.up(&[]);
    world.run_ok(["import", &world.program("stock.pl", "stock(tea, 50).\nstock(jam, 2).\n")]);
    node.run_kept(&world.program("shop.pl", program), "shop", json!({"engine": engine}));
    node.wait_query("shop", "trail(_)");
    node
}

fn sell(node: &Node, item: &str) {
    let answer = node.post("/v1/rpc/shop/sell", &json!({"item": item}));
    node.wait_query("shop", &format!("seen({})", answer["answers"][0]["id"]));
}

#[track_caller]
fn assert_same(node: &Node) {
    let info = node.get("/v1/agents/shop/rebuild");
    let mut all = info["predicates"].as_array().unwrap().iter();
    assert!(all.all(|it| it["added"] == 0 && it["removed"] == 0), "{info}");
    assert!(info["skipped"].is_null(), "{info}");
}

#[track_caller]
fn assert_ends(ran: &RunOutput, code: i32, why: &str) {
    assert!(ran.code == code && ran.stderr.contains(why), "{why} in {ran:?}");
}

fn an_unchanged_program_comes_to_the_same_facts(engine: &str) {
    let world = World::new();
    let node = open_shop(&world, SHOP, engine);
    let trade = |node: &Node, numbers: std::ops::Range<u32>| {
        std::thread::scope(|all| {
            all.spawn(|| {
                numbers.clone().for_each(|n| _ = world.run_ok(["broadcast", &format!("ring({n})")]))
            });
            numbers.clone().for_each(|_| sell(node, "tea"));
        });
        numbers.for_each(|n| _ = node.wait_query("shop", &format!("seen(rung({n}))")));
    };
    trade(&node, 0..8);
    world.run_ok(["transact", "retract(stock(tea, N)), M is N * 2, assertz(stock(tea, M))"]);
    let same = world.program("same.pl", SHOP);
    world.run_ok(["rebuild", "shop", &same]);
    assert_same(&node);
    // It goes on where it was, and takes nothing twice.
    node.kill();
    let node = world.up(&[]);
    node.wait_agent("shop.rebuild", |it| it["state"] == "running");
    node.wait_query("shop", "trail([start|_])");
    trade(&node, 8..12);
    assert!(world.run_ok(["replay", "--agent", &same, "--name", "shop"]).contains("; 0 of"));
    node.wait_agent("shop.rebuild", |it| it["lag"] == 0);
    assert_same(&node);
    world.run_ok(["rebuild", "accept", "shop", "--yes"]);
    node.wait_query("shop", "trail([start|_])");
    let why = world.run_ok(["why", "--agent", "shop", "sold(_, _, _)"]);
    assert!(why.contains("by shop.rebuild on commits("), "{why}");
    trade(&node, 12..14);
    let before = facts(&world);
    world.run_ok(["rebuild", "back", "shop"]);
    node.wait_query("shop", "trail([start|_])");
    let mut after = facts(&world);
    after[0] = after[0].replacen("start,", "", 1);
    assert_eq!(after, before);
    node.down();
}

#[test]
fn calls_timers_watches_and_imports_are_repeated_through_a_restart_and_back() {
    an_unchanged_program_comes_to_the_same_facts("scryer");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn they_are_repeated_on_swi() {
    if has_swi("rebuild_history::they_are_repeated_on_swi") {
        an_unchanged_program_comes_to_the_same_facts("swi");
    }
}

#[test]
fn a_call_that_fails_and_a_write_that_does_not_fit_are_named() {
    let world = World::new();
    let node = open_shop(&world, SHOP, "scryer");
    ["jam", "jam"].into_iter().for_each(|item| sell(&node, item));
    world.run_ok(["transact", "retract(stock(jam, 0)), assertz(stock(jam, 9))"]);
    let new = world.program("new.pl", &SHOP.replace("> 0", "> 1"));
    let replay = world.run(["replay", "--agent", &new, "--name", "shop"]);
    assert!(replay.code == 1 && replay.stdout.contains("on call(sell(jam,"), "{replay:?}");
    let swap = world.run(["rebuild", "shop", &new, "--swap"]);
    assert_ends(&swap, 2, "1 run of sell/2 failed");
    assert_ends(&swap, 2, "1 transaction on stock/2 did not fit");
    assert_eq!(node.get("/v1/agents/shop/rebuild")["undone"], json!(["stock/2"]));
    // A later commit stores the counts.
    sell(&node, "tea");
    node.wait_query("shop.rebuild", "stock(tea, 49)");
    node.down();
    let node = world.up(&[]);
    node.wait_query("shop.rebuild", "trail([start|_])");
    let before = facts(&world);
    let strict = node.ask("POST", "/v1/agents/shop/rebuild/accept", &json!({}));
    assert_eq!(strict.unwrap().0, 409);
    assert_eq!(facts(&world), before);
    node.down();
}

#[test]
fn calls_without_a_record_are_named_and_keep_their_writes() {
    let (world, plain) = (World::new(), SHOP.replace(":- agent(record(all)).", ""));
    let node = open_shop(&world, &plain, "scryer");
    sell(&node, "tea");
    let (before, same) = (facts(&world), world.program("same.pl", &plain));
    let new = world.program("new.pl", &plain.replace("> 0", "> 99"));
    for (file, code) in [(&same, 0), (&new, 1)] {
        let replay = world.run(["replay", "--agent", file, "--name", "shop"]);
        assert_ends(&replay, code, "1 run of sell/2");
    }
    assert_ends(&world.run(["rebuild", "shop", &same, "--swap"]), 2, "record(all)");
    world.run_ok(["rebuild", "accept", "shop", "--yes"]);
    assert_eq!(facts(&world)[1..], before[1..]);
    node.down();
}

#[test]
fn a_letter_is_repeated_where_its_retry_has_succeeded() {
    let world = World::new();
    let program =
        format!("{SHOP}on(event(_, _, buy(X))) :- sell(X, _).\n:- agent(letters(errors)).");
    let node = open_shop(&world, &program, "scryer");
    node.broadcast("buy(oil)");
    node.wait_agent("shop", |it| it["letters"] == 1);
    world.run_ok(["transact", "assertz(stock(oil, 1))"]);
    world.run_ok(["agent", "letters", "shop", "--retry", "--all"]);
    node.wait_query("shop", "seen(_)");
    world.run_ok(["rebuild", "shop", &world.program("same.pl", &program)]);
    assert_same(&node);
    assert_eq!(node.agent("shop.rebuild")["letters"], 0);
    node.down();
}

#[test]
fn writes_from_before_a_migration_are_converted_or_named() {
    let world = World::new();
    let node = open_shop(&world, SHOP, "scryer");
    world.run_ok(["transact", "retract(stock(jam, 2)), assertz(stock(jam, 3))"]);
    let halves = format!(
        "{SHOP}:- migration(halves, stock/2, stock/2).\nhalves(stock(I, N), stock(I, M)) :- M is 2 * N"
    );
    let file = world.program("shop.pl", &format!("{halves}."));
    world.run_ok(["agent", "reload", "shop"]);
    world.run_ok(["transact", "assertz(stock(oil, 4))"]);
    world.run_ok(["rebuild", "shop", &file, "--swap"]);
    assert_eq!(node.query("shop", "stock(_, N)"), ["N = 100", "N = 6", "N = 4"]);
    let reading = world.program("reading.pl", &format!("{halves}, \\+ stock(gold, _)."));
    let swap = world.run(["rebuild", "shop", &reading, "--swap"]);
    assert_ends(&swap, 2, "2 transactions on stock/2 could not be migrated");
    node.down();
}

#[test]
fn facts_that_a_migration_may_have_changed_are_not_swapped_in_unseen() {
    let program = ":- use_module(library(synod)).
        :- replicated([price/1, fee/1]).
        on(event(_, _, late)) :- price(P), assertz(fee(P)).\n";
    let world = World::new();
    let node = world.up(&[]);
    world.run_ok(["deploy", &world.program("shop.pl", program)]);
    world.run_ok(["transact", "assertz(price(10))"]);
    world.run_ok(["broadcast", "--wait", "late"]);
    let dearer =
        ":- migration(dearer, price/1, price/1).\ndearer(price(P), price(Q)) :- Q is 2 * P.";
    let file = world.program("shop.pl", &format!("{program}{dearer}"));
    world.run_ok(["deploy", &file]);
    let swap = world.run(["rebuild", "shop", &file, "--swap"]);
    assert_ends(&swap, 2, "as if these migrations had always been applied: dearer");
    assert_eq!(node.query("shop", "fee(F)"), ["F = 10"]);
    node.down();
}

#[test]
fn other_facts_are_not_swapped_in_unseen_beside_a_secret_call_or_with_new_ids() {
    let secret = SHOP.replace("+item:atom", "+item:secret(atom)");
    for (old, change, why) in [
        (&*secret, ("assertz(seen(Id))", "assertz(seen(sale(Id)))"), "an input is secret"),
        (SHOP, ("new_id(Id)", "new_id(_), new_id(Id)"), "no record of new ids"),
    ] {
        let world = World::new();
        let node = open_shop(&world, old, "scryer");
        sell(&node, "tea");
        let new = world.program("new.pl", &old.replace(change.0, change.1));
        assert_eq!(world.run(["rebuild", "shop", &new, "--swap"]).code, 2);
        let doubts = node.get("/v1/agents/shop/rebuild")["doubts"].to_string();
        assert!(doubts.contains(why), "{doubts}");
        node.down();
    }
}
