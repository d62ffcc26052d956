//! What operators see of workflows and do with them, and what a new program means for them.

use crate::deploy_plans::on_engines;
use crate::world::{Process, World, json_lines, wait_for};
use serde_json::{Value, json};

const PROGRAM: &str = ":- workflow([job/2, both/0]).
job(N, By) :-
    compensate(void(N)),
    ask(N, By),
    finish(N), sum_list([N], _), assertz(done(N)).
ask(N, By) :- M is N + 1, ( await_signal(go(By), [timeout(9000)]) -> true ; throw(late(M)) ).
both :- await_all([await_time(after(9000)), await_activity(work, [backoff(900, 900)], _)]).
work :- throw(busy).
finish(N) :- ( broken(N) -> _ is N // 0 ; true ).
void(N) :- \\+ broken(N).
:- replicated([broken/1, done/1]).
:- agent(record(all)).
";
const SEALED: &str = ":- replicated(of/1+subject(1)).";

/// Runs a command whose arguments have no blanks. Returns all that it has printed.
#[track_caller]
fn expect(world: &World, command: &str, code: i32, texts: &[&str]) -> String {
    let ran = world.run(command.split(' '));
    let said = format!("{}{}", ran.stdout, ran.stderr);
    assert!(
        ran.code == code && texts.iter().all(|it| said.contains(it)),
        "{command}: {}\n{said}",
        ran.code
    );
    assert!(!said.contains("$workflow") && !said.contains("'$in'"), "{said}");
    said
}

fn shown(world: &World, key: &str) -> Value {
    json_lines(&world.run_ok(["workflow", "show", key, "--json"])).remove(0)
}

#[test]
fn sealed_workflows_are_shown_at_their_lines_and_their_waits_stay_theirs() {
    on_engines(|world, node, shop| {
        world.run_ok(["run", "--detach", &shop(&format!("{PROGRAM}{SEALED}"))]);
        expect(world, "workflow start of(ann) job(1,_)", 0, &["running"]);
        expect(world, "workflow signal of(ann) 'it''s),halt,('", 0, &[]);
        expect(world, "workflow start b both", 0, &["all of 2 goals"]);
        wait_for("an attempt", || shown(world, "b")["branches"][2]["last_error"] == "busy");
        assert!(
            node.log("shop").iter().any(|it| it.contains("an activity of the workflow b failed"))
        );
        world.run_ok(["transact", "schedule_event(after(99000), plain)"]);
        let space = node.space("local");
        assert_eq!([&space["schedules"], &space["activities"]], [1, 0]);
        expect(world, "pending --cancel _", 0, &["1 cancelled", "synod workflow cancel"]);
        world.run_ok(["agent", "stop", "shop"]);
        let texts = [
            "workflow of shop  of(ann)  running",
            "waits at shop.pl:8 for signal go(_0) until 2",
            "in ask/2 at shop.pl:8  M = 2, N = 1\n    in job/2 at shop.pl:6  N = 1",
            "compensation: void(1)",
            "s),halt,('",
            "start: job(1,_0)",
            "for time after(9000) until 2",
            "activity work; attempt 1 failed: busy; next at 2",
        ];
        expect(world, "pending", 0, &texts);
        assert_eq!(json_lines(&world.run_ok(["pending", "--json", "of(_)"])).len(), 1);
        expect(world, "workflow list --limit 1", 0, &["1 of 2"]);
        expect(world, "forget ann", 2, &["the workflow of(ann) of shop waits for its agent"]);
        world.run_ok(["forget", "ann", "--abandon"]);
        expect(world, "workflow list of(_)", 1, &[]);
        assert_eq!(node.space("local")["workflows"]["shop"]["running"], 1);
    });
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_command_succeeds_only_if_it_has_had_its_purpose() {
    on_engines(|world, node, shop| {
        world.run_ok(["deploy", &shop(PROGRAM)]);
        let verb = |command: &str, code, text| {
            expect(world, &format!("workflow {command}"), code, &[text])
        };
        verb("cancel a", 1, "no workflow a");
        verb("signal a go(x)", 1, "no workflow a");
        verb("start a job(1,_)),halt,(x", 2, "syntax error");
        verb("start A job(1,_)", 2, "no variables");
        verb("start a work", 2, "work/0");
        world.run_ok(["transact", "assertz(broken(1))"]);
        let mut waiting =
            Process::start(world.command(["workflow", "start", "a", "job(1,_)", "--wait"]), true);
        wait_for("the start", || {
            world.run(["workflow", "show", "a"]).stdout.contains("for signal")
        });
        verb("start a job(2,_)", 1, "already running");
        verb("resume a", 1, "not parked");
        verb("result a", 1, "still running");
        verb("signal a go(ada)", 0, "parked");
        waiting.until("is parked after error(evaluation_error(zero_divisor)");
        assert_eq!(waiting.wait(), 1);
        assert!(node.get("/v1/status")["warnings"].to_string().contains("shop: 1 parked workflow"));
        assert!(
            world
                .metrics()
                .contains(r#"synod_space_workflows{space="local",agent="shop",status="parked"} 1"#)
        );
        verb("resume --all", 1, "parked again");
        verb("resume a --skip", 1, "nothing can be skipped");
        verb("start c job(1,_)", 0, "running");
        verb("cancel c", 1, "in a compensation");
        verb("cancel c", 1, "already compensating");
        verb("resume c --skip", 0, "error(cancelled)");
        verb("result c", 1, "error(cancelled)");
        world.run_ok(["transact", "retract(broken(1))"]);
        verb("resume --all", 0, "1 tried, 0 still parked");
        assert_eq!(verb("result a --wait", 0, ""), "ok(job(1,ada))\n");
        verb("drop a", 1, "already ended");
        verb("start b both", 0, "running");
        verb("cancel b", 0, "cancelling");
        verb("cancel b --now", 0, "error(cancelled)");

        world.run_ok(["transact", "signal_workflow(never, go)"]);
        wait_for("the signal", || {
            world.run(["workflow", "show", "never"]).stderr.contains("signals wait")
        });
        expect(world, "workflow drop never", 0, &[]);
        assert!(!world.run(["workflow", "show", "never"]).stderr.contains("signals wait"));
        world.run_ok(["transact", "start_workflow(d, job(4, _), [keep(0)])"]);
        let after = shown(world, "d")["index"].clone();
        verb("drop d", 0, "error(dropped)");
        wait_for("the expiry", || world.run(["workflow", "show", "d"]).code == 1);
        let late =
            node.post("/v1/workflows/show", &json!({"key": "d", "agent": "shop", "after": after}));
        assert_eq!(late["result"]["text"], "error(dropped)");
    });
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_deployment_names_the_workflows_that_it_would_break() {
    on_engines(|world, _node, shop| {
        let deploy = |text: &str, flags: &str, code, texts: &[&str]| {
            expect(world, &format!("deploy {}{flags}", shop(text)), code, texts)
        };
        deploy(PROGRAM, "", 0, &[]);
        world.run_ok(["workflow", "start", "a", "job(1,_)"]);
        world.run_ok(["workflow", "start", "b", "both"]);
        let less = ":- workflow([]).\n:- replicated([broken/1, done/2]).\n:- migration(m, done/1, done/2).\nm(done(N), done(N, x)).";
        let texts = [
            "(a) would call finish/1",
            "(a) would call void/1",
            "(b) would call work/0",
            "(a) would use done/1",
        ];
        let said = deploy(less, " --dry-run --strict", 2, &texts);
        assert!(
            said.contains("waiting workflows need") && said.matches("1 workflow (").count() == 4,
            "{said}"
        );
        deploy("p.", "", 2, &["2 workflows (a, b)", ":- workflow([])."]);
        world.run_ok(["workflow", "drop", "a"]);
        world.run_ok(["workflow", "drop", "b"]);
        assert!(!deploy("p.", "", 0, &[]).contains("workflow:"));
    });
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn lines_and_file_names_are_no_differences() {
    on_engines(|world, _node, shop| {
        let file = shop(PROGRAM);
        world.run_ok(["run", "--detach", &file]);
        world.run_ok(["workflow", "start", "a", "job(1,_)"]);
        world.run_ok(["workflow", "start", "b", "job(2,_)"]);
        world.run_ok(["workflow", "signal", "b", "go(x)"]);
        let text = format!("% A comment.\n{}", std::fs::read_to_string(&file).unwrap());
        let moved = world.program("moved.pl", &text);
        expect(world, &format!("replay --agent {moved}"), 0, &["replayed; 0 "]);
        let other =
            world.program("other.pl", &text.replace("compensate(void(N))", "compensate(void(7))"));
        expect(
            world,
            &format!("replay --agent {other}"),
            1,
            &["workflow a: has the compensation void(7)"],
        );
        shop("p.");
        expect(world, "agent reload shop", 2, &["1 workflow (a)"]);
        expect(world, &format!("rebuild shop {other}"), 0, &[]);
        let said =
            expect(world, "rebuild diff shop", 0, &["+workflow a: has the compensation void(7)"]);
        assert_eq!(
            said.matches("workflow a:").count() + said.matches("workflow b:").count(),
            2,
            "{said}"
        );
    });
}
