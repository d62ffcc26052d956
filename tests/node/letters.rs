//! Tests of dead letters: after the program was fixed they are handled exactly once, or they are dropped.

use crate::world::{Node, World, kill};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::time::Duration;
use synod_sim::rng::Rng;

const PROGRAM: &str = r#"
:- use_module(library(synod)).
:- replicated(said/2).
on(event(_, From, poison(X))) :- KILL, assertz(said(From, X)).
on(event(_, From, say(X))) :- assertz(said(From, X)).
"#;

fn program(kill: &str) -> String {
    PROGRAM.replace("KILL", kill)
}

/// Returns a node whose agent `a` has the dead letters `poison(1)` to `poison(n)`.
fn with_letters(world: &World, n: u64) -> Node {
    let node = world.up_with("a", &program("halt(1)"));
    for x in 1..=n {
        node.broadcast(&format!("poison({x})"));
        node.wait_agent("a", |agent| agent["letters"] == x);
    }
    node
}

fn retry(node: &Node, body: &Value) -> Vec<Value> {
    node.post("/v1/agents/a/letters/retry", body).as_array().unwrap().clone()
}

fn mend(world: &World, node: &Node, text: &str) {
    world.program("a.pl", text);
    node.post("/v1/agents/a/restart", &Value::Null);
}

#[test]
fn a_letter_is_handled_again_exactly_once() {
    let world = World::new();
    let node = with_letters(&world, 3);
    let letters = node.letters("a");
    assert_eq!(letters[0]["event"], "poison(1)");
    let position = letters[0]["position"].as_str().unwrap().to_owned();
    let trigger = letters[0]["trigger"].as_str().unwrap();
    assert!(trigger.starts_with("event(") && trigger.ends_with(",poison(1))"), "{trigger}");
    // The handler kills its engine again: the letter stays, and everything else goes on.
    let kept = retry(&node, &json!({ "positions": [position] }));
    assert_eq!(kept[0]["outcome"], "kept");
    assert!(kept[0]["why"].as_str().unwrap().contains("halt(1)"), "{kept:?}");
    node.broadcast("say(0)");
    node.wait_query("a", "said(_, 0)");
    assert_eq!(node.letters("a").len(), 3);
    // A handler that does not succeed leaves it as well.
    mend(&world, &node, &program("X =:= 2"));
    let printed = world.run(["agent", "letters", "a", "--retry", &position]);
    assert_eq!(printed.code, 1, "{printed:?}");
    assert!(printed.stdout.contains("kept: the handler did not succeed"), "{printed:?}");
    // One succeeds.
    let all = world.run(["agent", "letters", "a", "--retry", "--all"]);
    assert_eq!(all.code, 1);
    let ends: Vec<_> = all.stdout.lines().map(|l| l.split("  ").nth(2).unwrap()).collect();
    assert_eq!(ends[1], "handled");
    assert!(ends[0].starts_with("kept") && ends[2].starts_with("kept"), "{ends:?}");
    assert_eq!(node.query("a", "said(F, 2)").len(), 1);
    // Concurrent retries handle each letter once, with the original sender.
    mend(&world, &node, &program("true"));
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| node.ask("POST", "/v1/agents/a/letters/retry", &json!({ "all": true })));
        }
    });
    assert!(node.letters("a").is_empty());
    assert_eq!(node.query("a", "said(_, 1)"), ["true"]);
    assert_eq!(node.query("a", "said(_, 3)"), ["true"]);
    let from = node.query("a", "said(From, 0)");
    assert_eq!(node.query("a", "said(From, 1)"), from);
    // The log records it, so a crash does not lead to a second run.
    node.kill();
    let node = world.up(&[]);
    node.run_agent(world.path().join("a.pl").to_str().unwrap(), "a", json!({}));
    assert_eq!(node.query("a", "said(_, X)"), ["X = 0", "X = 2", "X = 1", "X = 3"]);
    assert!(node.letters("a").is_empty());
    node.down();
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_node_that_is_killed_meanwhile_handles_each_letter_once() {
    let world = World::new();
    let mut node = with_letters(&world, 4);
    mend(&world, &node, &program("true"));
    let mut random = Rng::new(11);
    let mut kills = 0;
    while !node.letters("a").is_empty() {
        std::thread::scope(|scope| {
            let retry = scope.spawn(|| {
                // There may be no answer.
                drop(node.ask("POST", "/v1/agents/a/letters/retry", &json!({ "all": true })));
            });
            std::thread::sleep(Duration::from_micros(random.below(30_000)));
            kill(node.pid(), Signal::KILL);
            retry.join().unwrap();
        });
        kills += 1;
        node.kill();
        node = world.up(&[]);
        node.run_agent(world.path().join("a.pl").to_str().unwrap(), "a", json!({}));
        assert!(kills < 100, "{:?}", node.letters("a"));
    }
    let mut handled = node.query("a", "said(_, X)");
    handled.sort();
    assert_eq!(handled, ["X = 1", "X = 2", "X = 3", "X = 4"], "after {kills} kills");
    node.down();
}

#[test]
fn a_letter_that_writes_nothing_is_handled_too() {
    let world = World::new();
    let node = with_letters(&world, 1);
    mend(
        &world,
        &node,
        ":- use_module(library(synod)).\non(event(_, _, poison(_))) :- write(fine), nl.\n",
    );
    let handled = retry(&node, &json!({ "all": true }));
    assert_eq!(handled[0]["outcome"], "handled", "{handled:?}");
    assert!(node.letters("a").is_empty());
    assert_eq!(node.log("a").iter().filter(|line| line.contains("output fine")).count(), 1);
    node.down();
}

#[test]
fn a_start_that_killed_can_be_handled_after_all() {
    let world = World::new();
    let text = |kill: &str| {
        format!(":- use_module(library(synod)).\n:- replicated(begun/0).\non(start) :- {kill}.\n")
    };
    let node = world.up_with("a", &text("halt(2)"));
    node.wait_agent("a", |agent| agent["letters"] == 1);
    world.program("a.pl", &text("true"));
    node.post("/v1/agents/a/restart", &Value::Null);
    world.program("a.pl", &text("assertz(begun)"));
    node.post("/v1/agents/a/restart", &Value::Null);
    node.wait_query("a", "begun");
    let handled = retry(&node, &json!({ "all": true }));
    assert_eq!(handled[0]["outcome"], "handled", "{handled:?}");
    assert_eq!(node.query("a", "begun").len(), 2);
    node.down();
}

#[test]
fn letters_are_dropped_and_unknown_ones_named() {
    let world = World::new();
    let node = with_letters(&world, 2);
    let positions: Vec<String> =
        node.letters("a").iter().map(|l| l["position"].as_str().unwrap().to_owned()).collect();
    for verb in ["--retry", "--drop"] {
        let none = world.run(["agent", "letters", "a", verb, &positions[0], "99.7", "98.0"]);
        assert_eq!((none.code, none.stdout.as_str()), (1, ""), "{none:?}");
        assert!(
            none.stderr.contains("no letter at 99.7, 98.0: `synod agent letters a`"),
            "{none:?}"
        );
        for (args, expected) in
            [(&["x.1"][..], "INDEX.N"), (&[], "--all"), (&["1.0", "--all"], "--all")]
        {
            let ran = world.run([&["agent", "letters", "a", verb], args].concat());
            assert_eq!((ran.code, ran.stdout.as_str()), (2, ""), "{ran:?}");
            assert!(ran.stderr.contains(expected), "{ran:?}");
        }
    }
    assert_eq!(node.letters("a").len(), 2, "nothing is done where one is unknown");
    let dropped = world.run_ok(["agent", "letters", "a", "--drop", &positions[1]]);
    assert_eq!(dropped, format!("{}  poison(2)  dropped\n", positions[1]));
    node.post("/v1/agents/a/stop", &Value::Null);
    let stopped = world.run(["agent", "letters", "a", "--retry", "--all"]);
    assert!(
        stopped.code == 2 && stopped.stderr.contains("start it with `synod run`"),
        "{stopped:?}"
    );
    world.run_ok(["agent", "letters", "a", "--drop", "--all"]);
    assert!(node.letters("a").is_empty());
    assert_eq!(world.run_ok(["agent", "letters", "a", "--drop", "--all"]), "");
    node.down();
}

/// A program that keeps what it cannot handle, and fails for some numbers.
fn keeping(wrong: &str) -> String {
    format!(
        ":- use_module(library(synod)).
:- agent(letters(errors)).
:- replicated(seen/1).
on(event(_, _, n(X))) :- ( {wrong} -> throw(wrong(X)) ; assertz(seen(X)) )."
    )
}

fn numbers(node: &Node) -> Vec<u64> {
    let number = |answer: &String| answer.strip_prefix("X = ").unwrap().parse().unwrap();
    node.query("a", "seen(X)").iter().map(number).collect()
}

#[test]
fn errors_that_are_kept_are_handled_first_after_the_mend() {
    let world = World::new();
    let node = world.up_with("a", &keeping("X mod 3 =:= 0"));
    for x in 1..=200 {
        node.broadcast(&format!("n({x})"));
    }
    node.wait_agent("a", |agent| agent["handled"].as_u64() >= Some(200));
    let letters = node.letters("a");
    assert_eq!(letters.len(), 66);
    assert_eq!(letters[0]["event"], "n(3)");
    assert_eq!(letters[0]["reason"], "the handler did not succeed: wrong(3)");
    let (rest, wrong): (Vec<u64>, Vec<u64>) = (1..=200).partition(|x| x % 3 != 0);
    assert_eq!(numbers(&node), rest);
    // The mended program handles them in their order, before what comes now.
    world.program("a.pl", &keeping("X =:= 66"));
    node.post("/v1/agents/a/reload", &Value::Null);
    node.broadcast("n(201)");
    node.wait_query("a", "seen(201)");
    let mended = wrong.iter().copied().filter(|x| *x != 66);
    let all: Vec<u64> = rest.iter().copied().chain(mended).chain([201]).collect();
    assert_eq!(numbers(&node), all);
    assert_eq!(node.letters("a").len(), 1, "one is still wrong");
    // The same happens if the node was down meanwhile.
    node.down();
    let node = world.up_with("a", &keeping("fail"));
    node.broadcast("n(202)");
    node.wait_query("a", "seen(202)");
    assert_eq!(numbers(&node), all.into_iter().chain([66, 202]).collect::<Vec<_>>());
    assert!(node.letters("a").is_empty());
    node.down();
}

#[test]
fn an_agent_whose_program_is_wrong_pauses_and_loses_nothing() {
    let world = World::new();
    let node = world.up(&[]);
    let path = world.program("a.pl", &keeping("X > 10"));
    node.run_kept(&path, "a", json!({ "pause_after": 5 }));
    for x in 1..=300 {
        node.broadcast(&format!("n({x})"));
    }
    let agent = node.wait_agent("a", |agent| agent["state"] == "paused");
    let why = agent["why"].as_str().unwrap();
    assert!(why.contains("5 events in a row") && why.contains("synod agent reload a"), "{why}");
    // One answer may have counted the letters before the last of them paused the agent.
    assert_eq!(node.agent("a")["letters"], 5);
    let ready = world.run(["status", "--ready"]);
    assert_eq!(ready.code, 1, "{ready:?}");
    assert!(ready.stderr.contains("in a row") || ready.stdout.contains("in a row"), "{ready:?}");
    assert_eq!(numbers(&node), (1..=10).collect::<Vec<_>>());
    // A program that does not load leaves it as it is.
    world.program("a.pl", "on(");
    assert_ne!(world.run(["agent", "reload", "a"]).code, 0);
    assert_eq!(node.agent("a")["state"], "paused");
    world.program("a.pl", &keeping("fail"));
    let reloaded = world.run(["agent", "reload", "a"]);
    assert_eq!(reloaded.code, 0, "{reloaded:?}");
    node.wait_query("a", "seen(300)");
    assert_eq!(numbers(&node), (1..=300).collect::<Vec<_>>(), "each once, in order");
    assert!(node.letters("a").is_empty());
    node.down();
}

#[test]
fn a_mend_that_matches_no_letter_loses_none() {
    let world = World::new();
    let node = world.up(&[]);
    node.run_kept(&world.program("a.pl", &keeping("true")), "a", json!({ "pause_after": 3 }));
    for x in 1..=5 {
        node.broadcast(&format!("n({x})"));
        // What is for other agents does not end a row of failures.
        node.broadcast("other");
    }
    node.wait_agent("a", |agent| agent["state"] == "paused");
    assert_eq!(node.agent("a")["letters"], 3);
    world.program("a.pl", &keeping("fail").replace("_, n(X)", "_, n(X, _)"));
    let reloaded = world.run(["agent", "reload", "a"]);
    assert!(reloaded.stderr.contains("no longer has a clause for n/1"), "{reloaded:?}");
    let agent = node.wait_agent("a", |agent| agent["failed"] == 6 && agent["state"] == "paused");
    assert_eq!(agent["letters"], 3);
    world.program("a.pl", &keeping("fail"));
    world.run_ok(["agent", "reload", "a"]);
    node.wait_query("a", "seen(5)");
    assert_eq!(numbers(&node), [1, 2, 3, 4, 5]);
    node.down();
}

#[test]
fn a_query_after_a_mend_waits_for_the_letters() {
    let world = World::new();
    let node = world.up_with("a", &keeping("true"));
    for x in 1..=20 {
        world.run_ok(["broadcast", &format!("n({x})")]);
    }
    node.wait_agent("a", |agent| agent["letters"] == 20);
    world.program(
        "a.pl",
        &(":- use_module(library(time)).\n".to_owned() + &keeping("sleep(0.02), fail")),
    );
    world.run_ok(["agent", "reload", "a"]);
    assert_eq!(world.run_ok(["query", "seen(X)"]).lines().count(), 20);
    node.down();
}

#[test]
fn a_restart_after_a_mend_goes_on_with_the_letters() {
    let world = World::new();
    let node = world.up(&[]);
    node.run_kept(&world.program("a.pl", &keeping("true")), "a", json!({}));
    for x in 1..=20 {
        node.broadcast(&format!("n({x})"));
    }
    node.wait_agent("a", |agent| agent["letters"] == 20);
    let slow = ":- use_module(library(time)).\n".to_owned() + &keeping("sleep(0.1), fail");
    world.program("a.pl", &slow);
    world.run_ok(["agent", "reload", "a"]);
    node.broadcast("n(21)");
    node.kill();
    let node = world.up(&[]);
    node.wait_query("a", "seen(21)");
    let all: Vec<_> = (1..=21).map(|x| format!("X = {x}")).collect();
    assert_eq!(node.query("a", "seen(X)"), all);
    node.down();
}

#[test]
fn timers_that_throw_pause_an_agent_that_asks_for_it() {
    let world = World::new();
    let node = world.up(&[]);
    let text = ":- use_module(library(synod)).\non(start) :- every(0.01, tick), every(0.005, other).\non(timer(tick)) :- throw(no).\n";
    node.run_kept(&world.program("a.pl", text), "a", json!({ "pause_after": 3 }));
    let agent = node.wait_agent("a", |agent| agent["state"] == "paused");
    assert!(agent["why"].as_str().unwrap().contains("in a row"), "{agent}");
    node.down();
}

#[test]
fn an_error_makes_a_letter_that_no_other_replaces_and_a_failure_none() {
    let world = World::new();
    let text = |divisor: &str| {
        format!(
            ":- use_module(library(synod)).\n:- replicated(seen/1).
             on(event(_, _, n(X, D))) :- _ is X // {divisor}, assertz(seen(X)).
             on(event(_, _, guard(X))) :- X > 0.
             on(event(_, _, large(_))) :- throw(no)."
        )
    };
    let node = world.up_with("a", &text("D"));
    let events = (1..=1100).map(|x| format!("n({x}, junk)\n")).collect::<String>()
        + "n(1101, 0)\nguard(0)\nn(1102, 1)\n";
    let before = node.get("/v1/status")["spaces"][0]["index"].as_u64().unwrap();
    world.run_ok(["broadcast", "--lines", &world.program("events", &events)]);
    node.wait_query("a", "seen(1102)");
    let commands = world.run_ok(["log", "show", "--json", "--from", &before.to_string()]);
    let with_letters = commands.lines().filter(|it| it.contains("could not be handled")).count();
    assert!((1..100).contains(&with_letters), "letters share commands: {with_letters}");
    // These are too large for that, and 4 MiB together.
    for _ in 0..7 {
        node.broadcast(&format!("large('{}')", "x".repeat(700_000)));
    }
    node.wait_agent("a", |agent| agent["letters"] == 1108);
    let logged = world.run_ok(["agent", "logs", "a", "--json"]);
    let of_guard = logged.lines().find(|it| it.contains("guard(0)")).unwrap();
    assert!(of_guard.contains("\"info\""), "{of_guard}");

    for pattern in ["n(_, junk)", "event(_, _, large(_))"] {
        world.run_ok(["agent", "letters", "a", "--drop", "--matching", pattern]);
    }
    world.program("a.pl", &text("max(1, D)"));
    node.post("/v1/agents/a/reload", &Value::Null);
    let retried = world.run_ok(["agent", "letters", "a", "--retry", "--matching", "n(_, _)"]);
    assert!(retried.lines().count() == 1 && retried.contains("n(1101,0)  handled"), "{retried}");
    assert_eq!(numbers(&node), [1102, 1101]);
    assert!(node.letters("a").is_empty());
    node.down();
}

#[test]
fn an_event_whose_call_finds_no_agent_is_a_letter_although_its_handler_only_fails() {
    let world = World::new();
    let head = ":- use_module(library(synod)).\n";
    let shop = ":- replicated(order/2).\n\
                on(event(_, _, buy(I))) :- catch(prices::price(I, P), _, fail), assertz(order(I, P)).";
    let node = world.up_with("a", &format!("{head}{shop}"));
    node.broadcast("buy(1)");
    node.wait_agent("a", |agent| agent["letters"] == 1);
    let prices = world.program("prices.pl", &format!("{head}price(I, P) :- P is 5*I."));
    node.run_agent(&prices, "prices", json!({}));
    node.broadcast("buy(nothing)");
    node.broadcast("buy(2)");
    node.wait_query("a", "order(2, 10)");
    assert_eq!(node.agent("a")["letters"], 1);
    retry(&node, &json!({"all": true}));
    node.wait_query("a", "order(1, 5)");
    node.down();
}

#[test]
fn a_mend_of_a_file_that_the_program_loads_hands_the_letters_out_too() {
    let world = World::new();
    let check = |body: &str| {
        world.program("check.pl", &format!(":- module(check, [check/1]).\ncheck(X) :- {body}."))
    };
    check("X > 2");
    let text = ":- use_module(library(synod)).\n:- use_module(check).\n:- agent(letters(errors)).\n\
                :- replicated(last/1).\n\
                on(event(_, _, set(X))) :- check(X), retractall(last(_)), assertz(last(X)).";
    let file = world.program("a.pl", text);
    let node = world.up_with("a", text);
    node.broadcast("set(1)");
    node.broadcast("set(2)");
    node.wait_agent("a", |agent| agent["letters"] == 2);
    check("X > 1");
    node.post("/v1/agents/a/reload", &json!({}));
    node.wait_query("a", "last(2)");
    node.post("/v1/agents/a/stop", &json!({}));
    check("X > 0");
    node.run_agent(&file, "a", json!({}));
    node.wait_query("a", "last(1)");
    node.down();
}

#[test]
fn letters_and_the_log_say_where_and_keep_values_of_subjects_out() {
    let world = World::new();
    let node = world.up(&[]);
    let program = |facts: &str| {
        format!(
            ":- use_module(library(synod)).
:- agent(letters(errors)).
:- replicated({facts}).
on(event(_, _, check)) :- assertz(age(erika, 17)), age(Who, Age), adult(Who-Age).
on(event(_, _, wait)) :- sleep(60).
adult(_-18)."
        )
    };
    node.run_agent(&world.program("a.pl", &program("age/2")), "a", json!({ "max_time_ms": 400 }));
    let said = world.run(["broadcast", "--wait", "check"]).stdout;
    assert!(said.contains("dead letter") && !said.contains("adult"), "{said}");
    node.broadcast("wait");
    node.wait_agent("a", |agent| agent["letters"] == 2);
    world.program("a.pl", &program("age/2+subject(1)"));
    node.post("/v1/agents/a/reload", &Value::Null);
    node.broadcast("check");
    node.wait_agent("a", |agent| agent["letters"] == 3 && agent["failed"].as_u64() >= Some(3));
    let (letters, log) = (node.letters("a"), node.log("a"));
    assert_eq!(letters[0]["reason"], "the handler did not succeed: failed");
    let places = [
        "adult(erika-17) in on/1 (a.pl:4)",
        "sleep(60) in on/1 (a.pl:5)",
        "adult/1 in on/1 (a.pl:4)",
    ];
    for (letter, place) in letters.iter().zip(places) {
        assert_eq!(letter["place"], place);
        assert!(log.iter().any(|line| line.ends_with(place)), "{place}: {log:#?}");
    }
}

#[test]
fn a_violation_makes_a_letter_unless_its_sender_is_told_and_so_does_an_error_at_the_start() {
    let world = World::new();
    let text = ":- use_module(library(synod)).\n:- replicated(seen/1).
        :- invariant(negative, (seen(X), X < 0)).
        on(start) :- throw(no).
        on(event(_, _, n(X))) :- assertz(seen(X)).";
    let node = world.up_with("a", text);
    node.broadcast("n(-1)");
    let told = world.run(["broadcast", "--wait", "--json", "n(-2)"]);
    assert!(told.code == 1 && told.stdout.contains("refused"), "{told:?}");
    let letters = world.run_ok(["agent", "letters", "a"]);
    assert_eq!(node.letters("a").len(), 2, "{letters}");
    assert!(letters.contains("start") && letters.contains("n(-1)"), "{letters}");
    node.down();
}

#[test]
fn a_flood_of_errors_is_not_run_a_second_time() {
    let world = World::new();
    let text = ":- use_module(library(synod)).\n:- replicated(seen/1).
        on(event(_, _, n(X))) :- assertz(seen(X)), _ is X // 0.";
    let node = world.up_with("a", text);
    world.run_ok(["transact", "forall(between(1, 500, N), broadcast(n(N)))"]);
    let agent = node.wait_agent("a", |agent| agent["letters"] == 500);
    assert!(agent["fallbacks"]["an error"].as_u64().unwrap() < 100, "{agent}");
    let letters = node.letters("a");
    assert!(letters.iter().all(|it| it.to_string().contains("zero")), "{letters:?}");
    assert_eq!(world.run(["facts", "seen/1"]).stdout, "");
    node.down();
}

#[test]
fn a_violation_makes_a_letter_if_its_sender_waits_for_another_agent() {
    let world = World::new();
    let text = ":- use_module(library(synod)).\n:- replicated(seen/1).
        :- invariant(negative, (seen(X), X < 0)).
        on(event(_, _, n(X))) :- assertz(seen(X)).";
    let node = world.up_with("a", text);
    let other = ":- use_module(library(synod)).\non(event(_, _, n(_))).";
    node.run_agent(&world.program("b.pl", other), "b", json!({}));
    let told = world.run(["broadcast", "--wait", "--json", "--agent", "a", "n(-1)"]);
    assert!(told.code == 1 && told.stdout.contains("refused"), "{told:?}");
    world.run_ok(["broadcast", "--wait", "--agent", "b", "n(-2)"]);
    node.wait_agent("a", |agent| agent["letters"] == 1);
    assert!(world.run_ok(["agent", "letters", "a"]).contains("n(-2)"));
    node.down();
}

#[test]
fn an_event_that_waits_while_its_clause_is_dropped_becomes_a_letter() {
    let world = World::new();
    let text = |event: &str| {
        format!(
            ":- use_module(library(synod)).\n:- replicated(seen/1).
             on(event(_, _, {event})) :- assertz(seen(X))."
        )
    };
    let node = world.up_with("a", &text("n(X)"));
    world.run_ok(["agent", "stop", "a"]);
    node.broadcast("n(1)");
    node.broadcast("other");
    world.run_ok(["run", "--detach", &world.program("a.pl", &text("m(X)"))]);
    node.wait_agent("a", |agent| agent["letters"] == 1);
    node.broadcast("n(2)");
    node.broadcast("m(3)");
    node.wait_query("a", "seen(3)");
    mend(&world, &node, &text("n(X)"));
    assert_eq!(retry(&node, &json!({ "all": true })).len(), 1);
    assert_eq!(numbers(&node), [3, 1]);
    node.down();
}

#[test]
fn a_handler_cannot_store_an_id_again_after_a_restart() {
    let engines = ["scryer"].into_iter().chain(crate::support::has_swi("letters").then_some("swi"));
    for engine in engines {
        let world = World::new();
        let text = format!(
            ":- use_module(library(synod)).\n:- use_module(library(gensym)).
             :- agent(engine({engine})).\n:- replicated([item/2, hits/2]).
             on(event(_, _, hit(Page))) :- flag(Page, N, N+1), assertz(hits(Page, N)).
             on(event(_, _, add(Name))) :- gensym(t, T), atom_concat(a, T, Id), assertz(item(Id, Name))."
        );
        let node = world.up_with("a", &text);
        for event in ["hit(a)", "hit(b)", "add(a)"] {
            node.broadcast(event);
        }
        node.wait_query("a", "hits(b, 0), item(at1, a)");
        node.post("/v1/agents/a/restart", &Value::Null);
        node.broadcast("add(b)");
        node.wait_agent("a", |agent| agent["letters"] == 1);
        assert_eq!(node.query("a", "item(at1, Name)"), ["Name = a"], "{engine}");
        node.down();
    }
}
