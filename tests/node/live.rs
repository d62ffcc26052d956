//! Tests of answers that are kept up to date.

use crate::world::{Node, Process, World, json_lines, wait_for};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const PROGRAM: &str = "
:- use_module(library(synod)).
:- replicated(account/2).
:- replicated(other/1).
on(event(_, _, set(Name, Balance))) :- retractall(account(Name, _)), assertz(account(Name, Balance)).
on(event(_, _, close(Name))) :- retractall(account(Name, _)).
on(event(_, _, note(X))) :- assertz(other(X)).
in_debt(Name) :- account(Name, Balance), Balance < 0.
odd(Name, B) :- account(Name, B), findall(x, account(_, B), [_]).
writes :- account(_, _), assertz(other(1)).
";

fn live(world: &World, goal: &str) -> Process {
    Process::start(world.command(["query", "--live", goal]), true)
}

fn node(world: &World) -> Node {
    let node = world.up_with("bank", PROGRAM);
    node.broadcast("set(ada, 5)");
    node.wait_query("bank", "account(ada, 5)");
    node
}

#[test]
fn answers_come_and_go_with_the_facts() {
    let world = World::new();
    let node = node(&world);
    let mut all = live(&world, "account(Name, B)");
    // The second is solved by the machine.
    let (mut debts, mut odd) = (live(&world, "in_debt(Name)"), live(&world, "odd(Name, B)"));
    assert_eq!(all.line(), "Name = ada, B = 5.");
    assert_eq!(odd.line(), "Name = ada, B = 5.");
    node.broadcast("set(bob, -1)");
    assert_eq!(all.line(), "+ Name = bob, B = -1.");
    // It had no answers, or this one already, according to who came first.
    assert!(debts.line().ends_with("Name = bob."));
    assert_eq!(odd.line(), "+ Name = bob, B = -1.");
    node.broadcast("set(bob, 5)");
    assert_eq!(all.line(), "- Name = bob, B = -1.");
    assert_eq!(all.line(), "+ Name = bob, B = 5.");
    assert_eq!(debts.line(), "- Name = bob.");
    node.broadcast("close(ada)");
    assert_eq!(all.line(), "- Name = ada, B = 5.");
}

#[test]
fn the_first_answers_have_what_was_written_before_also_if_others_follow_the_goal() {
    let world = World::new();
    let slow = format!("{PROGRAM}slow(B) :- account(ada, B), sleep(1).\n");
    let node = world.up_with("bank", &format!(":- use_module(library(time)).{slow}"));
    node.broadcast("set(ada, 5)");
    node.wait_query("bank", "account(ada, 5)");
    let mut first = live(&world, "slow(B)");
    assert_eq!(first.line(), "B = 5.");
    world.run_ok(["transact", "retract(account(ada, _)), assertz(account(ada, 6))"]);
    assert_eq!(live(&world, "slow(B)").line(), "B = 6.");
    // Nobody waits for a change that will not come.
    world.run_ok(["transact", "assertz(other(1))"]);
    assert_eq!(live(&world, "slow(B)").line(), "B = 6.");
}

#[test]
fn answers_go_on_when_the_node_is_back() {
    let world = World::new();
    let node = world.up(&[]);
    node.run_kept(&world.program("bank.pl", PROGRAM), "bank", json!({}));
    for event in ["set(ada, 5)", "set(bob, 7)"] {
        node.broadcast(event);
    }
    node.wait_query("bank", "account(bob, 7)");
    let mut all = live(&world, "account(Name, _)");
    assert_eq!([all.line(), all.line()], ["Name = ada.", "Name = bob."]);
    node.down();
    assert!(all.line().ends_with("retrying until it is back"));
    let node = world.up(&[]);
    node.broadcast("close(bob)");
    assert_eq!(all.line(), "- Name = bob.");
    node.broadcast("set(eve, 1)");
    assert_eq!(all.line(), "+ Name = eve.");
    node.down();
}

#[test]
fn many_goals_that_one_event_concerns_are_all_kept_up_to_date() {
    let world = World::new();
    let node = world.up_with("bank", PROGRAM);
    let goals = 100;
    for n in 0..goals {
        node.broadcast(&format!("set({n}, {n})"));
    }
    node.wait_query("bank", &format!("account({}, _)", goals - 1));
    let event = |line: String| serde_json::from_str::<Value>(&line).unwrap();
    let mut followed: Vec<(u64, Process)> = (0..goals)
        .step_by(5)
        .map(|n| {
            // Every second one needs the machine.
            let goal = match n % 2 {
                0 => format!("account({n}, B)"),
                _ => format!("odd({n}, B)"),
            };
            (n, Process::start(world.command(["query", "--live", &goal, "--json"]), true))
        })
        .collect();
    for (n, process) in &mut followed {
        assert_eq!(event(process.line())["added"][0]["bindings"]["B"], *n);
    }
    for round in 1..4 {
        // Each has a balance of its own, which odd/2 asks for.
        std::thread::scope(|scope| {
            for n in 0..goals {
                let node = &node;
                scope.spawn(move || node.broadcast(&format!("set({n}, {})", round * 1000 + n)));
            }
        });
        for (n, process) in &mut followed {
            let mut last = Value::Null;
            while last != round * 1000 + *n {
                let change = event(process.line());
                let added = change["added"].as_array().unwrap().last().cloned();
                last = added.map_or(Value::Null, |answer| answer["bindings"]["B"].clone());
            }
        }
    }
    node.down();
}

#[test]
fn a_write_that_concerns_no_answer_costs_none() {
    let world = World::new();
    let node = node(&world);
    let mut one = live(&world, "account(ada, B)");
    assert_eq!(one.line(), "B = 5.");
    let solved = || {
        let metrics = world.metrics();
        let line = metrics.lines().find(|line| line.starts_with("synod_agent_live_solved_total"));
        line.unwrap().rsplit_once(' ').unwrap().1.parse::<u64>().unwrap()
    };
    let before = solved();
    for n in 0..50 {
        node.broadcast(&format!("note({n})"));
        node.broadcast(&format!("set(bob, {n})"));
    }
    node.broadcast("set(ada, 6)");
    assert_eq!([one.line(), one.line()], ["- B = 5.", "+ B = 6."]);
    assert_eq!(solved(), before + 1);
}

#[test]
fn what_cannot_be_kept_up_to_date_is_refused_and_what_fails_later_is_told() {
    let world = World::new();
    let node = node(&world);
    let refused = |goal: &str| {
        let ran = world.run(["query", "--live", goal]);
        assert_eq!(ran.code, 2, "{ran:?}");
        ran.stderr
    };
    assert!(refused("writes").contains("permission_error(modify,read_only,goal)"));
    assert!(refused("bank::writes").contains("permission_error(modify,read_only,goal)"));
    assert!(refused("account(X, _), publish(news, X)").contains("may only read"));
    assert!(refused("account(X").contains("syntax error"));
    assert!(refused("numlist(1, 20000, L), member(X, L)").contains("at most 10000 answers"));
    assert!(refused("nowhere(X)").contains("nowhere/1"));

    let mut quotient = live(&world, "account(ada, B), X is 10 // B");
    assert_eq!(quotient.line(), "B = 5, X = 2.");
    node.broadcast("set(ada, 0)");
    assert!(quotient.line().contains("zero_divisor"));
    node.broadcast("set(ada, 2)");
    assert_eq!([quotient.line(), quotient.line()], ["- B = 5, X = 2.", "+ B = 2, X = 5."]);
}

#[test]
fn answers_follow_the_agents_that_a_goal_calls() {
    let world = World::new();
    let node = node(&world);
    let shop = ":- use_module(library(synod)).\nbalance(B) :- bank::account(ada, B).\n";
    world.run_ok(["run", "--detach", &world.program("shop.pl", shop)]);
    // The second is solved without the machine.
    let goals = ["bank::account(ada, B)", "balance(B)"];
    let start =
        |goal| Process::start(world.command(["query", "--live", "--agent", "shop", goal]), true);
    check_all_follow(&node, goals.map(start).into());
}

#[test]
fn what_is_read_in_or_before_a_transaction_is_followed() {
    let world = World::new();
    let node = node(&world);
    let goals = [
        "transaction(account(ada, B))",
        "transaction(account(ada, B), [fresh])",
        "account(ada, B), transaction(true)",
        "account(ada, B), linearizable(\\+ other(_))",
        "account(ada, B), as_of(1, true)",
    ];
    check_all_follow(&node, goals.map(|goal| live(&world, goal)).into());
}

#[test]
fn endless_goals_hold_up_no_other() {
    let world = World::new();
    let node = world.up(&[]);
    let program = format!(":- use_module(library(time)).{PROGRAM}endless(_) :- sleep(600).");
    node.run_agent(&world.program("bank.pl", &program), "bank", json!({"max_time_ms": 600_000}));
    node.broadcast("set(ada, 5)");
    node.wait_query("bank", "account(ada, 5)");
    let count = std::thread::available_parallelism().unwrap().get().min(15) + 1;
    let _endless: Vec<_> = (0..count).map(|n| live(&world, &format!("endless({n})"))).collect();
    node.wait_agent("bank", |agent| agent["live_solved"].as_u64() >= Some(count as u64));
    check_all_follow(&node, vec![live(&world, "transaction(account(ada, B))")]);
}

#[test]
fn a_long_search_without_an_answer_holds_up_no_other_goal() {
    let world = World::new();
    let node = world.up(&[]);
    let program = format!("{PROGRAM}search :- between(1, 1000000000000, N), N < 0.");
    node.run_agent(&world.program("bank.pl", &program), "bank", json!({"max_time_ms": 600_000}));
    node.broadcast("set(ada, 5)");
    node.wait_query("bank", "account(ada, 5)");
    let _search = live(&world, "search");
    node.wait_agent("bank", |agent| agent["live_solved"].as_u64() >= Some(1));
    check_all_follow(&node, vec![live(&world, "account(ada, B)")]);
}

/// Checks that live goals tell of Ada's balance and its change.
fn check_all_follow(node: &Node, mut balances: Vec<Process>) {
    balances.iter_mut().for_each(|balance| assert_eq!(balance.line(), "B = 5."));
    node.broadcast("set(ada, 6)");
    for balance in &mut balances {
        assert_eq!([balance.line(), balance.line()], ["- B = 5.", "+ B = 6."]);
    }
}

#[test]
fn a_changed_program_gives_other_answers() {
    let world = World::new();
    let node = node(&world);
    node.broadcast("set(bob, -1)");
    node.wait_query("bank", "in_debt(bob)");
    let mut debts = live(&world, "in_debt(Name)");
    assert_eq!(debts.line(), "Name = bob.");
    world.program("bank.pl", &PROGRAM.replace("Balance < 0", "Balance < 9"));
    world.run_ok(["agent", "reload", "bank"]);
    assert_eq!(debts.line(), "+ Name = ada.");
}

#[test]
fn a_program_is_told_of_the_answers_of_a_goal() {
    let world = World::new();
    let watcher = "
:- use_module(library(synod)).
:- replicated(account/2).
on(start) :- watch(live(in_debt(_, _))).
on(live(in_debt(_, _), Change)) :- write(Change), nl.
on(event(_, _, enough)) :- unwatch(live(in_debt(_, _))), write(enough), nl.
in_debt(Name, B) :- account(Name, B), B < 0.
";
    let node = node(&world);
    node.broadcast("set(bob, -1)");
    node.wait_query("bank", "in_debt(bob)");
    node.run_agent(&world.program("watcher.pl", watcher), "watcher", json!({}));
    let told = |count: usize| {
        wait_for("changes", || node.log("watcher").len() >= count);
        node.log("watcher").split_off(count - 1)
    };
    assert_eq!(told(1), ["output added(in_debt(bob,-1))"]);
    node.broadcast("set(bob, 3)");
    assert_eq!(told(2), ["output removed(in_debt(bob,-1))"]);
    node.broadcast("enough");
    assert_eq!(told(3), ["output enough"]);
    node.broadcast("set(ada, -1)");
    node.broadcast("enough");
    assert_eq!(told(4), ["output enough"]);
}

#[test]
fn a_client_that_reads_slowly_misses_nothing() {
    let world = World::new();
    let node = node(&world);
    let goal = ["query", "--live", "account(N, B)", "--json"];
    let mut slow = Process::with_streams(world.command(goal));
    assert!(slow.line().contains("ada"));
    for n in 0..200 {
        node.broadcast(&format!("set(u{}, {n})", n % 7));
    }
    let mut known = BTreeMap::from([("ada".to_owned(), 5)]);
    wait_for("the last balance", || {
        let change = json_lines(&slow.line()).remove(0);
        let pair = |answer: &Value| {
            let bindings = &answer["bindings"];
            let name = bindings["N"].as_str().unwrap().to_owned();
            (name, bindings["B"].as_i64().unwrap())
        };
        for gone in change["removed"].as_array().unwrap() {
            let (name, balance) = pair(gone);
            assert_eq!(known.remove(&name), Some(balance));
        }
        for come in change["added"].as_array().unwrap() {
            let (name, balance) = pair(come);
            assert_eq!(known.insert(name, balance), None);
        }
        known.get("u3") == Some(&199) && known.len() == 8
    });
}

#[test]
fn a_node_that_may_be_behind_begins_no_live_answers() {
    let program = ":- use_module(library(synod)).\n:- replicated(n/1).";
    let mut group = crate::group::Group::of_three_with("count", program);
    group.places[2].down();
    wait_for("a write", || group.places[0].world.run(["transact", "assertz(n(1))"]).code == 0);
    group.places[0].kill();
    group.places[1].kill();
    let node = group.places[2].start();
    let request = json!({"goal": "n(X)", "agent": "count"});
    wait_for("the refusal", || {
        let (status, answer) = node.ask("POST", "/v1/live", &request).unwrap();
        assert!(status >= 400, "{answer}");
        answer["code"] == "no_quorum"
    });
}
