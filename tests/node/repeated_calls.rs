//! Tests that a call is made once, whatever runs beside its caller or becomes of the node that it goes to.

use crate::group::{Group, Place};
use crate::world::{Node, World, wait_for};
use serde_json::json;

const STOCK: &str = "
:- use_module(library(synod)).
:- replicated(taken/1).
take :- transaction(( retract(taken(M)), N is M+1, assertz(taken(N)) )).
";

/// The handler of `look` conflicts with the calls of its neighbours. `SLOW` stands for what only Scryer can run.
const SHOP: &str = "
:- use_module(library(synod)).
:- replicated([taken/1, sold/1, seen/1, missed/1]).
on(event(_, _, order(Id))) :- SLOW, stock::take, assertz(sold(Id)).
on(event(_, _, careful(Id))) :- catch(( stock::take, assertz(sold(Id)) ), _, assertz(missed(Id))).
on(event(_, _, failing(Id))) :- \\+ once_outside(Id, false), stock::take, assertz(sold(Id)).
on(event(_, _, throwing(Id))) :- catch(once_outside(Id, throw(no)), no, true), stock::take, assertz(sold(Id)).
on(event(_, _, look(Id))) :- taken(_), assertz(seen(Id)).
count(N) :- stock::taken(N).
buy(Id) :- stock::take, SLOW, assertz(sold(Id)).
";

fn shop(world: &World, slow: &str) -> Node {
    let node = world.up_with("stock", STOCK);
    node.run_agent(&world.program("shop.pl", &SHOP.replace("SLOW", slow)), "shop", json!({}));
    node.post("/v1/transact", &json!({"agent": "stock", "goal": "assertz(taken(0))"}));
    node
}

const SLOW: [&str; 2] = ["true", "catch(true, _, true)"];

#[test]
fn the_conflict_of_another_event_repeats_no_call() {
    let kinds = [
        (SLOW[0], "order", "careful"),
        (SLOW[1], "order", "careful"),
        (SLOW[0], "failing", "throwing"),
    ];
    for (slow, one, other) in kinds {
        let world = World::new();
        let node = shop(&world, slow);
        let events = format!(
            "forall((between(1, 10, I), member(E, [look(I), {one}(I), look(I), {other}(I)])), broadcast(E))"
        );
        node.post(
            "/v1/transact",
            &json!({"agent": "shop", "goal": format!("{events}, broadcast(look(end))")}),
        );
        node.wait_query("shop", "seen(end)");
        assert_eq!(node.query("shop", "taken(N)"), ["N = 20"], "{slow}, {one}");
        let counts = ["sold(_)", "seen(_)", "missed(_)"].map(|goal| node.query("shop", goal).len());
        assert_eq!(counts, [20, 21, 0], "{slow}, {one}");
        node.down();
    }
}

#[test]
fn transactions_of_many_clients_call_once_each() {
    for slow in SLOW {
        let world = World::new();
        let node = shop(&world, slow);
        std::thread::scope(|scope| {
            for client in 0..4 {
                let node = &node;
                scope.spawn(move || {
                    for n in 0..5 {
                        let goal = format!("buy({client}-{n})");
                        node.post("/v1/transact", &json!({"agent": "shop", "goal": goal}));
                    }
                });
            }
        });
        assert_eq!(node.query("shop", "sold(_)").len(), 20, "{slow}");
        assert_eq!(node.query("shop", "taken(N)"), ["N = 20"], "{slow}");
        node.down();
    }
}

#[test]
fn a_goal_does_not_get_the_answers_that_an_earlier_one_has_called_for() {
    let world = World::new();
    let node = shop(&world, "true");
    for n in 0..4 {
        assert_eq!(node.query("shop", "count(N)"), [format!("N = {n}")]);
        node.post("/v1/transact", &json!({"agent": "stock", "goal": "take"}));
        assert_eq!(node.query("shop", "stock::taken(N)"), [format!("N = {}", n + 1)]);
    }
    node.down();
}

#[test]
fn the_predicate_of_another_agent_is_a_closure() {
    let world = World::new();
    let node = shop(&world, "true");
    assert_eq!(node.query("shop", "maplist(stock::taken, [N])"), ["N = 0"]);
    node.down();
}

#[test]
fn a_call_waits_for_the_standby_of_an_agent_whose_node_is_gone() {
    let mut group = Group::of_three_with("stock", &format!("{STOCK}price(5)."));
    let holder = group.holder("stock");
    let other = (holder + 1) % 3;
    assert_eq!(group.places[other].run("shop", ":- use_module(library(synod)).").0, 200);
    let ask = |place: &Place| place.node().query("shop", "stock::price(P)");
    assert_eq!(ask(&group.places[other]), ["P = 5"]);
    group.places[holder].kill();
    let connected = || group.places[other].node().get("/v1/status")["net"]["connected"].clone();
    wait_for("the connection to end", || connected() == 1);
    assert_eq!(ask(&group.places[other]), ["P = 5"]);
}
