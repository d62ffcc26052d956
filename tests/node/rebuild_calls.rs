//! Tests of what a rebuild is to other agents, and to itself.

use crate::group::Group;
use crate::world::World;
use serde_json::json;

const LEDGER: &str = ":- use_module(library(synod)).
:- replicated(entry/1).
:- exported(book/1).
:- exported(try/1).
:- exported(price/1, [to(agent(orders))]).
book(K) :- assertz(entry(K)).
try(K) :- catch(book(K), _, true).
price(7).";

fn orders(body: &str) -> String {
    format!(
        ":- use_module(library(synod)).
:- replicated(done/1).
on(event(_, _, buy(K))) :- {body}, assertz(done(K))."
    )
}

#[test]
fn the_calls_of_a_rebuild_change_nothing() {
    let world = World::new();
    let node = world.up_with("ledger", LEDGER);
    let front = ":- use_module(library(synod)).
pass(K) :- ledger::book(K).
shout(K) :- broadcast(buy(K)).
mail(K) :- send(ledger, K).
pay(K) :- once_outside(K, throw(paid)).";
    node.run_agent(&world.program("front.pl", front), "front", json!({}));
    let safe = orders("once_outside(K, ledger::book(K)), ledger::price(7)");
    node.run_kept(&world.program("orders.pl", &safe), "orders", json!({}));
    node.broadcast("buy(1)");
    node.wait_query("orders", "done(1)");
    for call in ["ledger::book", "front::pass", "front::shout", "front::mail", "front::pay"] {
        let new = world.program("new.pl", &orders(&format!("catch({call}(K), _, true)")));
        let swap = world.run(["rebuild", "orders", &new, "--swap"]);
        assert!(swap.code == 2 && swap.stderr.contains("once_outside/2"), "{call}: {swap:?}");
        world.run_ok(["rebuild", "drop", "orders"]);
    }
    let swap = world.run(["rebuild", "orders", &world.program("same.pl", &safe), "--swap"]);
    assert!(swap.code == 0 && swap.stderr.contains("has called ledger"), "{swap:?}");
    node.broadcast("buy(2)");
    node.wait_query("orders", "done(2)");
    assert_eq!(node.query("orders", "done(K)"), ["K = 1", "K = 2"]);
    assert_eq!(node.query("ledger", "entry(K)"), ["K = 1", "K = 2"]);
    node.down();
}

#[test]
fn a_rebuild_writes_on_no_other_node() {
    let group = Group::of_three_with("ledger", LEDGER);
    let holder = group.holder("ledger");
    let (place, text) = (&group.places[(holder + 1) % 3], orders("ledger::book(K)"));
    assert_eq!(place.run("orders", &text).0, 200);
    place.node().wait_query("orders", "catch(ledger::price(_), _, fail)");
    place.world.run_ok(["broadcast", "buy(1)"]);
    place.node().wait_query("orders", "done(1)");
    for text in [text, orders("ledger::try(K)")] {
        let new = place.world.program("new.pl", &text);
        let swap = place.world.run(["rebuild", "orders", &new, "--swap"]);
        assert!(swap.code == 2 && swap.stderr.contains("once_outside/2"), "{swap:?}");
        place.world.run_ok(["rebuild", "drop", "orders"]);
    }
    assert_eq!(group.places[holder].node().query("ledger", "entry(K)"), ["K = 1"]);
}

#[test]
fn a_rebuild_goes_by_the_name_of_its_agent() {
    let world = World::new();
    let program = |version: u8| {
        orders("self(Me), Me::version(V), assertz(done(Me-V))") + &format!("\nversion({version}).")
    };
    let node = world.up_with("orders", &program(1));
    node.broadcast("buy(1)");
    node.wait_query("orders", "done(orders-1)");
    world.run_ok(["rebuild", "orders", &world.program("new.pl", &program(2)), "--swap"]);
    assert_eq!(node.query("orders", "done(Me-V)"), ["Me = orders, V = 2"]);
    node.down();
}

#[test]
fn an_exchange_repeats_no_watched_change() {
    let world = World::new();
    let node = world.up_with("ledger", LEDGER);
    let text = orders("true")
        + "
:- replicated(entry/1).
on(start) :- watch(entry/1).
on(changed(assertz(entry(K)))) :- ( integer(K) -> assertz(entry(seen(K))) ; true ).";
    node.run_kept(&world.program("orders.pl", &text), "orders", json!({}));
    let book = |n: u8| {
        world.run_ok(["transact", "--agent", "ledger", &format!("book({n})")]);
        node.wait_query("ledger", &format!("entry(seen({n}))"));
    };
    node.broadcast("buy(1)");
    book(1);
    let swap = world.run(["rebuild", "orders", &world.program("same.pl", &text), "--swap"]);
    assert_eq!(swap.code, 0, "{swap:?}");
    book(2);
    assert_eq!(world.run(["rebuild", "back", "orders"]).code, 0);
    book(3);
    assert_eq!(node.query("ledger", "entry(seen(K))"), ["K = 1", "K = 2", "K = 3"]);
    node.down();
}

#[test]
fn a_safe_swap_changes_no_facts_that_another_agent_has_declared_since() {
    let world = World::new();
    let node = world.up_with("orders", &orders("true"));
    node.broadcast("buy(1)");
    node.wait_query("orders", "done(1)");
    let start_watcher = |text| {
        world.run_ok(["run", "--detach", &world.program("watcher.pl", text)]);
    };
    let watcher =
        ":- use_module(library(synod)).\n:- replicated(done/1).\non(start) :- watch(done/1).\n";
    let why = "the agent watcher has declared done/1 since the rebuild began";
    let is_refused = |args: &[&str]| {
        let swap = world.run(args);
        assert!(swap.code == 2 && swap.stderr.contains(why), "{swap:?}");
    };

    // Equal facts harm nobody.
    world.run_ok(["rebuild", "orders", &world.program("same.pl", &orders("K > 0")), "--swap"]);
    start_watcher(watcher);
    world.run_ok(["rebuild", "back", "orders"]);
    world.run_ok(["agent", "stop", "watcher"]);
    start_watcher("");

    let negated = orders("N is -K").replace("assertz(done(K))", "assertz(done(N))");
    world.run_ok(["rebuild", "orders", &world.program("negated.pl", &negated)]);
    world.run_ok(["agent", "stop", "watcher"]);
    start_watcher(watcher);
    assert!(world.run(["rebuild", "diff", "orders"]).stderr.contains(why));
    is_refused(&["rebuild", "accept", "orders", "--safe"]);
    node.broadcast("buy(2)");
    node.wait_query("watcher", "done(1), done(2)");

    world.run_ok(["agent", "stop", "watcher"]);
    start_watcher("");
    world.run_ok(["rebuild", "accept", "orders", "--safe"]);
    world.run_ok(["agent", "stop", "watcher"]);
    start_watcher(watcher);
    assert_eq!(node.query("watcher", "done(K)"), ["K = -1", "K = -2"]);
    is_refused(&["rebuild", "back", "orders"]);
    let forced = world.run(["rebuild", "accept", "orders", "--yes"]);
    assert!(forced.code == 0 && forced.stderr.contains(why), "{forced:?}");
    node.down();
}

#[test]
fn totals_by_the_facts_of_now_do_not_replace_those_of_their_time_unasked() {
    let world = World::new();
    let head = ":- use_module(library(synod)).\n:- replicated(price/1).\n";
    let prices = "on(event(_, _, price(P))) :- retractall(price(_)), assertz(price(P)).";
    let node = world.up_with("prices", &format!("{head}{prices}"));
    let sales =
        ":- replicated(sale/2).\non(event(_, _, sold(N))) :- price(P), assertz(sale(N, P)).";
    let sales = world.program("sales.pl", &format!("{head}{sales}"));
    world.run_ok(["run", "--detach", &sales]);
    for price in [10, 99] {
        node.broadcast(&format!("price({price})"));
        node.wait_query("prices", &format!("price({price})"));
        node.broadcast(&format!("sold({price})"));
        node.wait_query("sales", &format!("sale({price}, {price})"));
    }
    let swap = world.run(["rebuild", "sales", &sales, "--swap"]);
    assert!(swap.code == 2 && swap.stderr.contains("price/1 as it is now"), "{swap:?}");
    assert_eq!(node.query("sales", "sale(10, P)"), ["P = 10"]);
    world.run_ok(["rebuild", "drop", "sales"]);
    assert!(!world.run_ok(["status"]).contains("sales.rebuild"));
    node.broadcast("sold(1)");
    assert!(!world.run(["space", "retain", "local", "1MiB"]).stderr.contains("sales.rebuild"));
    node.down();
}

#[test]
fn facts_by_the_clock_of_now_do_not_replace_those_of_their_time_unasked() {
    let world = World::new();
    let program = ":- use_module(library(synod)).\n:- use_module(library(swi)).\n:- replicated(paid/2).\n\
                   on(event(_, _, pay(N))) :- get_time(T), assertz(paid(N, T)).\n";
    let node = world.up_with("till", program);
    node.broadcast("pay(1)");
    node.wait_query("till", "paid(1, _)");
    let swap = world.run(["rebuild", "till", &world.program("same.pl", program), "--swap"]);
    assert!(swap.code == 2 && swap.stderr.contains("the clock as it is now"), "{swap:?}");
    node.down();
}

#[test]
fn facts_that_a_retired_agent_has_left_are_kept_once() {
    let world = World::new();
    let program = ":- use_module(library(synod)).\n:- replicated(got/1).\n\
                   on(event(_, _, add(N))) :- assertz(got(N)).\n";
    let node = world.up_with("old", program);
    node.broadcast("add(1)");
    node.wait_query("old", "got(1)");
    world.run_ok(["agent", "stop", "old"]);
    world.run_ok(["run", "--detach", "--agent", "old", &world.program("empty.pl", "")]);
    let file = world.program("new.pl", program);
    world.run_ok(["run", "--detach", &file]);
    node.broadcast("add(2)");
    node.wait_query("new", "got(2)");
    let swap = world.run(["rebuild", "new", &file, "--swap"]);
    assert!(swap.code == 0 && swap.stderr.contains("on got/1 kept"), "{swap:?}");
    assert_eq!(node.query("new", "got(N)"), ["N = 1", "N = 2"]);
    world.run_ok(["rebuild", "new", &file, "--swap", "--from", "beginning"]);
    assert_eq!(node.query("new", "got(N)"), ["N = 1", "N = 2"]);
    node.down();
}

#[test]
fn a_program_that_has_lost_a_handler_is_not_swapped_in_unseen() {
    let world = World::new();
    let new = orders("true");
    let node =
        world.up_with("orders", &format!("{new}\non(event(_, _, gift(K))) :- assertz(done(K))."));
    node.broadcast("buy(1)");
    node.broadcast("gift(2)");
    node.wait_query("orders", "done(2)");
    let swap = world.run(["rebuild", "orders", &world.program("new.pl", &new), "--swap"]);
    assert!(swap.code == 2 && swap.stderr.contains("has no clause for gift/1"), "{swap:?}");
    assert_eq!(node.query("orders", "done(K)"), ["K = 1", "K = 2"]);
    node.down();
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn what_a_rebuild_cannot_do_again_is_not_swapped_in_unseen() {
    let head = ":- use_module(library(synod)).\n:- replicated([done/1, got/1]).\n\
                on(event(_, _, gift(K))) :- assertz(done(K)).\n";
    let paying = |call: &str| {
        format!("on(event(_, _, buy(K))) :- catch(({call}, assertz(done(K))), _, true).")
    };
    let paid = paying("once_outside(pay(K), true)");
    let plain = "on(event(_, _, buy(K))) :- assertz(done(K)).";
    let watching = "on(start) :- watch(got/1).\non(event(_, _, buy(K))) :- assertz(got(K)).\n\
                    on(changed(assertz(got(K)))) :- assertz(done(K)).";
    for (old, new, why) in [
        (
            &*paid,
            &*paying("once_outside(charge(K), true)"),
            "once_outside/2 had no recorded answer",
        ),
        (&paid, &paying("once_outside(pay(K), K = _)"), "once_outside/2 had no recorded answer"),
        (plain, "on(event(_, _, buy(K))) :- broadcast(gift(K)).", "broadcast to itself: gift/1"),
        (watching, watching, "1 run of on/1 could not be repeated"),
    ] {
        let world = World::new();
        let node = world.up_with("orders", &format!("{head}{old}"));
        node.broadcast("gift(1)");
        node.broadcast("buy(2)");
        node.wait_query("orders", "done(2)");
        let new = world.program("new.pl", &format!("{head}{new}"));
        let swap = world.run(["rebuild", "orders", &new, "--swap"]);
        assert!(swap.code == 2 && swap.stderr.contains(why), "{swap:?}");
        assert!(world.run(["rebuild", "accept", "orders", "--yes"]).stderr.contains(why));
        node.down();
    }
}

#[test]
fn the_way_back_needs_the_modules_from_before() {
    let world = World::new();
    let fee =
        |fee: u32| world.program("fee.pl", &format!(":- module(fee, [fee/1]).\nfee({fee}).\n"));
    fee(1);
    let text = format!(":- use_module(fee).\n{}", orders("fee(F), K = _-F"));
    let node = world.up_with("orders", &text);
    fee(2);
    let swap = world.run(["rebuild", "orders", &world.program("new.pl", &text), "--swap"]);
    let why = "fee.pl no longer contains the previous program";
    assert!(swap.code == 0 && swap.stderr.contains(why), "{swap:?}");
    let back = world.run(["rebuild", "back", "orders"]);
    assert!(back.code == 2 && back.stderr.contains(why), "{back:?}");
    fee(1);
    world.run_ok(["rebuild", "back", "orders"]);
    node.down();
}

#[test]
fn a_rebuild_that_leaves_out_the_first_events_is_not_swapped_in_unseen() {
    let world = World::new();
    let node = world.up_with("orders", &orders("true"));
    node.broadcast("buy(1)");
    let second = node.broadcast("buy(2)").to_string();
    node.wait_query("orders", "done(2)");
    let same = world.program("same.pl", &orders("true"));
    let swap = world.run(["rebuild", "orders", &same, "--from", &second, "--swap"]);
    assert!(swap.code == 2 && swap.stderr.contains("later than the agent did"), "{swap:?}");
    node.down();
}

#[test]
fn an_exchange_leaves_the_answers_of_all_agents() {
    let world = World::new();
    let paying = orders("once_outside(K, true)");
    let cleaning = format!("{paying}\n:- replicated(once_outside/3).");
    let node = world.up_with("orders", &cleaning);
    node.run_agent(&world.program("mail.pl", &paying.replace("done", "sent")), "mail", json!({}));
    node.broadcast("buy(1)");
    node.wait_query("orders", "done(1), once_outside(1, mail, _)");
    let swap = world.run(["rebuild", "orders", &world.program("same.pl", &cleaning), "--swap"]);
    assert!(swap.code == 0 && !swap.stderr.contains("once_outside"), "{swap:?}");
    assert_eq!(node.query("orders", "once_outside(1, _, _)").len(), 2);
    node.down();
}
