//! An acknowledged signal is never lost.

use super::{HEAD, deploy, engines, shown, transact};
use crate::world::{World, wait_for};
use serde_json::json;

const PROGRAM: &str = ":- workflow([single/0, batch/0, picky/0]).
    single :- await_signal(item(N), []), assertz(done(single, N)).
    batch :- ( await_signal(item(N), [timeout(0)]) -> assertz(done(batch, N)), batch ; true ).
    add(K, N) :-
        (   N mod 2 =:= 0 -> start_workflow(K, K), signal_workflow(K, item(N))
        ;   signal_workflow(K, item(N)), start_workflow(K, K)
        ).
    picky :- await_signal(go, []).
    on(workflow(picky, _)) :- workflow_signals(picky, Signals), assertz(done(picky, Signals)).";

#[test]
fn a_signal_is_taken_by_this_run_or_the_next_or_stays_with_the_result() {
    for engine in engines() {
        let world = World::new();
        let node = world.up(&[]);
        deploy(&world, engine, &format!("{HEAD}{PROGRAM}"));
        // The first run ends with nine of these unread. The later ones race with the ends of runs.
        transact(&node, "forall(between(1, 10, N), ( add(single, N), add(batch, N) ))");
        for n in 11..=40 {
            transact(&node, &format!("add(single, {n}), add(batch, {n})"));
        }
        let all: Vec<_> = (1..=40).map(|n| format!("N = {n}")).collect();
        for key in ["single", "batch"] {
            node.wait_query("a", &format!("done({key}, 40), workflow_status({key}, ok(_))"));
            assert_eq!(node.query("a", &format!("done({key}, N)")), all, "{engine}: {key}");
        }

        transact(&node, "start_workflow(picky, picky)");
        transact(&node, "forall(member(S, [early, go, late]), signal_workflow(picky, S))");
        assert_eq!(node.wait_query("a", "done(picky, S)"), ["S = [early,late]"], "{engine}");
        let ran = world.run(["workflow", "result", "picky"]);
        assert!(ran.code == 0 && ran.stderr.contains("these signals: early, late"), "{ran:?}");
        node.wait_agent("a", |it| it["lag"] == 0);
        let shown = shown(&world, "picky");
        assert_eq!(shown["result"]["untaken_signals"], json!(["early", "late"]));
        for signal in ["early", "late"] {
            let line = format!("signal {signal} was not taken");
            assert_eq!(shown["timeline"].to_string().matches(&line).count(), 1, "{shown}");
        }
    }
}

#[test]
fn a_signal_that_starts_a_run_starts_another_if_that_takes_an_older_one() {
    // The handler stands for a client whose call commits after the end of a run, while the second item is still unread.
    let late = "on(workflow(single, _)) :- ( done(single, 2) -> true ; add(single, 4) ).";
    let world = World::new();
    let node = world.up(&[]);
    deploy(&world, "scryer", &format!("{HEAD}{PROGRAM}\n{late}"));
    transact(&node, "add(single, 0), add(single, 2)");
    node.wait_query("a", "done(single, 2)");
    wait_for("all mail to be read", || {
        let shown = shown(&world, "single");
        shown["status"] == "ended" && shown["mail"] == json!([])
    });
    assert_eq!(node.query("a", "done(single, N)"), ["N = 0", "N = 2", "N = 4"]);
}

#[test]
fn a_signal_after_the_end_makes_a_letter_that_holds_up_no_later_run() {
    for engine in engines() {
        let world = World::new();
        let node = world.up(&[]);
        deploy(&world, engine, &format!("{HEAD}{PROGRAM}"));
        for n in [1, 3] {
            transact(&node, &format!("add(single, {n})"));
            node.wait_query("a", &format!("done(single, {n}), workflow_status(single, ok(_))"));
        }
        transact(&node, "signal_workflow(single, item(5))");
        node.wait_agent("a", |it| it["letters"] == 1);
        let letters = world.run_ok(["agent", "letters", "a"]);
        assert!(letters.contains("item(5)"), "{letters}");
        transact(&node, "start_workflow(single, single)");
        world.run_ok(["agent", "letters", "a", "--drop", "--all"]);
        transact(&node, "signal_workflow(single, item(7))");
        node.wait_query("a", "done(single, 7)");
        assert_eq!(node.query("a", "done(single, N)"), ["N = 1", "N = 3", "N = 7"], "{engine}");
        assert_eq!(node.agent("a")["letters"], 0);
    }
}
