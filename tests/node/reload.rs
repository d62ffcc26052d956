//! Tests of reloading: a changed program takes over between two events. Timers and subscriptions continue, nothing is
//! lost or handled twice, and a program that does not load changes nothing.

use crate::world::{Node, SetOnDrop, World, kill, wait_for};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use synod_sim::rng::Rng;

/// The number of reloads under load.
const RELOADS: u64 = 13;

const SHOP: &str = r#"
:- use_module(library(synod)).
:- replicated([begun/1, ticked/1, seen/1, heard/1, started/1 MORE]).
on(engine) :- true.
on(start) :-
    assertz(begun(1)), every(0.02, tick), watch(thing/1), subscribe(news).
on(timer(tick)) :- \+ ticked(VERSION), assertz(ticked(VERSION)).
on(changed(assertz(thing(X)))) :- assertz(seen(VERSION-X)).
on(message(news, _, X)) :- assertz(heard(VERSION-X)).
on(event(_, _, thing(X))) :- assertz(thing(X)).
on(event(_, _, tell(X))) :- publish(news, X).
:- replicated(thing/1).
"#;

fn shop(version: &str, more: &str) -> String {
    SHOP.replace("VERSION", version).replace("MORE", more)
}

fn reload(node: &Node, name: &str) -> (u16, Value) {
    node.ask("POST", &format!("/v1/agents/{name}/reload"), &Value::Null).unwrap()
}

#[test]
fn what_the_node_keeps_goes_on_and_an_unchanged_start_does_not_run_again() {
    let world = World::new();
    let node = world.up_with("shop", &shop("1", ""));
    node.wait_query("shop", "ticked(1)");
    let epoch = node.agent("shop")["epoch"].as_u64().unwrap();
    // An unchanged program keeps its epoch.
    let (status, answer) = reload(&node, "shop");
    assert_eq!((status, &answer["is_new_epoch"]), (200, &json!(false)), "{answer}");
    let message = world.run_ok(["agent", "reload", "shop"]);
    assert!(message.starts_with("agent shop has loaded its files again"), "{message}");
    assert_eq!(node.agent("shop")["epoch"], epoch);
    // A new predicate and a new key are declared to the space.
    world.program("shop.pl", &shop("2", ", note/2+key(2)"));
    let message = world.run_ok(["agent", "reload", "shop"]);
    assert!(message.starts_with("agent shop goes on in epoch "), "{message}");
    assert!(node.agent("shop")["epoch"].as_u64().unwrap() > epoch);
    node.wait_query("shop", "ticked(2)");
    node.broadcast("thing(a)");
    node.wait_query("shop", "seen(2-a)");
    node.broadcast("tell(b)");
    node.wait_query("shop", "heard(2-b)");
    world.run_ok(["transact", "assertz(note(1, 2))"]);
    assert_eq!(node.query("shop", "note(X, 2)"), ["X = 1"]);
    assert_eq!(node.query("shop", "begun(V)"), ["V = 1"]);
    // A restart runs `on(start)` again.
    world.run_ok(["agent", "restart", "shop"]);
    node.wait_query("shop", "count_facts(begun(_), 2)");
    node.down();
}

#[test]
fn a_renewal_that_finds_another_program_keeps_what_runs_too() {
    let world = World::new();
    let node = world.up_with("shop", &shop("1", ""));
    node.wait_query("shop", "ticked(1)");
    world.program("shop.pl", &shop("2", ""));
    kill(node.agent("shop")["pid"].as_u64().unwrap() as u32, Signal::KILL);
    node.wait_query("shop", "ticked(2)");
    assert_eq!(node.query("shop", "begun(V)"), ["V = 1"]);
    node.down();
}

const SLOW: &str = r#"
:- use_module(library(synod)).
:- use_module(library(time)).
:- replicated([begun/1, over/1]).
on(event(_, _, over)) :- assertz(over(VERSION)).
version(VERSION).
slow :- transaction(assertz(begun(1))), repeat, sleep(0.01), linearizable(over(_)), !.
"#;

#[test]
fn an_engine_that_works_during_a_reload_solves_no_later_goal() {
    let world = World::new();
    let node = world.up_with("a", &SLOW.replace("VERSION", "1"));
    thread::scope(|scope| {
        let slow = scope.spawn(|| node.query("a", "slow"));
        node.wait_query("a", "begun(1)");
        world.program("a.pl", &SLOW.replace("VERSION", "2"));
        let (status, answer) = reload(&node, "a");
        node.broadcast("over");
        assert_eq!(status, 200, "{answer}");
        assert_eq!(slow.join().unwrap(), ["true"]);
    });
    assert_eq!(node.query("a", "version(V)"), ["V = 2"]);
    node.down();
}

#[test]
fn goals_are_solved_while_the_programs_file_is_wrong_or_gone() {
    let world = World::new();
    let node = world.up_with("wrong", &SLOW.replace("VERSION", "1"));
    let gone = world.program("gone.pl", &SLOW.replace("VERSION", "1"));
    node.run_agent(&gone, "gone", json!({}));
    world.program("wrong.pl", &SLOW.replace("VERSION", "2 2"));
    std::fs::remove_file(gone).unwrap();
    let halts = world.program("halts.pl", &SLOW.replace("VERSION", "1"));
    node.run_agent(&halts, "halts", json!({}));
    world.program("halts.pl", ":- use_module(library(synod)).\n:- halt.\n");
    let index = node.space("local")["index"].to_string();
    for agent in ["wrong", "gone", "halts"] {
        assert_eq!(node.query(agent, "version(V)"), ["V = 1"]);
        let past = world.run_ok(["query", "version(V)", "--agent", agent, "--as-of", &index]);
        assert_eq!(past, "V = 1.\n");
        assert!(node.log(agent).iter().any(|line| line.contains("goals use the previous version")));
    }
    node.down();
}

#[test]
fn goals_and_handlers_have_the_same_program_until_a_reload() {
    let world = World::new();
    let save = |n: u32| {
        world.program("used.pl", &format!(":- module(used, [used/1]).\nused({n}).\n"));
        world.program("included.pl", &format!("included({n}).\n"));
        world.program("loaded.pl", &format!("loaded({n}).\n"));
        let text = format!(
            ":- use_module(library(synod)).\n:- use_module(used).\n:- include(included).\n:- ensure_loaded(loaded).\n\
             :- replicated(handled/1).\nversions([{n}, A, B, C]) :- used(A), included(B), loaded(C).\n\
             on(event(_, _, look)) :- versions(All), assertz(handled(All)).\n"
        );
        world.program("a.pl", &text)
    };
    let node = world.up(&[]);
    node.run_agent(&save(1), "a", json!({}));
    save(2);
    node.broadcast("look");
    node.wait_query("a", "handled([1,1,1,1])");
    assert_eq!(node.query("a", "write(''), versions(All)"), ["All = [1,1,1,1]"]);
    assert!(node.log("a").iter().any(|line| line.contains("until you run `synod agent reload a`")));
    assert_eq!(reload(&node, "a").0, 200);
    assert_eq!(node.query("a", "write(''), versions(All)"), ["All = [2,2,2,2]"]);
    node.down();
}

#[test]
fn goals_do_not_fall_back_to_a_program_whose_reload_was_refused() {
    let world = World::new();
    let node = world.up_with("a", &SLOW.replace("VERSION", "1"));
    world.program("a.pl", &SLOW.replace("VERSION", "2"));
    assert_eq!(reload(&node, "a").0, 200);
    world.program("a.pl", &format!("{}:- agent(each).\n", SLOW.replace("VERSION", "3")));
    assert_eq!(reload(&node, "a").0, 409);
    world.program("a.pl", &SLOW.replace("VERSION", "4 4"));
    assert_eq!(node.query("a", "version(V)"), ["V = 2"]);
    node.down();
}

#[test]
fn a_program_that_is_refused_declares_no_subjects_and_is_not_told_of() {
    let world = World::new();
    let text = |subject: &str, name: &str| {
        format!(
            ":- use_module(library(synod)).\n:- replicated(person/2{subject}).\n\
             :- exported({name}/0).\n{name}.\non(event(_, _, {name})).\n"
        )
    };
    let node = world.up_with("a", &text("", "old"));
    let told = || {
        let agent = node.agent("a");
        (agent["events"].clone(), agent["exports"][0]["predicate"].clone())
    };
    let new = text("+subject(1)", "new");
    let path = world.program("a.pl", &format!("{new}:- agent(each).\n"));
    assert_eq!(reload(&node, "a").0, 409);
    node.query("a", "true");
    assert_eq!(told(), (json!(["old/0"]), json!("old/0")));
    assert!(!world.has_subjects());
    world.program("a.pl", &text("", "new"));
    assert_eq!(reload(&node, "a").0, 200);
    assert_eq!(told(), (json!(["new/0"]), json!("new/0")));
    world.run_ok(["agent", "stop", "a"]);
    world.program("a.pl", &new);
    let ran = world.run(["run", "--detach", &path, "--from", "beginning"]);
    assert!(ran.stderr.contains("has run in this space before"), "{ran:?}");
    assert!(!world.has_subjects());
    world.run_ok(["run", "--detach", &path]);
    assert!(world.has_subjects());
    node.down();
}

const BUSY: &str = r#"
:- use_module(library(synod)).
:- use_module(library(time)).
:- replicated([thing/1, got/1]).
on(start) :- START.
on(timer(T)) :- handle(T).
on(live(_, Change)) :- handle(Change).
handle(What) :- HANDLE.
"#;

#[test]
fn a_restart_ends_the_timers_and_live_answers_that_wait_already() {
    for start in ["every(0.01, old)", "watch(live(thing(_)))"] {
        let world = World::new();
        let endless = "nonvar(What), repeat, sleep(0.01), fail";
        let node = world.up_with("a", &BUSY.replace("START", start).replace("HANDLE", endless));
        let mut n = 0;
        wait_for("a trigger that waits", || {
            n += 1;
            world.run_ok(["transact", &format!("assertz(thing({n}))")]);
            node.agent("a")["queue_bytes"] != 0
        });
        let mended = BUSY.replace("START", "after(0, new)").replace("HANDLE", "assertz(got(What))");
        world.program("a.pl", &mended);
        world.run_ok(["agent", "restart", "a"]);
        node.wait_query("a", "got(new)");
        assert_eq!(node.query("a", "got(X)"), ["X = new"], "after {start}");
        node.down();
    }
}

#[test]
fn goals_get_the_program_that_a_renewal_has_found() {
    let world = World::new();
    let node = world.up_with("a", &SLOW.replace("VERSION", "1"));
    assert_eq!(node.query("a", "version(V)"), ["V = 1"]);
    world.program("a.pl", &SLOW.replace("VERSION", "2"));
    kill(node.agent("a")["pid"].as_u64().unwrap() as u32, Signal::KILL);
    wait_for("its death", || {
        node.log("a").iter().any(|line| line.contains("; starting a new engine"))
    });
    node.broadcast("over");
    node.wait_query("a", "over(2)");
    assert_eq!(node.query("a", "version(V)"), ["V = 2"]);
    node.down();
}

#[test]
fn an_engine_that_is_renewed_while_its_program_is_saved_waits_for_the_whole() {
    let world = World::new();
    let text = shop("1", "");
    let node = world.up_with("shop", &text);
    node.wait_query("shop", "ticked(1)");
    let is_done = AtomicBool::new(false);
    // Half of the program loads, and would pass the event over.
    let half = &text[..text.find("on(").unwrap()];
    thread::scope(|scope| {
        world.program("shop.pl", half);
        let saves = scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                world.program("shop.pl", half);
                thread::sleep(std::time::Duration::from_millis(20));
            }
        });
        let over = SetOnDrop(&is_done);
        kill(node.agent("shop")["pid"].as_u64().unwrap() as u32, Signal::KILL);
        wait_for("its death", || {
            node.log("shop").iter().any(|line| line.contains("; starting a new engine"))
        });
        node.broadcast("thing(a)");
        drop(over);
        saves.join().unwrap();
        world.program("shop.pl", &text);
    });
    node.wait_query("shop", "seen(1-a)");
    node.down();
}

#[test]
fn what_does_not_load_is_refused_by_its_place_and_the_old_one_goes_on() {
    let world = World::new();
    let node = world.up_with("shop", &shop("1", ""));
    node.wait_query("shop", "ticked(1)");
    let pid = node.agent("shop")["pid"].clone();
    let path = world.program("shop.pl", &format!("{}\non(x) :- foo((.\n", shop("2", "")));
    let ran = world.run(["agent", "reload", "shop"]);
    assert_eq!((ran.code, ran.stdout.as_str()), (2, ""), "{ran:?}");
    assert!(ran.stderr.contains(&format!("{path}:14:")), "{ran:?}");
    assert!(ran.stderr.contains("the previous version is still running"), "{ran:?}");
    world.program("shop.pl", &format!("{}:- agent(each).\n", shop("2", "")));
    let (status, answer) = reload(&node, "shop");
    assert_eq!(status, 409, "{answer}");
    node.broadcast("thing(a)");
    node.wait_query("shop", "seen(1-a)");
    assert_eq!(node.agent("shop")["pid"], pid, "the same engine");
    // A stopped agent cannot be reloaded, and an unknown one is not found.
    node.post("/v1/agents/shop/stop", &Value::Null);
    let ran = world.run(["agent", "reload", "shop"]);
    assert!(ran.code == 2 && ran.stderr.contains("synod agent restart shop"), "{ran:?}");
    assert_eq!(world.run(["agent", "reload", "nobody"]).code, 1);
    node.down();
}

const LOAD: &str = r#"
:- use_module(library(synod)).
:- replicated([done/2, last/1]).
on(event(_, _, n(N))) :-
    (   retract(last(M)) -> true ; M = 0 ),
    (   N =:= M + 1 -> true ; assertz(done(gap, M-N)) ),
    assertz(last(N)), assertz(done(VERSION, N)).
"#;

#[test]
fn under_load_no_event_is_lost_or_handled_twice() {
    let world = World::new();
    let node = world.up_with("a", &LOAD.replace("VERSION", "0"));
    let is_done = AtomicBool::new(false);
    let mut random = Rng::new(7);
    let sent = thread::scope(|scope| {
        let load = scope.spawn(|| {
            let mut n = 0;
            while !is_done.load(Ordering::Relaxed) {
                n += 1;
                node.broadcast(&format!("n({n})"));
            }
            n
        });
        let over = SetOnDrop(&is_done);
        for version in 1..=RELOADS {
            // Every third version does not load, and every fourth time the engine is killed.
            let is_broken = version % 3 == 0;
            let broken = if is_broken { "on(x) :- foo((.\n" } else { "" };
            world.program(
                "a.pl",
                &format!("{}{broken}", LOAD.replace("VERSION", &version.to_string())),
            );
            let killer = scope.spawn({
                let (node, strikes, wait) = (&node, version % 4 == 0, random.below(300));
                move || {
                    if strikes {
                        thread::sleep(std::time::Duration::from_millis(wait));
                        let pid = node.agent("a")["pid"].as_u64();
                        pid.into_iter().for_each(|pid| kill(pid as u32, Signal::KILL));
                    }
                }
            });
            let (status, answer) = reload(&node, "a");
            assert_eq!(status == 200, !is_broken, "{version}: {answer}");
            killer.join().unwrap();
            if is_broken {
                // A dead engine cannot be replaced until the program loads again.
                continue;
            }
            node.wait_query("a", &format!("done({version}, N)"));
        }
        drop(over);
        load.join().unwrap()
    });
    node.wait_query("a", &format!("last({sent})"));
    let gaps = node.query("a", "done(gap, X)");
    assert!(gaps.is_empty(), "{gaps:?}: {:#?}", node.log("a"));
    let handled = node.query("a", "done(_, N)");
    let expected: Vec<_> = (1..=sent).map(|n| format!("N = {n}")).collect();
    assert!(handled == expected, "{} of {sent}: {:#?}", handled.len(), node.log("a"));
    assert!(node.letters("a").is_empty());
    node.down();
}

#[test]
fn a_log_is_followed_over_restarts_and_deaths_and_kept_over_runs() {
    let world = World::new();
    let text = ":- use_module(library(synod)).\non(start) :- write(begun), nl.\n\
                on(event(_, _, X)) :- write(X), nl.\n";
    let node = world.up_with("a", text);
    let mut logs = crate::world::Process::start(world.command(["agent", "logs", "a", "-f"]), false);
    logs.until("output  begun");
    kill(node.agent("a")["pid"].as_u64().unwrap() as u32, Signal::KILL);
    logs.until("; starting a new engine");
    node.broadcast("one");
    logs.until("output  one");
    node.post("/v1/agents/a/restart", &Value::Null);
    logs.until("output  begun");
    node.post("/v1/agents/a/reload", &Value::Null);
    node.broadcast("two");
    logs.until("output  two");
    // Ctrl-C ends it without an error, and so does a closed pipe, even if there is no more output.
    logs.signal(Signal::INT);
    assert_eq!(logs.wait(), 0);
    let mut command = world.command(["agent", "logs", "a", "-f"]);
    command.stdout(std::process::Stdio::piped()).stderr(std::process::Stdio::piped());
    let mut quiet = command.spawn().unwrap();
    drop(quiet.stdout.take());
    let mut ended = None;
    wait_for("the follower to end", || {
        ended = quiet.try_wait().unwrap();
        ended.is_some()
    });
    let ran: crate::world::RunOutput = quiet.wait_with_output().unwrap().into();
    assert_eq!((ended.unwrap().code(), ran.stderr.as_str()), (Some(0), ""));
    // The log is kept over restarts of the node.
    node.kill();
    let node = world.up(&[]);
    node.run_agent(world.path().join("a.pl").to_str().unwrap(), "a", json!({}));
    let log = node.log("a");
    assert!(log.iter().any(|line| line == "output two"), "{log:#?}");
    node.down();
}

#[test]
fn the_status_warns_of_numbers_out_of_order_until_the_program_is_changed() {
    let program = ":- use_module(library(synod)).\non(event(_, _, go(L))) :- sort(L, _).";
    let world = World::new();
    let node = world.up_with("best", program);
    let warns =
        || world.run_ok(["status"]).contains("best: the program has ordered a float before");
    assert!(!warns());
    node.broadcast("go([2, 9.5])");
    wait_for("the warning", warns);
    world.program("best.pl", &format!(":- use_module(library(swi)).\n{program}"));
    world.run_ok(["agent", "reload", "best"]);
    assert!(!warns());
    node.down();
}
