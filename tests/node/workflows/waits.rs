//! What a wait keeps, also while its agent is away.

use super::{HEAD, deploy, engines, shown, transact, up_again};
use crate::world::{World, wait_for};
use synod_api::rfc3339;

#[test]
fn a_timeout_counts_from_its_commit_though_the_agent_was_stopped() {
    // Only the second edition makes the offer, after a timer that has fired while the agent was stopped.
    let program = |is_open: &str| {
        format!(
            "{HEAD}:- workflow(offer/0).
            offer :- await_time(after(0.05)), ( is_open -> ask ; offer ).
            ask :- assertz(done(offer, made)), await_signal(yes, [timeout(3600)]).
            is_open :- {is_open}."
        )
    };
    let world = World::new();
    let node = world.up(&[]);
    deploy(&world, "scryer", &program("fail"));
    world.run_ok(["workflow", "start", "k", "offer"]);
    world.run_ok(["agent", "stop", "a"]);
    wait_for("the timer", || shown(&world, "k")["branches"][0]["is_over"] == true);
    let before = rfc3339::parse(&rfc3339::now()).unwrap();
    deploy(&world, "scryer", &program("true"));
    node.wait_query("a", "done(offer, made)");
    let shown = shown(&world, "k");
    let due = rfc3339::parse(shown["branches"][0]["due"].as_str().unwrap()).unwrap();
    assert!(due >= before + 3_600_000_000, "{shown} after {}", rfc3339::format(before));
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_condition_is_watched_again_after_a_crash() {
    let program = ":- workflow(w/2).
        w(Least, N) :- assertz(done(waits, Least)), await_until(stocked(Least, N), [timeout(600)]).
        stocked(Least, N) :- done(stock, N), N >= Least.";
    for engine in engines() {
        let world = World::new();
        let node = world.up(&[]);
        deploy(&world, engine, &format!("{HEAD}{program}"));
        transact(&node, "start_workflow(few, w(2, _)), start_workflow(many, w(5, _))");
        node.wait_query("a", "count_facts(done(waits, _), 2)");
        transact(&node, "assertz(done(stock, 1))");
        node.kill();
        let node = up_again(&world, &[]);
        transact(&node, "assertz(done(stock, 3))");
        node.wait_query("a", "workflow_status(few, ok(w(2, 3))), workflow_status(many, running)");
        transact(&node, "assertz(done(stock, 7))");
        node.wait_query("a", "workflow_status(many, ok(w(5, 7)))");
        assert_eq!(node.query("a", "done(waits, N)"), ["N = 2", "N = 5"], "{engine}");
        assert_eq!(world.run(["pending"]).stdout, "");
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn the_search_for_choices_changes_no_local_clause() {
    let program = ":- dynamic(job/1).
        :- workflow([direct/1, called/1]).
        fill :- retractall(job(_)), assertz(job(1)), assertz(job(2)).
        next :- retract(job(_)).
        direct(Left) :- fill, retract(job(_)), compensate(true), findall(Job, job(Job), Left).
        called(Left) :- fill, next, compensate(true), findall(Job, job(Job), Left).";
    for engine in engines() {
        let world = World::new();
        let node = world.up(&[]);
        deploy(&world, engine, &format!("{HEAD}{program}"));
        transact(&node, "start_workflow(1, direct(_)), start_workflow(2, called(_))");
        let ends = node.wait_query("a", "workflow_status(1, ok(A)), workflow_status(2, ok(B))");
        assert_eq!(ends, ["A = direct([2]), B = called([2])"], "{engine}");
    }
}

#[test]
fn an_assignment_that_a_wait_would_lose_is_refused() {
    let program = ":- workflow([direct/1, called/1, looped/1, fresh/1]).
direct(N) :- S = s(0), tick, nb_setarg(1, S, 1), arg(1, S, N).
called(N) :- S = s(0), tick, add(S), arg(1, S, N).
looped(N) :- S = s(0), forall(member(_, [a, b]), ( add(S), tick )), arg(1, S, N).
fresh(N) :- tick, S = s(0), add(S), add(S), arg(1, S, N), tick.
add(S) :- arg(1, S, A), B is A+1, setarg(1, S, B).
tick :- await_time(after(0)).
";
    if engines().any(|it| it == "swi") {
        let world = World::new();
        let ran = world.run([
            "check",
            &world.program("a.pl", &format!("{HEAD}{program}")),
            "--engine",
            "swi",
        ]);
        let said = ran.stdout + &ran.stderr;
        let refused = said.lines().filter(|it| it.contains("a wait copies terms"));
        let lines: Vec<_> =
            refused.filter_map(|it| it.split("a.pl:").nth(1)?.split(':').next()).collect();
        assert_eq!(lines, ["4", "5", "6"], "{said}");
    }
}
