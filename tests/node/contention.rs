//! Tests of agents and clients that update the same fact.

use crate::group::{Group, Place, SPACE};
use crate::world::{Node, SetOnDrop, World, wait_for};
use serde_json::{Value, json};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::thread;

const BOTH: &str = r#"
:- use_module(library(synod)).
:- replicated(count/2).
:- replicated(rerun/1).
on(event(_, _, both)) :- add(shared, 1), self(Me), add(Me, 1).
add(Key, N) :-
    transaction((
        ( retract(count(Key, N0)) -> true ; N0 = 0 ),
        N1 is N0 + N,
        assertz(count(Key, N1))
    )).
"#;

#[test]
fn agents_and_clients_that_update_one_key_lose_nothing_and_all_finish() {
    const EVENTS: u64 = 300;
    const CLIENTS: u64 = 3;
    const GOALS: u64 = 20;
    let world = World::new();
    let node = world.up(&[]);
    let path = world.program("both.pl", BOTH);
    for name in ["a", "b"] {
        node.run_agent(&path, name, json!({}));
    }
    thread::scope(|scope| {
        scope.spawn(|| {
            for _ in 0..EVENTS {
                node.broadcast("both");
            }
        });
        for client in 0..CLIENTS {
            let node = &node;
            scope.spawn(move || {
                for _ in 0..GOALS {
                    let agent = if client % 2 == 0 { "a" } else { "b" };
                    let goal = json!({"goal": "add(shared, 1)", "agent": agent});
                    let answer = node.post("/v1/transact", &goal);
                    assert_eq!(answer["succeeded"], Value::Bool(true), "{answer}");
                }
            });
        }
    });
    for name in ["a", "b"] {
        node.wait_query(name, &format!("count({name}, {EVENTS})"));
    }
    let expected = 2 * EVENTS + CLIENTS * GOALS;
    assert_eq!(node.query("a", "count(shared, N)"), [format!("N = {expected}")]);
    for name in ["a", "b"] {
        let agent = node.agent(name);
        assert_eq!(agent["failed"], 0, "{agent} {:?}", node.log(name));
        assert_eq!(agent["deaths"], 0, "{agent}");
    }
    node.down();
}

fn transact(node: &Node, agent: &str, goal: &str) {
    let answer = node.post("/v1/transact", &json!({"goal": goal, "agent": agent}));
    assert_eq!(answer["succeeded"], true, "{goal}: {answer}");
}

const SUMS: &str = "
:- use_module(library(synod)).
:- use_module(library(time)).
:- replicated([count/2, sum/2]).
add(Key) :- ( retract(count(Key, M)) -> true ; M = 0 ), N is M+1, assertz(count(Key, N)).
added(Key) :- transaction(add(Key)).
report(Name) :- findall(N, count(_, N), Ns), sleep(0.3), sum_list(Ns, Sum), assertz(sum(Name, Sum)).
on(event(_, _, report)) :- report(handler).
% Its first run loses, and its second one does not end.
on(event(_, _, hang(Key))) :- ( count(Key, _) -> sleep(25) ; other::added(Key) ), assertz(sum(Key, 0)).
spoil :- count(k, _), other::added(k), assertz(sum(k, 0)).
";

#[test]
fn the_clients_of_all_nodes_get_their_share_of_one_key() {
    const TOTAL: u64 = 600;
    let group = Group::of_three_with("sums", SUMS);
    group.places.iter().for_each(|place| transact(place.node(), "sums", "add(warm)"));
    let (begun, done) = (AtomicU64::new(0), [0; 3].map(AtomicU64::new));
    thread::scope(|scope| {
        for (place, done) in group.places.iter().zip(&done).cycle().take(12) {
            scope.spawn(|| {
                while begun.fetch_add(1, Relaxed) < TOTAL {
                    transact(place.node(), "sums", "add(k)");
                    done.fetch_add(1, Relaxed);
                }
            });
        }
    });
    assert!(done.iter().all(|done| done.load(Relaxed) >= TOTAL / 5), "{done:?}");
    transact(group.places[0].node(), "sums", &format!("count(k, {TOTAL})"));
}

#[test]
fn long_readers_commit_beside_a_steady_writer() {
    let world = World::new();
    let node = world.up_with("sums", SUMS);
    for write in ["add(k)", "assertz(count(blind, 1))"] {
        let is_over = AtomicBool::new(false);
        thread::scope(|scope| {
            let _over = SetOnDrop(&is_over);
            scope.spawn(|| {
                while !is_over.load(Relaxed) {
                    transact(&node, "sums", write);
                }
            });
            transact(&node, "sums", "retractall(sum(_, _)), report(client)");
            node.broadcast("report");
            node.wait_query("sums", "sum(handler, _)");
        });
    }
}

fn without_handlers() -> String {
    SUMS.replace("\non(", "\nunused(")
}

fn reserved(place: &Place) -> usize {
    place.world.run(["log", "show", "--all", "--space", SPACE]).stdout.matches("a turn for").count()
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn neither_a_slow_holder_nor_a_dead_one_keeps_others_from_writing() {
    for is_killed in [false, true] {
        let mut group = Group::of_three();
        let (holder, writer) = (group.follower(), group.leader());
        assert_eq!(group.places[writer].run("other", &without_handlers()).0, 200);
        transact(group.places[writer].node(), "other", "add(warm)");
        assert_eq!(group.places[holder].run("sums", SUMS).0, 200);
        transact(group.places[holder].node(), "sums", "other::added(warm), broadcast(hang(k))");
        wait_for("a reservation", || reserved(&group.places[writer]) > 0);
        if is_killed {
            group.places[holder].kill();
        }
        transact(group.places[writer].node(), "other", "add(k), \\+ sum(k, _)");
    }
}

#[test]
fn a_transaction_that_defeats_itself_ends_and_names_the_key() {
    let world = World::new();
    let node = world.up_with("sums", SUMS);
    node.run_agent(&world.program("other.pl", &without_handlers()), "other", json!({}));
    transact(&node, "other", "add(k)");
    let ran = world.run(["transact", "--agent", "sums", "spoil"]);
    assert!(ran.stderr.contains("conflict([\"count/2 key k\"])"), "{ran:?}");
}
