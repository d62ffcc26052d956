//! Tests that a transaction which is sent again gets its first answer.

use crate::group::{Group, SPACE};
use crate::world::{Node, World};
use serde_json::{Value, json};

const TICKETS: &str = "
:- use_module(library(synod)).
:- use_module(library(dif)).
:- replicated(count/1).
next(N) :- ( retract(count(M)) -> true ; M = 0 ), N is M+1, assertz(count(N)).
";

/// Returns a request with the first number of a new session.
fn numbered(node: &Node, space: &str, goal: &str) -> Value {
    let opened = node.post("/v1/session", &json!({"label": "me", "space": space}));
    let once =
        json!({"session": opened["session"], "seq": 1, "acked": 0, "proof": opened["proof"]});
    json!({"goal": goal, "agent": "tickets", "once": once})
}

fn answers(node: &Node, request: &Value) -> Value {
    let answer = node.post("/v1/transact", request);
    assert_eq!(answer["succeeded"], true, "{answer}");
    answer["answers"].clone()
}

#[test]
fn each_node_gives_the_first_answer_also_after_a_restart() {
    let mut group = Group::of_three_with("tickets", TICKETS);
    let node = group.places[0].node();
    let others = ["next(_)", "catch(next(N), _, true)", "next(N), dif(X, N), Y = f(X, _, \"é\")"];
    let goals = ["next(N)"; 8].into_iter().chain(others);
    let requests: Vec<_> = goals.map(|goal| numbered(node, SPACE, goal)).collect();
    // At once, so that some are committed together, and not in the order of their sessions.
    let first: Vec<_> = std::thread::scope(|scope| {
        let sent: Vec<_> =
            requests.iter().rev().map(|it| scope.spawn(move || answers(node, it))).collect();
        sent.into_iter().rev().map(|it| it.join().unwrap()).collect()
    });
    assert!(first[10][0]["residuals"][0].as_str().unwrap().contains("dif(X,"), "{first:?}");
    group.places[1].kill();
    group.places[1].start();
    group.wait_whole();
    for place in &group.places {
        place.node().wait_query("tickets", "count(11)");
        let again: Vec<_> = requests.iter().map(|it| answers(place.node(), it)).collect();
        assert_eq!(again, first);
    }
}

#[test]
fn an_answer_is_kept_up_to_its_limit() {
    let world = World::new();
    let node = world.up_with("tickets", TICKETS);
    for (len, is_kept) in [(21_000, true), (22_000, false)] {
        let request = numbered(&node, "local", &format!("next(_), X = \"{}\"", "x".repeat(len)));
        let first = answers(&node, &request);
        assert!(first[0]["text"].as_str().unwrap().len() > len);
        assert!(answers(&node, &request) == if is_kept { first } else { json!([]) }, "{len}");
    }
    assert_eq!(node.query("tickets", "count(N)"), ["N = 2"]);
}

#[test]
fn an_answer_is_sealed_and_goes_with_a_subject() {
    let world = World::new();
    let node = world.up_with("tickets", &format!("{TICKETS}:- replicated(person/2+subject(1))."));
    world.run_ok(["transact", "assertz(person(erika, mustermann)), assertz(person(max, muster))"]);
    let request = numbered(&node, "local", "next(_), person(erika, Name)");
    for _ in 0..2 {
        assert_eq!(answers(&node, &request)[0]["text"], "Name = mustermann");
    }
    let mut grep = std::process::Command::new("grep");
    let found = grep.args(["-rl", "-D", "skip", "mustermann"]).arg(&world.data).output().unwrap();
    assert_eq!(found.status.code(), Some(1), "{found:?}");
    world.run_ok(["forget", "erika"]);
    assert_eq!(answers(&node, &request), json!([]));
    let request = numbered(&node, "local", "next(N), person(max, Name)");
    for _ in 0..2 {
        assert_eq!(answers(&node, &request)[0]["text"], "N = 2, Name = muster");
    }
}
