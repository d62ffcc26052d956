//! Tests of events that an agent has no clause for: they cost it nothing, and no clause misses an event because of that.

use crate::group::Group;
use crate::support::has_swi;
use crate::world::{Node, World, wait_for};
use serde_json::{Value, json};

const HEAD: &str = ":- use_module(library(synod)).\n:- replicated(seen/1).\n";
const PICKY: &str = "on(event(_, _, job(mine, N))) :- assertz(seen(N)).\n";
const WIDER: &str = "on(event(_, _, job(_, N))) :- assertz(seen(N)).\n";

fn run(world: &World, node: &Node, name: &str, clauses: &str, options: Value) {
    node.run_agent(
        &world.program(&format!("{name}.pl"), &format!("{HEAD}{clauses}")),
        name,
        options,
    );
}

/// Returns what the agent has seen, once it has handled an event that is sent now.
fn seen_up_to(node: &Node, agent: &str, n: u32) -> String {
    node.broadcast(&format!("job(mine, {n})"));
    node.wait_query(agent, &format!("seen({n})"));
    node.query(agent, "findall(_N, seen(_N), All)").concat().replace(' ', "")
}

fn engines(test: &str) -> Vec<&'static str> {
    if has_swi(&format!("unmatched::{test}")) { vec!["scryer", "swi"] } else { vec!["scryer"] }
}

#[test]
fn they_reach_no_engine_and_cause_no_command() {
    for engine in engines("they_reach_no_engine_and_cause_no_command") {
        let world = World::new();
        let node = world.up(&[]);
        run(&world, &node, "picky", PICKY, json!({ "engine": engine }));
        run(&world, &node, "rules", "rate(eur, 125).\n", json!({ "engine": engine }));
        for name in ["picky", "rules"] {
            node.wait_agent(name, |it| it["handled"] == 2 && it["lag"] == 0);
        }
        let cursors = || ["picky", "rules"].map(|name| node.agent(name)["cursor"].clone());
        let before = cursors();
        (0..20).for_each(|n| _ = node.broadcast(&format!("job(other, {n})")));
        let waited = node.post("/v1/broadcast", &json!({ "term": "job(other, 0)", "wait": {} }));
        assert_eq!(waited["reply"]["status"], "unhandled", "{waited}");
        for name in ["picky", "rules"] {
            let agent = node.wait_agent(name, |it| it["lag"] == 0);
            assert_eq!((&agent["handled"], &agent["lag_seconds"]), (&json!(2), &json!(0.0)));
        }
        assert_eq!(cursors(), before, "each command of an agent would move its cursor");
        let waited = node.post("/v1/broadcast", &json!({ "term": "job(mine, 1)", "wait": {} }));
        assert_eq!(waited["reply"]["status"], "handled", "{waited}");
    }
}

#[test]
fn clauses_that_are_not_in_the_text_get_their_events() {
    const ANY: &str = "on(event(_, _, job(_, N))) :- assertz(seen(N))";
    let programs = [
        ("scryer swi", format!(":- dynamic(on/1).\non(start) :- assertz(({ANY})).\n")),
        ("scryer swi", format!("term_expansion(all_jobs, ({ANY})).\non(start).\nall_jobs.\n")),
        ("scryer swi", "on(start).\n:- include(more).\n".to_owned()),
        ("scryer swi", "on(T) :- T = event(_, _, job(_, N)), assertz(seen(N)).\n".to_owned()),
        ("swi", ":- multifile(on/1).\non(start) :- consult(more).\n".to_owned()),
        ("swi", format!("on(start) :- dynamic(on/1), assertz(({ANY})).\n")),
    ];
    let world = World::new();
    let node = world.up(&[]);
    world.program("more.pl", WIDER);
    let mut names = Vec::new();
    for engine in engines("clauses_that_are_not_in_the_text_get_their_events") {
        for (_, clauses) in programs.iter().filter(|(on, _)| on.contains(engine)) {
            let name = format!("a{}", names.len());
            run(&world, &node, &name, clauses, json!({ "engine": engine }));
            names.push(name);
        }
    }
    node.broadcast("job(other, 1)");
    // They share the predicate, and each adds its fact.
    let all = format!("findall(x, seen(1), _All), length(_All, {})", names.len());
    node.wait_query(&names[0], &all);
}

#[test]
fn a_new_clause_gets_the_events_from_its_start_on() {
    let world = World::new();
    let node = world.up(&[]);
    let change = |clauses: &str| world.program("a.pl", &format!("{HEAD}{clauses}"));
    run(&world, &node, "a", PICKY, json!({}));
    assert_eq!(seen_up_to(&node, "a", 1), "All=[1]");
    node.broadcast("job(other, 2)");
    change(WIDER);
    world.run_ok(["agent", "reload", "a"]);
    node.broadcast("job(other, 3)");
    assert_eq!(seen_up_to(&node, "a", 4), "All=[1,3,4]");
    change(PICKY);
    world.run_ok(["agent", "reload", "a"]);
    node.broadcast("job(other, 5)");
    world.run_ok(["agent", "stop", "a"]);
    node.broadcast("job(other, 6)");
    run(&world, &node, "a", WIDER, json!({}));
    assert_eq!(seen_up_to(&node, "a", 7), "All=[1,3,4,6,7]");
}

#[test]
fn a_rebuild_has_the_events_that_were_passed_over() {
    let world = World::new();
    let node = world.up(&[]);
    run(&world, &node, "a", PICKY, json!({}));
    assert_eq!(seen_up_to(&node, "a", 1), "All=[1]");
    node.broadcast("job(other, 2)");
    world.run_ok(["rebuild", "a", &world.program("wider.pl", &format!("{HEAD}{WIDER}"))]);
    node.broadcast("job(other, 3)");
    wait_for("both in the rebuild", || node.query("a.rebuild", "seen(N)").len() == 3);
}

#[test]
fn other_members_wait_for_none_of_them() {
    let group = Group::of_three_with("a", &format!("{HEAD}{PICKY}"));
    let standby = group.places[(group.holder("a") + 1) % 3].node();
    let waited = json!({ "term": "job(other, 1)", "space": crate::group::SPACE, "wait": {} });
    let waited = standby.post("/v1/broadcast", &waited);
    assert_eq!(waited["reply"]["status"], "unhandled", "{waited}");
    let goal = json!({ "goal": "true", "agent": "a", "min_index": waited["index"] });
    let answer = standby.post("/v1/query", &goal);
    assert_ne!(answer["agent_behind"], true, "{answer}");
    assert_eq!(standby.agent("a")["lag"], 0);
}
