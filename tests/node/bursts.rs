//! Tests of events that an agent handles in one batch. Limits, and what other handlers use up or change, must not
//! affect them.

use crate::world::{Node, World, differing_runs};
use serde_json::{Value, json};
use std::net::TcpListener;
use std::thread;

/// Two full days exceed what one transaction may write. A number of 20 kB is written quickly.
const DAYS: &str = r#"
:- use_module(library(synod)).
:- use_module(library(between)).
:- replicated([r/3, seen/1]).
on(event(_, _, day(D, Rows))) :-
    T is 1 << 160000,
    (   between(1, Rows, M), assertz(r(D, M, T)), false
    ;   assertz(seen(D))
    ).
on(event(_, _, deep(N))) :- nested(N, T), assertz(seen(T)).
nested(0, x).
nested(N, f(T)) :- N > 0, N1 is N-1, nested(N1, T).
"#;

/// Broadcasts events while an agent is stopped, and starts it again.
fn burst(node: &Node, name: &str, program: &str, options: &Value, events: &[String]) {
    node.run_agent(program, name, options.clone());
    node.post(&format!("/v1/agents/{name}/stop"), &Value::Null);
    for event in events {
        node.broadcast(event);
    }
    node.run_agent(program, name, options.clone());
}

#[test]
fn events_of_a_burst_are_handled_whatever_those_beside_them_write() {
    let world = World::new();
    let (node, program) = (world.up(&[]), world.program("days.pl", DAYS));
    // The deep term exceeds the limit of any transaction.
    let events = ["day(1, 90)", "day(2, 90)", "deep(6000)", "day(3, 1)"].map(str::to_owned);
    let options = json!({"max_time_ms": 60_000});
    burst(&node, "days", &program, &options, &events);
    node.wait_query("days", "seen(3)");
    assert_eq!(node.query("days", "seen(D)"), ["D = 1", "D = 2", "D = 3"]);
    let agent = node.agent("days");
    let counted = (&agent["failed"], &agent["letters"], &agent["deaths"]);
    assert_eq!(counted, (&json!(1), &json!(1), &json!(0)), "{agent} {:#?}", node.log("days"));
    let letter = node.letters("days").remove(0);
    assert_eq!(letter["event"], "deep(6000)");
    let reason = letter["reason"].as_str().unwrap();
    assert!(reason.contains("did not succeed: error(resource_error(term_depth)"), "{reason}");
    // It is a dead letter like any other.
    world.program("days.pl", &DAYS.replace("assertz(seen(T))", "T = f(_), assertz(seen(N))"));
    node.post("/v1/agents/days/reload", &Value::Null);
    let retried = node.post("/v1/agents/days/letters/retry", &json!({"all": true}));
    assert_eq!(retried[0]["outcome"], "handled", "{retried}");
    assert_eq!(node.query("days", "seen(6000)").len(), 1);
    node.down();
}

#[test]
fn an_agent_that_calls_the_outside_goes_on_for_ever() {
    const CALLS: usize = 400;
    let world = World::new();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    // The thread ends with the test's process.
    thread::spawn(move || listener.incoming().for_each(drop));
    let program = format!(
        r#"
:- use_module(library(synod)).
:- use_module(library(sockets)).
:- replicated(called/2).
on(event(_, _, call(N))) :-
    (   socket_client_open('127.0.0.1':{port}, S, []) -> close(S), How = answered
    ;   How = refused
    ),
    assertz(called(N, How)).
"#
    );
    let (node, program) = (world.up(&[]), world.program("caller.pl", &program));
    let events: Vec<String> = (1..=CALLS).map(|n| format!("call({n})")).collect();
    let options = json!({"max_time_ms": 60_000, "allow_net": true});
    burst(&node, "caller", &program, &options, &events);
    node.wait_query("caller", &format!("called({CALLS}, _)"));
    assert_eq!(node.query("caller", "called(_, answered)").len(), CALLS);
    let agent = node.agent("caller");
    assert_eq!((&agent["failed"], &agent["letters"]), (&json!(0), &json!(0)), "{agent}");
    assert_eq!(agent["deaths"], 0, "{:#?}", node.log("caller"));
    node.down();
}

#[test]
fn who_watches_is_told_of_what_each_handler_did() {
    const TICKS: usize = 200;
    let world = World::new();
    let node = world.up_with(
        "watcher",
        r#"
:- use_module(library(synod)).
:- replicated([ticks/1, told/1]).
on(start) :- watch(ticks/1).
on(changed(assertz(ticks(N)))) :- assertz(told(N)).
on(changed(retract(ticks(N)))) :- M is -N, assertz(told(M)).
"#,
    );
    let counter = world.program(
        "counter.pl",
        r#"
:- use_module(library(synod)).
:- replicated(ticks/1).
on(event(_, _, tick)) :- ( retract(ticks(N0)) -> true ; N0 = 0 ), N is N0+1, assertz(ticks(N)).
"#,
    );
    node.wait_agent("watcher", |agent| agent["handled"].as_u64().unwrap() >= 2);
    let ticks = vec!["tick".to_owned(); TICKS];
    burst(&node, "counter", &counter, &json!({"max_time_ms": 60_000}), &ticks);
    node.wait_query("watcher", &format!("told({TICKS})"));
    let changes = node.query("watcher", "told(N)");
    let mut expected = vec!["N = 1".to_owned()];
    for n in 2..=TICKS {
        expected.extend([format!("N = -{}", n - 1), format!("N = {n}")]);
    }
    assert_eq!(changes, expected);
    node.down();
}

#[test]
fn a_watch_begins_and_ends_at_the_trigger_whose_handler_says_so() {
    let world = World::new();
    let node = world.up_with(
        "w",
        r#"
:- use_module(library(synod)).
:- replicated([p/1, told/1]).
on(event(_, _, burst)) :-
    assertz(p(0)), broadcast(go), assertz(p(1)), broadcast(note(a)), assertz(p(2)), assertz(p(3)), broadcast(note(b)).
on(event(_, _, go)) :- watch(p/1).
on(event(_, _, note(X))) :- assertz(told(X)).
on(changed(assertz(p(N)))) :- assertz(told(N)), ( N == 2 -> unwatch(p/1) ; true ).
"#,
    );
    node.broadcast("burst");
    node.wait_query("w", "told(b)");
    assert_eq!(node.query("w", "told(X)"), ["X = 1", "X = a", "X = 2", "X = b"]);
    node.down();
}

#[test]
fn messages_that_wait_end_with_their_subscription() {
    let world = World::new();
    let node = world.up_with(
        "s",
        r#"
:- use_module(library(synod)).
:- replicated(told/1).
on(start) :- subscribe(t), subscribe(u), publish(t, 1), publish(t, 2), publish(u, 3).
on(message(Topic, _, N)) :- assertz(told(N)), unsubscribe(Topic).
"#,
    );
    node.wait_query("s", "told(3)");
    assert_eq!(node.query("s", "told(X)"), ["X = 1", "X = 3"]);
    node.down();
}

#[test]
fn a_replay_knows_that_a_timer_has_ended_a_watch() {
    let world = World::new();
    let text = "
:- use_module(library(synod)).
:- replicated([p/1, told/1]).
on(start) :- watch(p/1), after(0.01, end).
on(timer(end)) :- unwatch(p/1), after(0.01, write).
on(timer(write)) :- assertz(p(1)), broadcast(last).
on(changed(X)) :- assertz(told(X)).
on(event(_, _, X)) :- assertz(told(X)).
";
    let (node, program) = (world.up(&[]), world.program("w.pl", text));
    node.run_agent(&program, "w", json!({}));
    node.wait_query("w", "told(last)");
    let replayed = world.run(["replay", "--agent", &program]);
    assert_eq!(differing_runs(&replayed.stdout), 0, "{replayed:?}");
    node.down();
}
