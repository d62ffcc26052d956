//! Tests of the past: agents that begin with it, and changed programs that take over after they have handled it.

use crate::group::Group;
use crate::world::{Node, World, wait_for};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Keeps accounts, with a fee that some versions forget.
fn bank(fee: u64) -> String {
    format!(
        ":- use_module(library(synod)).
:- replicated([account/2, seen/1]).
on(event(_, _, deposit(Who, Amount))) :-
    (   retract(account(Who, Sum0)) -> true ; Sum0 = 0 ),
    Sum is Sum0 + Amount - {fee},
    assertz(account(Who, Sum)),
    ( Amount > 90 -> broadcast(rich(Who)), publish(news, rich(Who)) ; true ).
on(event(_, _, last(N))) :- assertz(seen(N))."
    )
}

/// Broadcasts deposits, and returns the sums that they lead to.
fn deposit(node: &Node, count: u64, fee: u64, sums: &mut BTreeMap<u64, i64>) {
    for n in 0..count {
        let (who, amount) = (n % 7, n * 37 % 100);
        node.broadcast(&format!("deposit({who}, {amount})"));
        *sums.entry(who).or_default() += amount as i64 - fee as i64;
    }
}

fn accounts(node: &Node, agent: &str) -> BTreeMap<u64, i64> {
    let answers = node.query(agent, "account(Who, Sum)");
    let pair = |answer: &String| {
        let (who, sum) = answer.split_once(", ").unwrap();
        let number = |text: &str| text.split(" = ").nth(1).unwrap().parse::<i64>().unwrap();
        (u64::try_from(number(who)).unwrap(), number(sum))
    };
    answers.iter().map(pair).collect()
}

fn last(node: &Node, n: u64) {
    node.broadcast(&format!("last({n})"));
}

fn sum_of(n: u64) -> BTreeMap<u64, i64> {
    let mut sums = BTreeMap::new();
    for n in 0..n {
        *sums.entry(n % 7).or_default() += (n * 37 % 100) as i64;
    }
    sums
}

#[test]
fn a_new_agent_may_begin_with_the_past() {
    let world = World::new();
    let node = world.up(&[]);
    let mut sums = BTreeMap::new();
    deposit(&node, 300, 0, &mut sums);
    let middle = node.broadcast("last(0)");
    deposit(&node, 100, 0, &mut sums);
    let path = world.program("bank.pl", &bank(0));
    let ran = world.run(["run", "--detach", "--yes", "--from", "beginning", &path]);
    assert_eq!(ran.code, 0, "{ran:?}");
    deposit(&node, 100, 0, &mut sums);
    last(&node, 1);
    node.wait_query("bank", "seen(1)");
    assert_eq!(accounts(&node, "bank"), sums, "the past and what came since, without a seam");
    let replayed = world.run_ok(["replay", "--agent", &path, "--all"]);
    assert!(replayed.contains("assertz(seen(0))"), "the past is replayed, too: {replayed}");
    // From an index on, under another name and with facts of its own.
    let late = bank(0).replace("account", "late").replace("seen", "late_seen");
    let path = world.program("late.pl", &late);
    let from = middle.to_string();
    assert_eq!(world.run(["run", "--detach", "--yes", "--from", &from, &path]).code, 0);
    node.wait_query("late", "late_seen(1)");
    assert_eq!(node.query("late", "late_seen(X)"), ["X = 0", "X = 1"]);
    // It goes on where it was after a restart.
    node.down();
    let node = world.up(&[]);
    last(&node, 2);
    node.wait_query("bank", "seen(2)");
    assert_eq!(accounts(&node, "bank"), sums);
    // Who has been here before has no beginning any more.
    world.run(["agent", "stop", "bank"]);
    let path = world.program("bank.pl", &bank(0));
    let again = world.run(["run", "--detach", "--from", "beginning", &path]);
    assert_eq!(again.code, 2);
    assert!(again.stderr.contains("synod rebuild"), "{again:?}");
    assert_eq!(node.agent("bank")["state"], "stopped");
    let future = world.run(["run", "--detach", "--from", "2200-01-01", "--agent", "x", &path]);
    assert!(future.code == 2 && future.stderr.contains("is in the future"), "{future:?}");
    let ahead = world.run(["run", "--detach", "--from", "99999999", "--agent", "x", &path]);
    assert!(ahead.code == 2 && ahead.stderr.contains("does not exist yet"), "{ahead:?}");
    node.down();
}

#[test]
fn a_rebuilt_agent_takes_over_in_one_step_and_back() {
    let world = World::new();
    let node = world.up(&[]);
    let old = world.program("bank.pl", &bank(1));
    node.run_kept(&old, "bank", json!({}));
    let (mut wrong, mut right) = (BTreeMap::new(), BTreeMap::new());
    let both = |node: &Node, count, wrong: &mut _, right: &mut BTreeMap<u64, i64>| {
        deposit(node, count, 1, wrong);
        for (who, sum) in sum_of(count) {
            *right.entry(who).or_default() += sum;
        }
    };
    both(&node, 400, &mut wrong, &mut right);
    last(&node, 1);
    node.wait_query("bank", "seen(1)");
    let rich = || {
        let log = world.run(["log", "show", "--functor", "rich/1"]);
        assert_eq!(log.code, 0, "{log:?}");
        log.stdout.lines().count()
    };
    let events = rich();
    let new = world.program("new_bank.pl", &bank(0));
    let rebuilt = world.run(["rebuild", "bank", &new]);
    assert_eq!(rebuilt.code, 0, "{rebuilt:?}");
    assert!(
        rebuilt.stdout.contains("account/2") && rebuilt.stdout.contains("-account("),
        "{rebuilt:?}"
    );
    assert_eq!(accounts(&node, "bank"), wrong, "nothing has changed for the others");
    both(&node, 50, &mut wrong, &mut right);
    last(&node, 2);
    node.wait_query("bank.rebuild", "seen(2)");
    node.wait_query("bank", "seen(2)");
    assert_eq!(accounts(&node, "bank.rebuild"), right);
    let info = node.get("/v1/agents/bank/rebuild");
    let differs = info["predicates"].as_array().unwrap();
    assert_eq!(differs[0]["predicate"], "account/2");
    assert_eq!(differs[0]["removed"], 7);
    assert_eq!(differs[1]["added"], 0, "{differs:?}");
    assert!(info["held_back"].as_u64() > Some(0), "{info}");
    // What it would have broadcast is not in the log a second time.
    let events_of_old = rich();
    assert!(events_of_old > events);
    assert!(
        node.log("bank.rebuild").iter().any(|line| line.contains("held back: broadcast(rich("))
    );
    let accepted = world.run(["rebuild", "accept", "bank", "--yes"]);
    assert_eq!(accepted.code, 0, "{accepted:?}");
    assert_eq!(accounts(&node, "bank"), right);
    both(&node, 50, &mut wrong, &mut right);
    last(&node, 3);
    node.wait_query("bank", "seen(3)");
    assert_eq!(accounts(&node, "bank"), right);
    assert!(rich() > events_of_old, "it speaks for the agent now");
    // It stays so after a restart, and the way back handles what has come since.
    node.down();
    let node = world.up(&[]);
    last(&node, 4);
    node.wait_query("bank", "seen(4)");
    assert_eq!(accounts(&node, "bank"), right);
    // A program that does not load costs nothing.
    let broken = world.program("broken.pl", "on(event(_, _, _) :- true.");
    let refused = world.run(["rebuild", "bank", &broken]);
    assert!(refused.code != 0 && refused.stderr.contains("broken.pl"), "{refused:?}");
    let back = world.run(["rebuild", "back", "bank"]);
    assert_eq!(back.code, 0, "{back:?}");
    last(&node, 5);
    node.wait_query("bank", "seen(5)");
    assert_eq!(accounts(&node, "bank"), wrong);
    assert_eq!(node.query("bank", "seen(X)").len(), 5, "each event once");
    // And there again.
    assert_eq!(world.run(["rebuild", "back", "bank"]).code, 0);
    assert_eq!(accounts(&node, "bank"), right);
    assert_eq!(world.run(["rebuild", "drop", "bank"]).code, 0);
    let gone = world.run(["rebuild", "back", "bank"]);
    assert!(gone.code == 1 && gone.stderr.contains("no previous program"), "{gone:?}");
    let facts = node.post("/v1/facts", &json!({"pattern": "'rebuild:bank:account'(_, _)"}));
    assert_eq!(facts["facts"].as_array().map(Vec::len), Some(0), "{facts}");
    node.down();
}

#[test]
fn the_way_back_has_the_program_and_all_facts_from_before() {
    let world = World::new();
    let text = bank(1).replace("account/2", "account/2+subject(1)");
    let node = world.up_with("bank", &text);
    node.broadcast("deposit(ann, 10)");
    node.broadcast("deposit(bob, 10)");
    node.wait_query("bank", "account(bob, 9)");
    // The file is changed in place, and a predicate is renamed.
    let path = world.program("bank.pl", &text.replace("account", "balance"));
    let rebuilt = world.run(["rebuild", "bank", &path]);
    assert!(rebuilt.stderr.contains("account/2, so the swap sets its 2 facts"), "{rebuilt:?}");
    assert!(rebuilt.stderr.contains("no longer contains the previous program"), "{rebuilt:?}");
    let back = world.run(["rebuild", "back", "bank"]);
    assert!(back.code == 1 && back.stderr.contains("no previous program"), "{back:?}");
    world.run_ok(["rebuild", "accept", "bank", "--yes"]);
    node.post("/v1/forget", &json!({"subject": "bob"}));
    let aside = node.post("/v1/facts", &json!({"pattern": "'rebuild:bank:account'(_, _)"}));
    assert_eq!(aside["facts"].as_array().map(Vec::len), Some(1), "{aside}");
    node.broadcast("deposit(ann, 10)");
    let back = world.run(["rebuild", "back", "bank"]);
    assert!(back.code == 2 && back.stderr.contains("keeps no copy: restore the file"), "{back:?}");
    world.program("bank.pl", &text);
    let back = world.run(["rebuild", "back", "bank"]);
    assert!(back.code == 2 && back.stderr.contains("has since been forgotten"), "{back:?}");
    world.run_ok(["rebuild", "accept", "bank", "--yes"]);
    assert_eq!(world.run_ok(["facts", "account/2"]), "account(ann,18).\n");
    node.down();
}

#[test]
fn another_agent_takes_transactions_right_after_an_exchange() {
    let world = World::new();
    let node = world.up_with("bank", &bank(0));
    let other =
        world.program("other.pl", ":- use_module(library(synod)).\n:- replicated(noted/1).");
    world.run_ok(["run", "--detach", &other]);
    world.run_ok(["rebuild", "bank", &world.program("new.pl", &bank(1))]);
    // Goals at the same time leave several engines that wait for the next one.
    let slow = ["query", "--agent", "other", "between(1, 300000, N), N < 0"];
    std::thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| assert_eq!(world.run(slow).code, 1));
        }
    });
    world.run_ok(["rebuild", "accept", "bank", "--yes"]);
    world.run_ok(["transact", "--agent", "other", "assertz(noted(1))"]);
    node.down();
}

#[test]
fn an_event_that_ends_the_engines_of_a_rebuild_counts_as_failed() {
    let world = World::new();
    let node = world.up_with("bank", &bank(0));
    node.broadcast("deposit(1, 10)");
    node.broadcast("deposit(2, 20)");
    node.wait_query("bank", "account(2, _)");
    let halting = bank(0).replace("Sum is", "( Who == 2 -> halt(3) ; true ), Sum is");
    let told = world.run_ok(["rebuild", "bank", &world.program("halting.pl", &halting)]);
    assert!(told.contains(", 1 handlers failed"), "{told}");
    let accepted = world.run(["rebuild", "accept", "bank", "--yes"]);
    assert!(accepted.stderr.contains("1 of the rebuild's handlers failed"), "{accepted:?}");
    node.down();
}

#[test]
fn an_exchange_tells_what_it_does_not_do_and_the_past_knows_of_it() {
    let world = World::new();
    let throwing = |when: &str| {
        let body = format!("( {when} -> throw(bug) ; true ), Sum is");
        bank(0).replace("Sum is", &body) + "\n:- agent(letters(errors)).\n"
    };
    let node = world.up_with("bank", &throwing("Amount > 90"));
    node.broadcast("deposit(1, 10)");
    let letter = node.broadcast("deposit(1, 99)");
    last(&node, 1);
    node.wait_query("bank", "seen(1)");
    let broken = world.program("broken.pl", &throwing("true"));
    let swap = world.run(["rebuild", "bank", &broken, "--swap"]);
    assert!(swap.code == 2 && swap.stderr.contains("no facts of account/2"), "{swap:?}");
    assert!(world.run_ok(["rebuild", "diff", "bank"]).contains(", 2 handlers failed"));
    world.run_ok(["rebuild", "drop", "bank"]);
    let deaf = world.program("deaf.pl", &bank(0).replace("deposit(", "depsit("));
    let swap = world.run(["rebuild", "bank", &deaf, "--swap"]);
    assert!(swap.code == 2 && swap.stderr.contains("no facts of account/2"), "{swap:?}");
    world.run_ok(["rebuild", "drop", "bank"]);
    // The rebuild that was dropped had this predicate as its own.
    let reader = ":- use_module(library(synod)).\n:- replicated(seen/1).";
    node.run_agent(&world.program("reader.pl", reader), "reader", json!({}));
    let new = world.program("new_bank.pl", &bank(0));
    let swap = world.run(["rebuild", "bank", &new, "--swap"]);
    assert!(swap.code == 2 && swap.stderr.contains("writes to seen/1"), "{swap:?}");
    let swap = world.run(["rebuild", "accept", "bank", "--yes"]);
    assert!(swap.code == 0 && !swap.stdout.contains("with its facts"), "{swap:?}");
    let letter = format!("deposit(1,99) at {letter}.0");
    for told in ["seen/1 is not rebuilt", "count): reader", "messages are never sent", &letter] {
        assert!(swap.stderr.contains(told), "{told} in {swap:?}");
    }
    assert_eq!(node.query("bank", "seen(X)"), ["X = 1"]);
    let from = node.broadcast("deposit(1, 1)").to_string();
    node.wait_query("bank", "account(1, 110)");
    let changes = world.run_ok(["log", "show", "--fact", "account(1, _)"]);
    for change in ["exchange -account(1,10) +account(1,109)", "-account(1,109) +account(1,110)"] {
        assert!(changes.contains(change), "{change} in {changes}");
    }
    let replayed = world.run_ok(["replay", "--agent", &new, "--name", "bank", "--from", &from]);
    assert!(replayed.contains(" triggers replayed; 0 of "), "{replayed}");
    node.down();
}

#[test]
fn an_exchange_does_not_undo_transactions_unasked() {
    let world = World::new();
    let node = world.up_with("bank", &bank(0));
    node.broadcast("deposit(1, 10)");
    node.wait_query("bank", "account(1, 10)");
    world.run_ok(["transact", "retract(account(1, 10)), assertz(account(1, 7))"]);
    let fee = world.program("fee.pl", &bank(1));
    let is_refused = || {
        let swap = world.run(["rebuild", "bank", &fee, "--swap"]);
        assert!(swap.code == 2 && swap.stderr.contains("account/2 did not fit"), "{swap:?}");
        assert_eq!(accounts(&node, "bank"), [(1, 7)].into());
    };
    is_refused();
    for verb in [&["diff"][..], &["accept", "--yes"]] {
        let told = world.run([&["rebuild"], verb, &["bank"]].concat());
        assert!(told.code == 0 && told.stderr.contains("account/2 did not fit"), "{told:?}");
    }
    // The way back undoes nothing, and returns what was written.
    let back = world.run(["rebuild", "back", "bank"]);
    assert!(back.code == 0 && !back.stderr.contains("transaction"), "{back:?}");
    is_refused();
    world.run_ok(["rebuild", "accept", "bank", "--yes"]);
    assert_eq!(accounts(&node, "bank"), [(1, 9)].into());
    world.run_ok(["rebuild", "bank", &world.program("same.pl", &bank(0)), "--swap"]);
    assert_eq!(accounts(&node, "bank"), [(1, 7)].into(), "the transaction fits again");
    node.down();
}

#[test]
fn the_commands_of_a_predicate_include_its_exchange() {
    let world = World::new();
    let node = world.up_with("bank", &bank(0));
    world.run_ok(["rebuild", "bank", &world.program("fee.pl", &bank(1)), "--swap"]);
    for (functor, is_named) in [("account/2", true), ("seen/1", true), ("count/2", false)] {
        let shown = world.run(["log", "show", "--functor", functor]);
        assert_eq!(shown.stdout.contains(" exchange "), is_named, "{functor}: {shown:?}");
    }
    node.down();
}

#[test]
fn an_exchange_names_the_letters_that_come_back() {
    let world = World::new();
    let text = bank(0)
        + "\non(event(_, _, close(Who))) :- retract(account(Who, _)), broadcast(closed(Who)).
:- agent(letters(errors)).\n";
    let node = world.up_with("bank", &text);
    node.broadcast("deposit(1, 10)");
    let early = node.broadcast("close(1)");
    node.wait_query("bank", "\\+ account(1, _)");
    let strict = world.program("strict.pl", &text.replace("account(Who, _)", "account(Who, 0)"));
    let swap = world.run(["rebuild", "bank", &strict, "--swap"]);
    assert!(swap.code == 2 && swap.stderr.contains("letters that the agent does not"), "{swap:?}");
    let swap = world.run(["rebuild", "accept", "bank", "--yes"]);
    let named = format!("a retry sends their terms again: close(1) at {early}.0");
    assert!(swap.code == 0 && swap.stderr.contains(&named), "{swap:?}");
    node.broadcast("deposit(2, 10)");
    node.wait_query("bank", "account(2, 10)");
    assert_eq!(node.agent("bank")["letters"], 1, "an exchange is no mend, which would retry it");
    node.down();
}

#[test]
fn the_way_back_names_only_the_letters_whose_terms_were_never_sent() {
    let world = World::new();
    let program = |check: &str| {
        format!(
            ":- use_module(library(synod)).\n:- agent(letters(errors)).\n:- replicated(seen/1).
on(event(_, _, order(N))) :- {check}, assertz(seen(N)), broadcast(invoice(N)).\n"
        )
    };
    let node = world.up_with("shop", &program("true"));
    node.broadcast("order(1)");
    node.broadcast("order(10)");
    node.wait_query("shop", "seen(10)");
    world.run_ok(["rebuild", "shop", &world.program("strict.pl", &program("N > 9"))]);
    world.run_ok(["rebuild", "accept", "shop", "--yes"]);
    let late = node.broadcast("order(2)");
    node.wait_agent("shop", |agent| agent["letters"] == 2);
    let back = world.run(["rebuild", "back", "shop"]);
    let named = format!("the dead letters order(2) at {late}.0");
    assert!(back.code == 2 && back.stderr.contains(&format!("{named}. ")), "{back:?}");
    let back = world.run(["rebuild", "accept", "shop", "--yes"]);
    let named = format!("(send them yourself if you need them): {named}\n");
    assert!(back.code == 0 && back.stderr.contains(&named), "{back:?}");
    node.down();
}

#[test]
fn a_rebuild_keeps_its_facts_when_its_agent_goes_to_another_node() {
    let group = Group::of_three_with("bank", &bank(1));
    let first = &group.places[group.holder("bank")];
    first.world.run_ok(["broadcast", "deposit(1, 10)"]);
    first.world.run_ok(["rebuild", "bank", &first.world.program("new_bank.pl", &bank(0))]);
    first.world.run_ok(["agent", "stop", "bank"]);
    let second = &group.places[group.holder("bank")];
    let new = second.world.program("new_bank.pl", &bank(0));
    for words in [["bank", &new], ["accept", "bank"], ["drop", "bank"]] {
        let refused = second.world.run(["rebuild"].into_iter().chain(words));
        assert!(refused.code == 2 && refused.stderr.contains("rebuilt on node"), "{refused:?}");
    }
    first.node().wait_query("bank.rebuild", "account(1, 10)");
    first.world.run_ok(["rebuild", "drop", "bank"]);
    second.world.run_ok(["rebuild", "bank", &new, "--swap"]);
    assert_eq!(accounts(second.node(), "bank"), [(1, 10)].into());
    // An exchange does not keep the next rebuild from another node, which ends the way back.
    first.world.run_ok(["rebuild", "drop", "bank"]);
    let back = second.world.run(["rebuild", "back", "bank"]);
    assert!(back.code == 2 && back.stderr.contains("another node has started"), "{back:?}");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_rebuild_does_not_go_on_with_the_facts_of_another_node() {
    let mut group = Group::of_three_with("bank", &bank(1));
    let first = group.holder("bank");
    let world = &group.places[first].world;
    world.run_ok(["broadcast", "deposit(1, 10)"]);
    world.run_ok(["rebuild", "bank", &world.program("new_bank.pl", &bank(5))]);
    group.places[first].down();
    let second = group.holder("bank");
    let world = &group.places[second].world;
    wait_for("the release of the rebuild", || world.run(["rebuild", "drop", "bank"]).code == 0);
    group.places[first].start().wait_agent("bank.rebuild", |agent| {
        agent["why"].as_str().is_some_and(|why| why.contains("another node has started"))
    });
    group.wait_whole();
    let place = &group.places[second];
    let new = place.world.program("new_bank.pl", &bank(0));
    place.world.run_ok(["rebuild", "bank", &new, "--swap"]);
    group.wait_agree();
    group.places[first].world.run_ok(["rebuild", "drop", "bank"]);
    place.world.run_ok(["broadcast", "deposit(1, 10)"]);
    place.world.run_ok(["rebuild", "back", "bank"]);
    last(place.node(), 1);
    place.node().wait_query("bank", "seen(1)");
    assert_eq!(accounts(place.node(), "bank"), [(1, 18)].into());
}

#[test]
fn a_rebuild_swaps_while_events_come() {
    let world = World::new();
    let node = world.up(&[]);
    let old = world.program("bank.pl", &bank(1));
    node.run_kept(&old, "bank", json!({}));
    deposit(&node, 300, 1, &mut BTreeMap::new());
    let new = world.program("new_bank.pl", &bank(0));
    let (mut all, mut swapped) = (300, false);
    std::thread::scope(|scope| {
        let swap = scope.spawn(|| world.run(["rebuild", "bank", &new, "--swap"]));
        wait_for("the swap", || {
            deposit(&node, 10, 0, &mut BTreeMap::new());
            all += 10;
            swapped = swap.is_finished();
            swapped
        });
        let swap = swap.join().unwrap();
        assert_eq!(swap.code, 0, "{swap:?}");
    });
    last(&node, 1);
    node.wait_query("bank", "seen(1)");
    let mut right = sum_of(300);
    for _ in 0..(all - 300) / 10 {
        for (who, sum) in sum_of(10) {
            *right.entry(who).or_default() += sum;
        }
    }
    assert_eq!(accounts(&node, "bank"), right, "{all} events, each once");
    assert_eq!(node.agent("bank")["program"], Value::from(new));
    node.down();
}

#[test]
fn a_node_that_ends_in_the_exchange_finishes_it_when_it_starts() {
    let world = World::new();
    let node = world.up(&[]);
    node.run_kept(&world.program("bank.pl", &bank(1)), "bank", json!({}));
    node.broadcast("deposit(1, 10)");
    let new = world.program("new_bank.pl", &bank(0));
    world.run_ok(["rebuild", "bank", &new]);
    // The space exchanges the facts, and the node cannot note that the programs are exchanged.
    let obstacle = world.data.join("agents/bank.rebuild/previous.json");
    std::fs::create_dir(&obstacle).unwrap();
    let accepted = world.run(["rebuild", "accept", "bank", "--yes"]);
    assert!(accepted.code == 0 && accepted.stderr.contains("previous.json"), "{accepted:?}");
    assert_eq!(world.run_ok(["facts", "account/2"]), "account(1,10).\n");
    node.kill();
    std::fs::remove_dir(&obstacle).unwrap();
    let node = world.up(&[]);
    node.broadcast("deposit(1, 10)");
    last(&node, 1);
    node.wait_agent("bank", |agent| agent["state"] == "running");
    node.wait_query("bank", "seen(1)");
    assert_eq!(accounts(&node, "bank"), [(1, 20)].into());
    assert_eq!(node.agent("bank")["program"], Value::from(new));
    assert!(node.agent_if_any("bank.rebuild").is_null());
    world.run_ok(["rebuild", "back", "bank"]);
    assert_eq!(accounts(&node, "bank"), [(1, 18)].into());
    node.down();
}

#[test]
fn a_standby_with_the_program_from_before_does_not_take_over() {
    let mut group = Group::of_three_with("bank", &bank(1));
    let holder = group.holder("bank");
    let other = (holder + 1) % 3;
    let world = &group.places[holder].world;
    world.run_ok(["broadcast", "deposit(1, 10)"]);
    world.run_ok(["rebuild", "bank", &world.program("new_bank.pl", &bank(0)), "--swap"]);
    group.places[holder].down();
    let place = &group.places[other];
    let waiting = place.node().wait_agent("bank", |agent| agent["state"] == "waiting");
    assert!(waiting["why"].as_str().unwrap().contains("were rebuilt"), "{waiting}");
    wait_for("a quorum", || place.world.run(["facts", "account/2"]).code == 0);
    place.world.run_ok(["broadcast", "deposit(1, 10)"]);
    place.world.run_ok(["agent", "stop", "bank"]);
    assert_eq!(place.run("bank", &bank(0)).0, 200);
    last(place.node(), 1);
    place.node().wait_query("bank", "seen(1)");
    assert_eq!(accounts(place.node(), "bank"), [(1, 20)].into());
}

#[test]
fn the_past_is_not_handled_into_the_facts_of_another_agent() {
    let world = World::new();
    let node = world.up_with("bank", &bank(0));
    node.broadcast("deposit(1, 10)");
    node.wait_query("bank", "account(1, 10)");
    let run = |file: &str| world.run(["run", "--detach", "--yes", "--from", "beginning", file]);
    let second = world.program("second.pl", &bank(0));
    let refused = run(&second);
    assert!(refused.code == 2 && refused.stderr.contains("count twice"), "{refused:?}");
    let reader = ":- use_module(library(synod)).\n:- replicated(account/2).";
    assert_eq!(run(&world.program("reader.pl", reader)).code, 0);
    assert_eq!(node.query("bank", "account(1, X)"), ["X = 10"]);
    // A retired agent leaves the predicate to rebuilds.
    world.run_ok(["agent", "stop", "reader"]);
    world.run_ok(["run", "--detach", "--agent", "reader", &world.program("empty.pl", "")]);
    world.run_ok(["agent", "stop", "reader"]);
    assert_eq!(world.run(["rebuild", "bank", &second, "--swap"]).code, 0);
    node.down();
}

#[test]
fn the_same_program_gets_the_same_facts() {
    let program = ":- use_module(library(synod)).\n:- replicated(got/1).\non(event(_, _, add(X))) :- assertz(got(X)).
on(start) :- ( got(start) -> true ; assertz(got(start)) ).
on(event(_, _, arm)) :- after(0.001, rung).\non(timer(rung)) :- assertz(got(timer)).";
    let world = World::new();
    let node = world.up(&[]);
    node.broadcast("add(before)");
    let file = world.program("t.pl", program);
    world.run_ok(["run", "--detach", &file]);
    node.broadcast("add(since)");
    let facts = || node.query("t", "got(X), X \\== start");
    assert_eq!(facts(), ["X = since"]);
    for (from, expected) in [(None, 1), (None, 1), (Some("--from=beginning"), 2), (None, 2)] {
        world.run_ok(["rebuild", "t", &file, "--swap"].into_iter().chain(from));
        assert_eq!(facts().len(), expected, "{from:?}");
    }
    node.broadcast("arm");
    node.wait_query("t", "got(timer)");
    world.run_ok(["rebuild", "t", &file, "--swap"]);
    assert_eq!(facts(), ["X = before", "X = since", "X = timer"]);
    node.down();
}

#[test]
fn a_program_is_not_swapped_in_over_its_errors() {
    let world = World::new();
    let node = world.up_with("bank", &bank(0));
    node.broadcast("deposit(1, 10)");
    let index = node.broadcast("deposit(1, 5)");
    node.wait_query("bank", "account(1, 15)");
    let swap = |goal: &str| {
        let text = bank(0).replace("Sum is", &format!("( Amount == 5 -> {goal} ; true ), Sum is"));
        world.run(["rebuild", "bank", &world.program("new.pl", &text), "--swap"])
    };
    let erred = swap("atom_length(_, _)");
    assert!(erred.code == 2 && erred.stderr.contains(&format!("index {index}. ")), "{erred:?}");
    assert_eq!(node.query("bank", "account(1, X)"), ["X = 15"]);
    world.run_ok(["rebuild", "drop", "bank"]);
    let with_letters =
        bank(0).replace("Sum is", "( Amount == 5 -> atom_length(_, _) ; true ), Sum is");
    let with_letters =
        world.program("new.pl", &format!("{with_letters}\n:- agent(letters(errors)).\n"));
    let erred = world.run(["rebuild", "bank", &with_letters, "--swap"]);
    assert!(erred.code == 2 && erred.stderr.contains(&format!("index {index}. ")), "{erred:?}");
    world.run_ok(["rebuild", "drop", "bank"]);
    assert_eq!(swap("throw(too_small)").code, 2);
    node.down();
}

#[test]
fn a_diff_while_events_arrive_shows_no_state_that_never_was() {
    let world = World::new();
    let node = world.up_with("bank", &bank(0));
    node.broadcast("deposit(1, 1)");
    world.run_ok(["rebuild", "bank", &world.program("same.pl", &bank(0))]);
    node.wait_query("bank.rebuild", "account(1, 1)");
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| (0..300).for_each(|_| _ = node.broadcast("deposit(1, 1)")));
        while !writer.is_finished() {
            let info = node.get("/v1/agents/bank/rebuild");
            let of = &info["predicates"][0];
            assert_eq!((&of["old"], &of["new"]), (&json!(1), &json!(1)), "{info}");
            assert!(of["added"] == 0 || info.to_string().contains("not handled exactly"), "{info}");
        }
    });
    node.down();
}
