//! Time in the log, schedules and activities, on a real node. The simulator and the contract test have the failovers.

use crate::erasure::files_with;
use crate::world::{World, differing_runs, json_lines, wait_for};
use serde_json::{Value, json};

const PLANNER: &str = "
:- use_module(library(synod)).
:- agent(letters(errors)).
:- replicated([rang/3, ended/2, open/0, started/1]).
on(start) :- schedule_event(every(3600), ring(hourly)), event_time(T), assertz(started(T)).
on(event(_, From, ring(What))) :- event_time(T), assertz(rang(What, From, T)).
on(event(_, _, when_open(What))) :- open, event_time(T), assertz(rang(What, letter, T)).
on(event(_, _, plan(When, Event))) :- schedule_event(When, Event).
on(event(_, _, undone(Event))) :- \\+ transaction((schedule_event(after(0), Event), fail)).
on(event(_, _, do(Key, enter, Options))) :- !, start_activity(Key, enter(_), Options).
on(event(_, _, do(Key, Work, Options))) :- start_activity(Key, Work, Options).
on(activity(Key, Result)) :- assertz(ended(Key, Result)).
enter(N) :- ( open -> between(1, 3, N) ; throw(closed) ).
";

fn pending(world: &World, pattern: &str) -> Vec<Value> {
    json_lines(&world.run(["pending", "--json", pattern]).stdout)
}

fn assert_replays(world: &World, program: &str) {
    let runs = world.run(["replay", "--agent", program]);
    assert_eq!(differing_runs(&runs.stdout), 0, "{runs:?}");
}

#[test]
fn schedules_and_times_outlast_a_crash_and_a_backup() {
    let world = World::new();
    let (node, program) = (world.up(&[]), world.program("planner.pl", PLANNER));
    node.run_kept(&program, "planner", json!({"max_time_ms": 60_000}));
    let letter = node.broadcast("when_open(late)");
    node.broadcast("undone(ring(undone))");
    node.broadcast("plan(after(3600), ring(moved))");
    node.broadcast("plan(at(0), ring(moved))");
    assert_eq!(node.wait_query("planner", "rang(moved, From, _)"), ["From = schedule"]);
    let now = || node.query("planner", "event_time(T), event_time(T)");
    assert_ne!(now(), now(), "the time of goals passes in an idle space");
    let hourly = pending(&world, "_");
    assert_eq!((hourly.len(), &hourly[0]["repeats"]), (1, &json!("every(3600)")));
    world.run_ok(["transact", "schedule_event(after(0), ring(no)), cancel_event(ring(no)), schedule_event(after(1), ring(soon))"]);
    let backup = world.path().join("backup");
    world.run_ok(["backup".as_ref(), backup.as_os_str()]);
    node.kill();

    let restored = World::new();
    restored.run_ok(["restore".as_ref(), backup.as_os_str()]);
    for world in [&world, &restored] {
        let node = world.up(&[]);
        node.wait_agent("planner", |agent| agent["state"] == "running");
        node.wait_query("planner", "rang(soon, _, _), findall(T, started(T), [_, _])");
        assert_eq!(pending(world, "_"), hourly, "on(start) has not moved it");
        assert_eq!(node.query("planner", "rang(What, _, _)"), ["What = moved", "What = soon"]);
        world.run_ok(["transact", "assertz(open)"]);
        world.run_ok(["agent", "letters", "planner", "--retry", "--all"]);
        let log = json_lines(&world.run_ok(["log", "show", "--json"]));
        let micros = &log.iter().find(|entry| entry["index"] == letter).unwrap()["micros"];
        assert_eq!(
            node.query("planner", &format!("rang(late, _, T), round(T*1000000) =:= {micros}"))
                .len(),
            1
        );
        assert_replays(world, &program);
    }
}

#[test]
fn activities_are_retried_cancelled_and_seen_and_only_their_agent_gets_results() {
    let world = World::new();
    let (node, program) = (world.up(&[]), world.program("planner.pl", PLANNER));
    node.run_kept(&program, "planner", json!({"max_time_ms": 60_000}));
    let other = ":- use_module(library(synod)). :- replicated(got/1). on(T) :- T \\= engine, assertz(got(T)).";
    node.run_kept(&world.program("other.pl", other), "other", json!({"max_time_ms": 60_000}));
    for key in ["waits", "dropped", "given_up"] {
        node.broadcast(&format!("do({key}, enter, [retries(inf), backoff(0.05, 0.1)])"));
    }
    node.broadcast("do(fails, fail, [])");
    node.broadcast("do(throws, enter, [retries(1), backoff(0.01, 1)])");
    node.broadcast("do(hangs, (repeat, fail), [retries(0), timeout(0.3)])");
    node.wait_query("planner", "findall(K, ended(K, _), [_, _, _])");
    wait_for("two attempts", || pending(&world, "waits")[0]["attempts"].as_u64() >= Some(2));
    assert_eq!(pending(&world, "waits")[0]["last_error"], "closed");
    assert!(world.metrics().contains("synod_space_activities{space=\"local\"} 3"));
    world.run_ok(["transact", "--agent", "planner", "cancel_activity(dropped)"]);
    assert_eq!(world.run(["pending", "--cancel", "Given_up"]).code, 2);
    assert_eq!([0, 1].map(|_| world.run(["pending", "--cancel", "given_up"]).code), [0, 1]);
    node.kill();

    let node = world.up(&[]);
    node.wait_agent("planner", |agent| agent["state"] == "running");
    world.run_ok(["transact", "--agent", "planner", "assertz(open)"]);
    node.wait_query("planner", "ended(waits, _)");
    let ended = |agent| node.query(agent, "findall(K-R, ended(K, R), L0), keysort(L0, L)").concat();
    let all = "[fails-error(failed),given_up-error(cancelled),hangs-error(timeout),throws-error(closed),waits-ok(enter(1))]";
    assert!(ended("planner").ends_with(all), "{}", ended("planner"));
    node.broadcast("ring(last)");
    node.wait_query("other", "got(event(_, _, ring(last)))");
    assert!(node.query("other", "got(activity(_, _))").is_empty());
    assert_replays(&world, &program);

    world.run_ok(["rebuild", "planner", &program]);
    let planned =
        world.run(["transact", "--agent", "planner.rebuild", "cancel_event(ring(hourly))"]);
    assert!(planned.stderr.contains("permission_error(modify,agenda,rebuild)"), "{planned:?}");
    let rang = |agent| node.wait_query(agent, "rang(last, _, T)");
    assert_eq!(
        (rang("planner.rebuild"), ended("planner.rebuild")),
        (rang("planner"), ended("planner"))
    );
    assert_eq!(
        (pending(&world, "_").len(), &node.agent("planner.rebuild")["attempts"]),
        (1, &json!(0))
    );
}

#[test]
fn what_is_planned_about_a_subject_is_sealed_and_ends_with_it() {
    const REMINDER: &str = "
:- use_module(library(synod)).
:- replicated(length/1).
on(activity(_, ok(atom_concat(_, _, Name)))) :- atom_length(Name, N), assertz(length(N)).
on(activity(all, ok(findall(_, _, All)))) :- length(All, N), assertz(length(N)).
";
    let world = World::new();
    let node = world.up_with("reminder", REMINDER);
    let transact = |goal: &str| world.run_ok(["transact", goal]);
    transact("schedule_event(after(3600), remind(early))");
    world.program("reminder.pl", &format!("{REMINDER}:- agent(events([remind/1+subject(1)]))."));
    world.run_ok(["agent", "reload", "reminder"]);
    assert_eq!(pending(&world, "remind(early)").len(), 1);
    transact("cancel_event(remind(early)), schedule_event(every(0.05), remind(erika))");
    transact("start_activity(remind(erika), atom_concat(muster, frau, _), [])");
    transact(
        "start_activity(mail(remind(erika)), throw(muster), [retries(inf), backoff(0.05, 0.05)])",
    );
    assert_eq!(node.wait_query("reminder", "length(N)"), ["N = 10"]);
    transact("start_activity(all, findall(remind(N), between(1, 300, N), _), [])");
    node.wait_query("reminder", "length(300)");
    wait_for("an error", || pending(&world, "mail(_)")[0]["last_error"] == "muster");
    wait_for("an event", || world.run_ok(["log", "show", "--all"]).contains("!remind(erika)"));
    assert_eq!(pending(&world, "_").len(), 2);
    for text in ["erika", "muster"] {
        assert_eq!(
            files_with(&world.path().join("data"), text),
            [""; 0].map(std::path::PathBuf::from)
        );
    }
    world.run_ok(["forget", "erika", "--abandon"]);
    wait_for("their end", || world.run_ok(["pending"]).is_empty());
    assert!(!world.run_ok(["log", "show", "--all"]).contains("muster"));
}

#[test]
fn the_tests_of_a_program_have_a_clock_and_script_results() {
    let world = World::new();
    let program =
        world.program("planner.pl", &format!("{PLANNER}on(timer(T)) :- assertz(ended(T, timer))."));
    let tests = r#"
test(a_month) :-
    event(plan(after(2592000), ring(a))), event(undone(ring(b))), event(plan(every(86400), for_others)),
    elapse(30*86400 - 1), expect(\+ rang(_, _, _)), expect(pending(event(ring(a)))),
    elapse(5), expect(rang(a, schedule, 1769817600.0)), expect(\+ pending(event(ring(_)))).
test(once_a_day_through_both_changes_of_the_clocks) :-
    event(plan(cron("30 2 * * *", "Europe/Berlin"), ring(a))), elapse(365*86400),
    findall(T, rang(a, _, T), Ts), expect(length(Ts, 365)).
test(turns) :-
    event(do(k, a, [])), event(do(k, b, [])), event(do(k, a, [retries(1)])), expect(findall(W, pending(activity(k, W)), [a, b])),
    event(do(k, b, [replace(true)])), expect(findall(W, pending(activity(k, W)), [b])).
test(timers) :- after(5, a), every(2, b), elapse(5), cancel(b), elapse(9), expect(findall(K, ended(K, _), [b, b, a])).
test(results) :-
    event(do(k(1), halt, [])), expect(pending(activity(k(1), halt))),
    result(k(_), ok(7)), expect(ended(k(1), ok(7))), catch((result(k(1), ok(8)), fail), failed(_), true).
"#;
    world.program("planner_test.pl", tests);
    let ran = world.run(["test", &program]);
    assert!(ran.code == 0 && ran.stdout.contains("5 "), "{ran:?}");
}

#[test]
fn nobody_poses_as_the_schedule_or_replaces_that_of_another_agent() {
    let world = World::new();
    let node = world.up_with("planner", PLANNER);
    let refused = node.ask("POST", "/v1/session", &json!({"label": "schedule"})).unwrap();
    assert!(refused.1.to_string().contains("reserved for scheduled events"), "{refused:?}");
    let namesake = ":- use_module(library(synod)).
        on(start) :- broadcast(ring(forged)), schedule_event(every(60), ring(hourly)).";
    node.wait_query("planner", "started(_)");
    node.run_agent(&world.program("schedule.pl", namesake), "schedule", json!({}));
    assert_eq!(node.wait_query("planner", "rang(forged, From, _)"), ["From = 'agent:schedule'"]);
    let authors = || Vec::from_iter(pending(&world, "_").iter().map(|it| it["set_by"].clone()));
    assert_eq!(authors(), ["schedule", "planner"]);
    for _ in 0..2 {
        world.run_ok(["transact", "--agent", "schedule", "cancel_event(ring(hourly))"]);
        assert_eq!(authors(), ["planner"]);
    }
    world.run_ok(["transact", "--agent", "schedule", "cancel_event(ring(hourly), planner)"]);
    assert!(authors().is_empty());
}
