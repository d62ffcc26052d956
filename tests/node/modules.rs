//! Test of a space's modules: a new version takes effect at its position in the log.

use crate::world::{World, differing_runs};
use serde_json::json;

const PROGRAM: &str = r#"
:- use_module(library(synod)).
:- use_module(net(rates)).
:- replicated(asked/2).
on(event(_, _, ask(N))) :- rate(R), assertz(asked(N, R)).
"#;

#[test]
fn a_module_that_is_published_anew_is_every_handlers_and_every_querys_from_there_on() {
    let world = World::new();
    let node = world.up(&[]);
    let publish = |rate: u32| {
        let text = format!(":- module(rates, [rate/1]).\nrate({rate}).\n");
        world.run_ok(["module", "publish", "rates", &world.program("rates.pl", &text)]);
    };
    publish(1);
    let program = world.program("asks.pl", PROGRAM);
    node.run_agent(&program, "asks", json!({"max_time_ms": 60_000}));
    let mut expected = Vec::new();
    for rate in 1..=3 {
        // A module applies to all events after it, and to none before.
        if rate > 1 {
            publish(rate);
        }
        for n in 0..5 {
            node.broadcast(&format!("ask({})", 10 * rate + n));
            expected.push(format!("N = {}, R = {rate}", 10 * rate + n));
        }
        assert_eq!(node.query("asks", "rate(R)"), [format!("R = {rate}")]);
    }
    node.wait_query("asks", "asked(34, _)");
    assert_eq!(node.query("asks", "asked(N, R)"), expected);
    assert_eq!(node.agent("asks")["deaths"], 0);
    let ran = world.run(["replay", "--agent", &program]);
    assert!(ran.code == 0 && differing_runs(&ran.stdout) == 0, "{ran:?}");
    node.down();
}

#[test]
fn events_of_the_past_are_handled_with_the_version_of_their_time() {
    let world = World::new();
    let node = world.up(&[]);
    let publish_and_ask = |rate: u32| {
        let text = format!(":- module(rates, [rate/1]).\nrate({rate}).\n");
        world.run_ok(["module", "publish", "rates", &world.program("rates.pl", &text)]);
        node.broadcast(&format!("ask({rate})"));
    };
    let has_asked_up_to = |last: u32| {
        node.wait_query("asks", &format!("asked({last}, _)"));
        let all = (1..=last).map(|rate| format!("N = {rate}, R = {rate}"));
        assert_eq!(node.query("asks", "asked(N, R)"), all.collect::<Vec<_>>());
    };
    // The log begins before there is a module.
    node.broadcast("opened");
    (1..=3).for_each(publish_and_ask);
    let program = world.program("asks.pl", PROGRAM);
    world.run_ok(["run", "--detach", "--from", "beginning", &program]);
    has_asked_up_to(3);
    world.run_ok(["agent", "stop", "asks"]);
    (4..=5).for_each(publish_and_ask);
    world.run_ok(["run", "--detach", &program]);
    has_asked_up_to(5);
    world.run_ok(["rebuild", "asks", &program, "--swap"]);
    has_asked_up_to(5);
    node.down();
}

#[test]
fn an_agent_that_a_module_has_paused_goes_on_when_its_program_names_the_mended_version() {
    let world = World::new();
    let node = world.up(&[]);
    let publish = |clause: &str| {
        let text = format!(":- module(rates, [rate/1]).\n{clause}\n");
        world.run_ok(["module", "publish", "rates", &world.program("rates.pl", &text)]);
    };
    let reload_with = |module: &str| {
        world.program("asks.pl", &PROGRAM.replace("net(rates)", &format!("net({module})")));
        world.run_ok(["agent", "reload", "asks"]);
    };
    publish("rate(_) :- fail.");
    let program = world.program("asks.pl", PROGRAM);
    world.run_ok(["run", "--detach", "--letters", "errors", "--pause-after", "1", &program]);
    node.broadcast("ask(1)");
    node.wait_agent("asks", |agent| agent["state"] == "paused");
    node.broadcast("ask(2)");
    let retried = world.run(["agent", "letters", "asks", "--retry", "--all"]);
    assert!(retried.stderr.contains("is paused. Fix the program"), "{retried:?}");
    publish("rate(2).");
    reload_with("rates@2");
    node.wait_query("asks", "asked(2, _)");
    // The same text, under another name.
    reload_with("rates");
    node.broadcast("ask(3)");
    node.wait_query("asks", "asked(3, _)");
    assert_eq!(node.query("asks", "asked(N, 2)"), ["N = 1", "N = 2", "N = 3"]);
    node.down();
}

#[test]
fn a_dynamic_predicate_of_a_module_does_not_overwrite_facts_of_its_name() {
    let world = World::new();
    let _node = world.up(&[]);
    let main = ":- use_module(library(synod)).\n:- use_module(util).\n:- replicated(item/1).\n";
    let main = world.program("main.pl", main);
    let run = |declaration: &str| {
        let body = "scratch :- retractall(item(_)), assertz(item(tmp)), item(_).";
        world
            .program("util.pl", &format!(":- module(util, [scratch/0]).\n{declaration}\n{body}\n"));
        world.run(["run", "--detach", &main])
    };
    let own = run(":- dynamic(item/1).");
    assert!(
        own.code == 2 && own.stderr.contains("util.pl:2:12: item/1 is dynamic here"),
        "{own:?}"
    );
    assert_eq!(run(":- use_module(library(synod)).\n:- replicated(item/1).").code, 0);
}
