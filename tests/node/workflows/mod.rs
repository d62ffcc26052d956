//! Workflows on real nodes, on both engines.

mod cancels;
mod history;
mod keys;
mod signals;
mod sizes;
mod waits;

use crate::provider::Provider;
use crate::support::has_swi;
use crate::world::{Node, World, json_lines, wait_for};
use serde_json::{Value, json};
use std::collections::BTreeSet;

const HELPERS: &str = "
:- module(helpers, [retried/2, secret/1]).
:- use_module(library(synod)).
META
retried(N, Goal) :- N > 0, ( Goal -> true ; M is N-1, retried(M, Goal) ).
secret(X) :- await_time(after(0)), await_activity(own(Y), [], _), own(X), X == Y.
own(42).
";
const HEAD: &str = ":- use_module(library(synod)).\n:- replicated(done/2).\n";

pub(crate) fn engines() -> impl Iterator<Item = &'static str> {
    ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi("workflows"))
}

fn deploy(world: &World, engine: &str, text: &str) {
    world.run_ok(["deploy", &world.program("a.pl", text), "--engine", engine]);
}

fn transact(node: &Node, goal: &str) {
    let answer = node.post("/v1/transact", &json!({ "agent": "a", "goal": goal }));
    assert_eq!(answer["succeeded"], true, "{goal}: {answer}");
}

/// Starts a node that has the agent, and waits until that runs.
fn up_again(world: &World, args: &[&str]) -> Node {
    let node = world.up(args);
    wait_for("the agent", || node.agent_if_any("a")["state"] == "running");
    node
}

fn shown(world: &World, key: &str) -> Value {
    json_lines(&world.run_ok(["workflow", "show", key, "--json"])).remove(0)
}

/// Completes a program with `post(+Path, +Options)`, which waits for a request to the provider.
fn posting(provider: &Provider, program: &str) -> String {
    let request = format!("http(\"http://{}\", [method(post), path(Path)])", provider.place);
    format!("{HEAD}{program}\npost(Path, Options) :- await_activity({request}, Options, _).")
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn waits_work_in_all_control_constructs() {
    let with_module = include_str!("control.pl");
    let rules = HELPERS.split_once("META").unwrap().1;
    // Only a program without modules runs in Scryer's evaluator.
    let plain = with_module.replace(":- use_module(helpers).", "") + rules;
    for (engine, text) in engines().map(|it| (it, with_module)).chain([("scryer", &*plain)]) {
        let world = World::new();
        let node = world.up(&[]);
        world.program("helpers.pl", &HELPERS.replace("META", ":- meta_predicate(retried(?, 0))."));
        deploy(&world, engine, text);
        transact(&node, "start_all, start_all");
        node.wait_query("a", "all_settled");
        assert_eq!(
            node.query("a", "wrong(Case, Ends, Notes)"),
            [""; 0],
            "{engine}: {:#?}",
            node.log("a")
        );
        assert_eq!(node.letters("a").len(), 0);
        for (case, error) in [
            ("no_choice_left", "permission_error(backtrack,member/2,wait(tick/0,'a.pl':"),
            ("double_negation", "permission_error(backtrack,member/2,wait(tick/0,"),
            ("searching_condition", "permission_error(backtrack,member/2,wait(tick/0,"),
            ("caught_choice", "permission_error(backtrack,between/3,wait(late/0,"),
            ("cut_stays_in_call", "permission_error(backtrack,cut_in_call/1,wait(tick/0,"),
            ("later_solution", "permission_error(backtrack,paid/3,wait(tick/0,"),
            ("swallowed_limit", "permission_error(backtrack,swallows/0,wait(late/0,"),
            ("end_unknown", "existence_error(workflow,nobody)"),
        ] {
            let parked = shown(&world, case)["branches"][0]["parked"].to_string();
            assert!(parked.contains(error), "{engine}: {case} is parked after {parked}");
        }
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn sagas_have_exact_counts_after_a_crash_and_leave_nothing() {
    let program = "
        :- agent(partitions(2)).
        :- workflow(saga/1).
        saga(N) :- step(N, first), await_signal(go, []), await_all([step(N, left), step(N, right)]), N mod 2 =:= 0.
        step(N, What) :- await_activity(assertz(done(N, What)), [], _), compensate(await_activity(retract(done(N, What)), [], _)).
        on(workflow(N, _)) :- assertz(done(N, end)).
        right(N) :- findall(x, done(N, _), All), ( N mod 2 =:= 0 -> All = [_, _, _, _] ; All = [_] ).";
    for engine in engines() {
        let world = World::new();
        let node = world.up(&[]);
        deploy(&world, engine, &format!("{HEAD}{program}"));
        transact(
            &node,
            "forall(between(1, 60, N), ( signal_workflow(N, go), start_workflow(N, saga(N), [keep(0)]) ))",
        );
        node.wait_query("a", "once(done(_, first))");
        node.kill();
        let node = up_again(&world, &[]);
        node.wait_query(
            "a",
            "count_facts(done(_, end), 60), \\+ ( between(1, 60, N), workflow_status(N, _) )",
        );
        assert_eq!(node.query("a", "between(1, 60, N), \\+ right(N)"), [""; 0], "{engine}");
        assert_eq!(world.run(["facts", "'workflow:a'(_, _, _)"]).stdout, "");
        assert_eq!(world.run(["pending"]).stdout, "");
    }
}

#[test]
fn a_loop_needs_constant_space_and_stays_in_the_evaluator() {
    let program = ":- workflow(count/1).
        count(N) :- ( await_signal(next, [timeout(600)]) -> retractall(done(_, _)), assertz(done(N, x)), M is N+1, count(M) ; true ).";
    let world = World::new();
    let node = world.up(&[]);
    deploy(&world, "scryer", &format!("{HEAD}{program}"));
    transact(&node, "start_workflow(k, count(1))");
    let sizes = [200, 400].map(|last| {
        transact(&node, "forall(between(1, 200, _), signal_workflow(k, next))");
        node.wait_query("a", &format!("done({last}, _)"));
        // A branch has a digest of its signals, whose digits vary in number.
        let facts = world.run(["facts", "'workflow:a'(_, _, _)"]).stdout;
        facts.bytes().filter(|it| !it.is_ascii_digit()).count()
    });
    assert!(sizes[0] > 0 && sizes[0] == sizes[1], "{sizes:?}");
    let fallbacks = node.agent("a")["fallbacks"].clone();
    assert!(!fallbacks.to_string().contains("workflow"), "{fallbacks}");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_waiting_workflow_finishes_its_clause_and_a_resumed_one_takes_the_fix() {
    let program = |edition: &str, sum: &str, undo: &str, end: &str| {
        format!(
            "{HEAD}:- workflow([waits/1, buggy/2, undone/0]).
            waits(X) :- await_signal(go, []), edition(Y), X = {edition}-Y.
            edition({edition}).
            buggy(N, Sum) :-
                catch(( await_activity(assertz(done(once, N)), [], _), M is {sum} ), none, true),
                await_time(after(0)), Sum is M + {sum}.
            undone :- compensate(await_activity(undo, [retries(0)], _)), throw(no).
            undo :- {undo}.
            on(workflow(ending, End)) :- assertz(done(ending, End)), {end}."
        )
    };
    for engine in engines() {
        let world = World::new();
        let node = world.up(&[]);
        deploy(&world, engine, &program("old", "N/(N-N)", "fail", "fail"));
        transact(
            &node,
            "start_workflow(w, waits(_)), start_workflow(bug, buggy(1, _)), start_workflow(undo, undone)",
        );
        transact(&node, "start_workflow(ending, waits(_)), signal_workflow(ending, go)");
        let all = |goal: &str| format!("forall(member(K, [bug, undo, ending]), {goal})");
        node.wait_query("a", &all("workflow_status(K, parked)"));
        deploy(&world, engine, &program("new", "N+1", "true", "true"));
        transact(
            &node,
            &format!("signal_workflow(w, go), {}", all("synod:command_workflow(K, resume)")),
        );
        node.wait_query(
            "a",
            "workflow_status(w, ok(waits(old-new))), workflow_status(undo, error(no))",
        );
        node.wait_query("a", "workflow_status(bug, ok(buggy(1, 4)))");
        assert_eq!(node.query("a", "done(once, N)"), ["N = 1"]);
        assert_eq!(node.query("a", "done(ending, E)"), ["E = ok(waits(old-old))"]);
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_workflow_is_encrypted_for_the_subject_of_its_key_and_forgotten_with_it() {
    let program = ":- agent(events([onboarding/1+subject(1)])).
        :- workflow(onboard/1).
        onboard(Name) :- await_activity(atom(Name), [], _), compensate(atom(Name)), assertz(done(1, 1)), await_signal(go, [timeout(600)]).";
    for engine in engines() {
        let world = World::new();
        let node = world.up(&[]);
        deploy(&world, engine, &format!("{HEAD}{program}"));
        transact(
            &node,
            "start_workflow(onboarding(erika), onboard(mustermann)), start_workflow(other, onboard(x))",
        );
        node.wait_query("a", "count_facts(done(_, _), 2)");
        let refused = world.run(["transact", "start_workflow(k, onboard(onboarding(bob)))"]);
        assert!(refused.stderr.contains("workflow_key"), "{refused:?}");
        let mut grep = std::process::Command::new("grep");
        let found = grep.args(["-rlE", "erika|mustermann"]).arg(world.path()).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&found.stdout), "");
        // The log is compressed, so its bytes prove little. An export has no keys, and so shows only what is not sealed.
        let (copy, keyless) = (world.path().join("log.cbor"), World::new());
        world.run_ok(["log".as_ref(), "export".as_ref(), copy.as_os_str()]);
        keyless.run_ok(["log".as_ref(), "import".as_ref(), copy.as_os_str()]);
        let (open, closed) =
            (world.run_ok(["log", "show", "--all"]), keyless.run_ok(["log", "show", "--all"]));
        assert!(closed.contains("+'workflow:a'('$sealed'("), "{closed}");
        for secret in ["erika", "mustermann"] {
            assert!(open.contains(secret) && !closed.contains(secret), "{open}\n{closed}");
        }
        world.run_ok(["forget", "erika"]);
        transact(&node, "signal_workflow(other, go)");
        node.wait_query(
            "a",
            "workflow_status(other, ok(_)), \\+ workflow_status(onboarding(erika), _)",
        );
        let left = world.run(["facts", "'workflow:a'(_, _, _)"]).stdout;
        assert!(left.contains("other") && !left.contains("erika"), "{left}");
    }
}

#[test]
fn waits_that_cannot_work_are_reported_at_their_places() {
    let program = ":- workflow([w/0, missing/1]).
w :- await_time(after(1)).
a :- findall(x,
    w, _).
on(start) :- w.
b :- start_workflow(k, a).
c :- await_activity(w, [], _).
:- table d/0.
d :- w.
e :- await_signal(x, [timeout(1)]), !.
e.
";
    for engine in engines() {
        let world = World::new();
        let ran = world.run([
            "check",
            &world.program("a.pl", &format!("{HEAD}{program}")),
            "--engine",
            engine,
        ]);
        let said = ran.stdout + &ran.stderr;
        for (place, words) in [
            ("3:1", "missing/1 has no clauses"),
            ("6:5", "inside findall/3"),
            ("7:14", "in a handler"),
            ("8:6", "a/0 is not declared"),
            ("9:21", "goal of an activity"),
            ("11:6", "tabled"),
            ("12:6", "discards choice points, so this timeout parks the workflow"),
        ] {
            let is_it =
                |line: &str| line.contains(&format!("a.pl:{place}:")) && line.contains(words);
            assert!(said.lines().any(is_it), "{engine} lacks {place} {words}: {said}");
        }
    }
}

#[test]
fn a_released_program_keeps_its_predicates_of_these_names() {
    let program = ":- use_module(mine).
        workflow(Name) :- assertz(await_time(Name)).
        :- workflow(old).
        :- replicated(workflow_status/2).
        start_workflow(a, b).
        all(X) :- start_workflow(a, b), compensate(X), new_id(X), await_time(old), \\+ workflow_status(_, _).";
    for engine in engines() {
        let world = World::new();
        let node = world.up(&[]);
        world.program(
            "mine.pl",
            ":- module(mine, [compensate/1, new_id/1]).\ncompensate(mine).\nnew_id(mine).",
        );
        deploy(&world, engine, &format!("{HEAD}{program}"));
        assert_eq!(node.query("a", "all(X)"), ["X = mine"], "{engine}");
    }
}

#[test]
fn a_switch_of_engine_is_refused_while_a_workflow_has_text() {
    if !has_swi("workflows") {
        return;
    }
    let program = format!(
        "{HEAD}:- workflow(w/0).\nw :- assertz(done(1, 1)), await_signal(go, []), length([a, b], 2)."
    );
    let world = World::new();
    let node = world.up(&[]);
    deploy(&world, "scryer", &program);
    transact(&node, "start_workflow(k, w)");
    node.wait_query("a", "done(_, _)");
    let ran = world.run(["deploy", &world.program("a.pl", &program), "--engine", "swi"]);
    assert!(
        ran.stderr.contains("Wait until they have ended") && !ran.stderr.contains("read_as"),
        "{ran:?}"
    );
    transact(&node, "signal_workflow(k, go)");
    node.wait_query("a", "workflow_status(k, ok(_))");
    deploy(&world, "swi", &program);
}

#[test]
fn a_rebuild_gives_no_result_to_other_work() {
    let program = |n| {
        format!(
            "{HEAD}:- workflow(w/1).\nw(X) :- await_activity(X = {n}, [], _), assertz(done(w, X))."
        )
    };
    let world = World::new();
    let node = world.up(&[]);
    deploy(&world, "scryer", &program(10));
    transact(&node, "start_workflow(k, w(_))");
    node.wait_query("a", "done(w, 10)");
    let ran = world.run(["rebuild", "a", &world.program("b.pl", &program(12)), "--swap"]);
    assert_eq!(ran.code, 2, "{ran:?}");
    world.run_ok(["rebuild", "accept", "a", "--yes"]);
    assert_eq!(node.query("a", "workflow_status(k, S)"), ["S = parked"]);
    world.run_ok(["workflow", "resume", "k"]);
    assert_eq!(node.wait_query("a", "done(w, X)"), ["X = 12"]);
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_rebuild_names_the_past_waits_that_get_another_deadline() {
    let program = |short: &str, long: &str| {
        format!(
            "{HEAD}:- workflow(w/1).
            w(K) :- await_activity(true, [], _), ( K == late -> T = {short} ; T = {long} ),
                assertz(done(K, waits)),
                ( await_signal(go, [timeout(T)]) -> assertz(done(K, go)) ; assertz(done(K, none)) )."
        )
    };
    for engine in ["scryer", "swi"] {
        if engine == "swi" && !has_swi("a_rebuild_names_the_past_waits") {
            continue;
        }
        let world = World::new();
        let node = world.up(&[]);
        deploy(&world, engine, &program("0.1", "3600"));
        transact(&node, "start_workflow(late, w(late)), start_workflow(early, w(early))");
        node.wait_query("a", "done(late, none), done(early, waits)");
        transact(&node, "signal_workflow(early, go)");
        node.wait_query("a", "done(early, go)");
        let swap = |short, long| {
            let file = world.program("b.pl", &program(short, long));
            let ran = world.run(["rebuild", "a", &file, "--swap"]);
            world.run_ok(["rebuild", "drop", "a"]);
            ran
        };
        // The first would not have timed out, and the second would have.
        for ran in [swap("3600", "3600"), swap("0.1", "0.001")] {
            assert!(
                ran.code == 2 && ran.stderr.contains("1 of the workflows' past waits"),
                "{ran:?}"
            );
        }
        let ran = swap("0.1", "3600");
        assert_eq!(ran.code, 0, "{ran:?}");
    }
}

/// Idempotency keys follow from these, and a restored workflow may get its signals in another order.
#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn the_keys_of_activities_do_not_depend_on_when_signals_come() {
    let program = ":- workflow([plain/0, saga/0]).
        plain :- await_signal(go, []), work(plain).
        saga :- await_all([part(left), part(right)]), fail.
        part(Name) :- await_signal(Name, []), compensate(work(Name)), compensate(work(Name)).
        work(Name) :- await_activity(atom(Name), [], _).";
    let world = World::new();
    let node = world.up(&[]);
    deploy(&world, "scryer", &format!("{HEAD}{program}"));
    for goal in [
        "signal_workflow(early, go), start_workflow(early, plain)",
        "start_workflow(late, plain), signal_workflow(late, go)",
        "start_workflow(one, saga), signal_workflow(one, left), signal_workflow(one, right)",
        "start_workflow(other, saga), signal_workflow(other, right), signal_workflow(other, left)",
    ] {
        transact(&node, goal);
    }
    node.wait_query(
        "a",
        "forall(member(K, [early, late, one, other]), ( workflow_status(K, S), compound(S) ))",
    );
    let log = world.run_ok(["log", "show", "--all"]);
    let keys = |workflow: &str| -> BTreeSet<_> {
        log.split(&format!("{workflow},work("))
            .skip(1)
            .map(|it| it.split(')').next().unwrap().to_owned())
            .collect()
    };
    assert_eq!((keys("early").len(), keys("one").len()), (1, 4), "{log}");
    assert_eq!((keys("early"), keys("one")), (keys("late"), keys("other")));
}

#[test]
fn a_cancelled_workflow_that_is_parked_after_an_activity_still_undoes_it() {
    let program = ":- workflow(w/1).
        w(K) :- await_activity(assertz(done(K, booked)), [], _), check, compensate(retract(done(K, booked))), await_signal(go, []).
        check :- ( done(bug, fixed) -> true ; throw(error(type_error(a, b), _)) ).";
    for engine in engines() {
        let world = World::new();
        let node = world.up(&[]);
        deploy(&world, engine, &format!("{HEAD}{program}"));
        transact(&node, "start_workflow(k, w(k)), start_workflow(now, w(now))");
        node.wait_query("a", "workflow_status(k, parked), workflow_status(now, parked)");
        let ran = world.run(["workflow", "cancel", "k"]);
        assert!(ran.code == 1 && ran.stderr.contains("--now"), "{ran:?}");
        world.run_ok(["workflow", "cancel", "now", "--now"]);
        transact(&node, "assertz(done(bug, fixed))");
        world.run_ok(["workflow", "resume", "k"]);
        node.wait_query("a", "workflow_status(k, error(cancelled))");
        assert_eq!(node.query("a", "done(K, booked)"), ["K = now"]);
    }
}

#[test]
fn a_dead_letter_is_kept_while_its_workflow_waits_for_it() {
    let world = World::new();
    let node = world.up(&[]);
    let program =
        format!("{HEAD}:- workflow(w/0).\nw :- await_time(after(0)), spin.\nspin :- spin.");
    world.run_ok([
        "run",
        "--detach",
        &world.program("a.pl", &program),
        "--max-inferences",
        "100000",
    ]);
    transact(&node, "start_workflow(k, w)");
    wait_for("the letter", || node.letters("a").len() == 1);
    let drop = ["agent", "letters", "a", "--drop", "--all"];
    let ran = world.run(drop);
    assert!(ran.code != 0 && ran.stderr.contains("the workflow k waits"), "{ran:?}");
    world.run_ok(["workflow", "cancel", "k", "--now"]);
    world.run_ok(drop);
    assert_eq!(node.letters("a").len(), 0);
}
