//! Declared schedules, work in flight and dry runs, through changes of a program on both engines.

use crate::support::has_swi;
use crate::world::{Node, World, json_lines, wait_for};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Runs a test for each engine, with a function that writes `shop.pl`.
pub(crate) fn on_engines(test: impl Fn(&World, Node, &dyn Fn(&str) -> String)) {
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi("plans")) {
        let world = World::new();
        let first = format!(":- use_module(library(synod)).\n:- agent(engine({engine})).");
        test(&world, world.up(&[]), &|text| {
            world.program("shop.pl", &format!("{first}\n{text}\n"))
        });
    }
}

/// Returns the times and the next time of each schedule, by its event.
fn schedules(world: &World) -> BTreeMap<String, [Value; 2]> {
    let all = json_lines(&world.run(["pending", "--json"]).stdout);
    let of = |it: &Value| {
        (it["term"].as_str().unwrap().to_owned(), [it["repeats"].clone(), it["due"].clone()])
    };
    all.iter().filter(|it| it["kind"] == "schedule").map(of).collect()
}

fn events(world: &World) -> Vec<String> {
    schedules(world).into_keys().collect()
}

/// Returns what a command that succeeds says on stderr.
fn said(world: &World, args: &[&str]) -> String {
    let ran = world.run(args);
    assert_eq!(ran.code, 0, "{ran:?}");
    ran.stderr
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn declared_schedules_follow_the_program() {
    on_engines(|world, node, shop| {
        let at_start = |jobs: &str| {
            shop(&format!("on(start) :- plan.\nplan :- {jobs}, schedule_event(after(9000), once)."))
        };
        let first =
            at_start("schedule_event(every(3600), kept), schedule_event(every(4000), moved)");
        said(world, &["deploy", &first]);
        wait_for("on(start)", || events(world) == ["kept", "moved", "once"]);
        let before = schedules(world);
        assert!(!said(world, &["deploy", &first]).contains("on(start)"));
        let warned = said(world, &["deploy", &at_start("schedule_event(every(5000), moved)")]);
        assert!(warned.contains("kept stays scheduled") && !warned.contains("moved"), "{warned}");
        wait_for("the new on(start)", || schedules(world)["moved"][0] == "every(5000)");

        let kept = ":- schedule(every(3600), kept).";
        let declaring = format!(
            "{kept}\n:- schedule(every(5000), moved), schedule(cron(\"0 2 * * *\"), added)."
        );
        assert!(!said(world, &["deploy", &shop(&declaring)]).contains("on(start)"));
        let declared = schedules(world);
        assert_eq!(events(world), ["added", "kept", "moved", "once"]);
        assert_eq!(
            (&declared["kept"], &declared["moved"][0]),
            (&before["kept"], &json!("every(5000)"))
        );
        let refused = world.run(["pending", "--cancel", "kept"]);
        assert!(refused.code == 2 && refused.stderr.contains("declares"), "{refused:?}");
        world.run_ok(["transact", "cancel_event(added)"]);
        wait_for("the declared schedule", || schedules(world).contains_key("added"));

        node.kill();
        let node = world.up(&[]);
        node.wait_agent("shop", |it| it["state"] == "running");
        assert_eq!(schedules(world)["moved"], declared["moved"]);
        said(world, &["deploy", &shop(kept)]);
        assert_eq!(events(world), ["kept", "once"]);
        said(world, &["deploy", "rollback", "shop"]);
        assert_eq!((events(world).len(), &schedules(world)["kept"]), (4, &before["kept"]));
        said(world, &["deploy", "remove", "shop"]);
        assert_eq!(events(world), ["once"]);

        // The program's own text, and so its hash, stays the same.
        world.program("jobs.pl", kept);
        said(world, &["run", "--detach", &shop(":- agent(each).\n:- include('jobs.pl').")]);
        assert_eq!(events(world), ["kept", "once"]);
        world.program("jobs.pl", ":- schedule(every(3600), other).");
        said(world, &["agent", "reload", "shop"]);
        assert_eq!(events(world), ["once", "other"]);
    });
}

#[test]
fn declarations_are_checked_when_the_program_loads_and_fire_in_its_tests() {
    on_engines(|world, _node, shop| {
        for (text, why) in [
            (":- schedule(after(5), report).", "call schedule_event/2"),
            (":- schedule(cron(\"0 25 * * *\"), report).", "25"),
            (":- schedule(every(5), report), schedule(every(6), report).", "redefine"),
        ] {
            let ran = world.run(["deploy", &shop(text)]);
            assert!(
                ran.code == 2 && ran.stderr.contains("shop.pl:3:") && ran.stderr.contains(why),
                "{ran:?}"
            );
        }
        let own = "schedule(a, 1).\n:- schedule(a, _).";
        said(world, &["deploy", &shop(own)]);
        let tested = ":- replicated(rang/0).\n:- schedule(every(60), ring).\n\
            on(event(_, schedule, ring)) :- assertz(rang).\n\
            test(rings) :- elapse(150), expect(findall(1, rang, [_, _])), expect(\\+ pending(_)).";
        world.run_ok(["test", &shop(tested)]);
    });
}

const STARTING: &str = "
:- replicated([open/0, done/1]).
enter :- ( open -> true ; throw(closed) ).
on(event(_, _, start(Key))) :- start_activity(Key, enter, [retries(inf), backoff(0.05, 0.1)]).
on(activity(last, _)) :- assertz(done(last)).
";
const HANDLING: &str = "
on(activity(charge(N), ok(_))) :- assertz(done(N)).
on(event(_, schedule, due(N))) :- assertz(done(N)).
";

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn pending_work_without_a_clause_is_named_and_becomes_letters() {
    on_engines(|world, node, shop| {
        let start = |keys: &[&str]| {
            for key in keys {
                world.run_ok(["broadcast", "--wait", "--agent", "shop", &format!("start({key})")]);
            }
        };
        said(world, &["deploy", &shop(STARTING)]);
        said(world, &["deploy", &shop(&format!("{STARTING}{HANDLING}"))]);
        start(&["charge(1)", "charge(2)", "mail(1)"]);
        // The stopped agent has this event in its log, and the activities in the agenda.
        said(world, &["agent", "stop", "shop"]);
        let planner =
            ":- use_module(library(synod)).\non(start) :- schedule_event(after(0), due(3)).";
        said(world, &["run", "--detach", &world.program("planner.pl", planner)]);
        wait_for("the event", || {
            world.run_ok(["log", "show", "--all"]).contains("due(3)") && events(world).is_empty()
        });
        let warned = said(world, &["deploy", "rollback", "shop"]);
        for text in ["2 pending activities charge(_)", "1 scheduled event due(_)"] {
            assert!(warned.contains(text) && !warned.contains("mail"), "{warned}");
        }
        said(world, &["agent", "stop", "planner"]);
        // This version starts its own charges without wanting their results.
        start(&["charge(4)"]);
        node.kill();
        let node = world.up(&[]);
        node.wait_agent("shop", |it| it["state"] == "running");
        world.run_ok(["transact", "--agent", "shop", "assertz(open)"]);
        let pending = || json_lines(&world.run(["pending", "--json"]).stdout);
        wait_for("all results", || pending().iter().all(|it| it["result_at"].is_string()));
        start(&["last"]);
        node.wait_query("shop", "done(last)");
        let letters = node.letters("shop");
        assert_eq!(letters.len(), 3, "{letters:?}");
        assert!(node.log("shop").iter().any(|it| it.contains("activity(charge(2),ok(")));

        said(world, &["deploy", &shop(&format!("{STARTING}{HANDLING}"))]);
        world.run_ok(["agent", "letters", "shop", "--retry", "--all"]);
        assert_eq!(node.query("shop", "setof(N, done(N), L)").concat(), "L = [1,2,3,last]");
        assert_eq!(pending(), [] as [Value; 0]);
    });
}

#[test]
fn an_agent_keeps_all_work_that_a_rollback_has_left() {
    let world = World::new();
    let node = world.up(&[]);
    let shop = |more: &str| {
        let text = ":- use_module(library(synod)).\n:- replicated([open/0, done/1]).
fetch(Text) :- ( open -> true ; throw(closed) ),
    length(Chars, 300000), maplist(=(x), Chars), atom_chars(Text, Chars).
on(event(_, _, start(N))) :- start_activity(charge(N), fetch(_), [retries(inf), backoff(0.05, 0.1)]).";
        world.program("shop.pl", &format!("{text}\n{more}\n"))
    };
    let handling = "on(activity(charge(N), ok(_))) :- assertz(done(N)).";
    said(&world, &["deploy", &shop("")]);
    said(&world, &["deploy", &shop(handling)]);
    // The results have more than 4 MiB.
    for n in 1..=14 {
        world.run_ok(["broadcast", "--wait", &format!("start({n})")]);
    }
    said(&world, &["deploy", "rollback", "shop"]);
    world.run_ok(["transact", "assertz(open)"]);
    node.wait_agent("shop", |it| it["letters"] == 14);

    said(&world, &["deploy", &shop(handling)]);
    world.run_ok(["agent", "letters", "shop", "--retry", "--all"]);
    assert_eq!(node.query("shop", "done(N)").len(), 14);
}

fn files_below(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().map(|it| it.unwrap().path());
    let mut all: Vec<_> = entries.flat_map(|it| files_below(&it).into_iter().chain([it])).collect();
    all.sort();
    all
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_dry_run_shows_the_plan_and_changes_nothing() {
    on_engines(|world, node, shop| {
        let handler = "on(event(_, _, pay(N))) :- assertz(paid(N)).";
        let old = format!(
            ":- replicated([paid/1, note/1]).\n:- schedule(every(3600), report).\n{handler}"
        );
        said(world, &["deploy", &shop(&old)]);
        world.run_ok(["transact", "assertz(paid(1)), assertz(note(a))"]);
        world.run_ok([
            "module",
            "publish",
            "fees",
            &world.program("fees.pl", ":- module(fees, [fee/1]).\nfee(1).\n"),
        ]);
        let state =
            || (node.space("local")["index"].clone(), files_below(&world.data.join("agents")));
        // The holder notes the switch after the verb has returned.
        wait_for("that note", || {
            world.run_ok(["log", "show", "--all"]).matches("'$synod_deployed'").count() == 2
        });
        let before = state();
        let new = |rule: &str| {
            shop(&format!(
                ":- use_module(net(fees)).\n:- replicated(paid/2).\n:- migration(euros, paid/1, paid/2).\n{rule}\n\
                 :- schedule(every(60), report)."
            ))
        };
        let shown = world.run_ok(["deploy", "--dry-run", &new("euros(paid(N), paid(N, eur)).")]);
        for text in [
            "version 2 of shop would be deployed",
            "migration: euros converts the facts of paid/1 to paid/2",
            "orphaned facts: note/1 has 1 fact",
            "schedule: change report from every(3600) to every(60)",
        ] {
            assert!(shown.contains(text), "{shown}");
        }
        let refusal = |program: &str| {
            let ran = world.run(["deploy", "--dry-run", "--json", program]);
            assert_eq!(ran.code, 2, "{ran:?}");
            json_lines(&ran.stdout)[0]["plan"]["refusal"].as_str().unwrap().to_owned()
        };
        assert!(
            refusal(&new("euros(paid(2), paid(2, eur)).")).contains("euros/2 fails for paid(1)")
        );
        assert!(
            refusal(&shop(&format!("{old}\n:- invariant(none, paid(_)).")))
                .contains("break the invariant")
        );
        let twin = world.run(["deploy", "--dry-run", "--agent", "shop_v2", &shop(&old)]);
        assert!(twin.code == 2 && twin.stdout.contains("shop has the same program"), "{twin:?}");
        assert!(world.run_ok(["deploy", "rollback", "shop", "1", "--dry-run"]).contains("already"));
        assert_eq!(state(), before);
    });
}
