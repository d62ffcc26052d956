//! Tests of goals that name an index: they see what handlers have made of the events up to there, or are told.

use crate::group::Group;
use crate::world::{Node, World};
use serde_json::{Value, json};

const PROGRAM: &str = ":- use_module(library(synod)).
:- use_module(library(time)).
:- replicated(done/1).
on(event(_, _, work(Seconds))) :- sleep(Seconds), assertz(done(Seconds)).";

/// Returns `succeeded` and `agent_behind` of a goal, or the code of its error.
fn ask_by(node: &Node, field: &str, goal: &str, index: u64) -> Value {
    let request = json!({"goal": goal, "agent": "a", field: index});
    match node.ask("POST", "/v1/query", &request).unwrap() {
        (200, answer) => json!([answer["succeeded"], answer["agent_behind"]]),
        (_, refusal) => refusal["code"].clone(),
    }
}

fn ask(node: &Node, goal: &str, index: u64) -> Value {
    ask_by(node, "min_index", goal, index)
}

#[test]
fn a_goal_waits_for_an_agent_that_works_or_starts_and_tells_of_one_that_is_paused() {
    let world = World::new();
    let node = world.up(&[]);
    node.run_kept(&world.program("a.pl", PROGRAM), "a", json!({"pause_after": 1}));
    assert_eq!(ask(&node, "done(3)", node.broadcast("work(3)")), json!([true, null]));
    node.down();
    let node = world.up(&[]);
    assert_eq!(ask(&node, "done(1)", node.broadcast("work(1)")), json!([true, null]));
    let last = node.broadcast("work(never)");
    node.wait_agent("a", |agent| agent["state"] == "paused");
    assert_eq!(ask(&node, "done(1)", last), json!([true, null]));
    let waiting = node.broadcast("work(0)");
    assert_eq!(ask(&node, "assertz(done(0))", waiting), "behind");
    assert_eq!(ask_by(&node, "seen_index", "done(0)", waiting), json!([false, true]));
    assert_eq!(ask(&node, "done(1)", last), json!([true, true]));
    assert_eq!(ask(&node, "done(0)", 0), json!([false, true]));
    world.run_ok(["broadcast", "work(0)"]);
    let asked = world.run(["query", "done(1)"]);
    assert!(asked.code == 0 && asked.stderr.contains("has not handled"), "{asked:?}");
    node.down();
}

#[test]
fn a_transaction_of_the_command_line_follows_the_events_of_other_clients() {
    let world = World::new();
    let node = world.up_with("a", PROGRAM);
    node.broadcast("work(2)");
    world.run_ok(["transact", "retract(done(2))"]);
    node.down();
}

#[test]
fn a_goal_at_a_standby_waits_for_the_node_that_runs_the_agent() {
    let group = Group::of_three_with("a", PROGRAM);
    let standby = &group.places[(group.holder("a") + 1) % 3];
    let index = standby.try_broadcast("work(2)").1["index"].as_u64().unwrap();
    assert_eq!(ask(standby.node(), "done(2)", index), json!([true, null]));
    let index = standby.try_broadcast("without_handler").1["index"].as_u64().unwrap();
    assert_eq!(ask(standby.node(), "true", index), json!([true, null]));
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_goal_that_is_passed_on_waits_and_tells_likewise() {
    let group = Group::of_three_with("other", ":- use_module(library(synod)).");
    let (home, away) = (&group.places[0], &group.places[1]);
    assert_eq!(home.run("a", PROGRAM).0, 200);
    away.node().wait_query("other", "catch(a::true, _, fail)");
    away.world.run_ok(["broadcast", "work(2)"]);
    away.world.run_ok(["call", "a", "done(2)"]);
    assert_eq!(ask(away.node(), "done(1)", away.node().broadcast("work(1)")), json!([true, null]));
    // Each is within the limit of a handler, and together they are more than a goal waits.
    let indexes = [(); 8].map(|()| away.node().broadcast("work(3)"));
    assert_eq!(ask(away.node(), "true", indexes[7]), "behind");
    assert_eq!(ask_by(away.node(), "seen_index", "true", indexes[7]), json!([true, true]));
}
