//! Tests of swaps in a running service: its agent is deployed, partitioned or in the foreground, and has work pending.

use crate::group::Group;
use crate::support::has_swi;
use crate::world::{Node, RunOutput, SetOnDrop, World, json_lines, wait_for};
use std::sync::atomic::{AtomicBool, Ordering};

/// Accepts the orders that pass a test, sets their deadlines, and `then` does more.
fn shop(test: &str, then: &str) -> String {
    format!(
        ":- use_module(library(synod)).\n:- replicated([open_order/1, late/1]).
:- agent(partitions(2)).
partition_key(order(I), I).
on(event(_, _, order(I))) :-
    ( {test} -> assertz(open_order(I)), schedule_event(after(3600), overdue(I)), {then} ; true ).
on(event(_, _, soon(I))) :- schedule_event(after(0), overdue(I)).
on(event(_, schedule, overdue(I))) :- assertz(late(I)).
on(activity(charge(_), _)).\n"
    )
}

/// Returns the due time of each pending entry, by its term.
fn pending(world: &World) -> std::collections::BTreeMap<String, String> {
    let all = json_lines(&world.run(["pending", "--json"]).stdout);
    all.iter().map(|it| (it["term"].as_str().unwrap().to_owned(), it["due"].to_string())).collect()
}

#[track_caller]
fn assert_deadlines(world: &World, orders: &[u64]) {
    let wanted: Vec<String> = orders.iter().map(|n| format!("overdue({n})")).collect();
    assert_eq!(pending(world).into_keys().collect::<Vec<_>>(), wanted);
}

#[track_caller]
fn assert_refused(ran: &RunOutput, why: &str) {
    assert!(ran.code != 0 && ran.stderr.contains(why), "{why} in {ran:?}");
}

fn wait_for_partitions(node: &Node, agent: &str, count: usize) {
    node.wait_agent(agent, |it| {
        let all = it["partitions"].as_array().into_iter().flatten();
        all.filter(|it| !it["holder"].is_null()).count() == count
    });
}

fn pending_work_follows_the_facts(engine: &str) {
    let world = World::new();
    let node = world.up(&[]);
    let order = |n: u64| world.run_ok(["broadcast", "--wait", &format!("order({n})")]);
    world.run_ok([
        "deploy",
        &world.program("shop.pl", &shop("I =< 2", "true")),
        "--engine",
        engine,
    ]);
    (1..=4).for_each(|n| _ = order(n));
    node.broadcast("soon(9)");
    node.wait_query("shop", "late(9)");
    // No event has caused these two, so they stay as they are.
    world.run_ok(["transact", "schedule_event(after(3600), overdue(7))"]);
    world.run_ok(["pending", "--cancel", "overdue(2)"]);
    let before = pending(&world);

    let shown =
        world.run_ok(["rebuild", "shop", &world.program("new.pl", &shop("I >= 2", "true"))]);
    assert!(shown.contains("+overdue(3) at ") && shown.contains("-overdue(1) at "), "{shown}");
    assert_eq!(pending(&world), before);
    assert!(world.run_ok(["rebuild", "accept", "shop", "--yes"]).contains("runs version 2"));
    assert_deadlines(&world, &[3, 4, 7]);
    assert_eq!(node.agent("shop")["engine"], engine);
    order(5);
    assert_refused(&world.run(["deploy", "rollback", "shop"]), "synod rebuild back shop");
    world.run_ok(["rebuild", "back", "shop"]);
    assert_eq!(pending(&world), before, "each deadline is back, with its time");
    assert_eq!(node.query("shop", "late(I)"), ["I = 9"]);
    assert_eq!(world.run_ok(["deploy", "history", "shop"]).matches("rebuild@").count(), 2);

    let charging = shop("I =< 3", "( I == 3 -> start_activity(charge(I), true, []) ; true )");
    let swap = world.run(["rebuild", "shop", &world.program("new.pl", &charging), "--swap"]);
    assert_refused(&swap, "only the rebuild would have started: charge(3)");
    assert_eq!(pending(&world), before);
    wait_for_partitions(&node, "shop", 2);
    order(0);
    for verb in [&["diff"][..], &["accept", "--yes"]] {
        let ran = world.run([&["rebuild"], verb, &["shop"]].concat());
        assert!(ran.code == 0 && ran.stderr.contains("does not start these activities"), "{ran:?}");
    }
    assert_deadlines(&world, &[0, 1, 3, 7]);
    node.kill();
    let node = world.up(&[]);
    node.wait_agent("shop", |it| it["state"] == "running" && it["version"] == 4);
    world.run_ok(["rebuild", "back", "shop"]);
    assert_deadlines(&world, &[0, 1, 7]);
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn schedules_follow_a_swap_and_activities_are_named() {
    pending_work_follows_the_facts("scryer");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn schedules_follow_a_swap_on_swi() {
    if has_swi("rebuild_running::schedules_follow_a_swap_on_swi") {
        pending_work_follows_the_facts("swi");
    }
}

/// Notes each number times a factor, and broadcasts that it has.
fn echo(factor: u64) -> String {
    format!(
        ":- use_module(library(synod)).\n:- use_module(library(lists)).
:- replicated([got/2+key(1), echoed/1]).
:- agent(partitions(3)).
partition_key(n(N), N).
on(event(_, _, n(N))) :- M is N * {factor}, assertz(got(N, M)), broadcast(echo(N)).
on(event(_, _, echo(N))) :- assertz(echoed(N)).
once_each(Count, Ns) :- length(Ns, Count), sort(Ns, Set), length(Set, Count).
is_exact(Count) :-
    findall(N, (got(N, M), M =:= N * {factor}), Right), once_each(Count, Right),
    findall(N, got(N, _), All), once_each(Count, All),
    findall(N, echoed(N), Echoed), once_each(Count, Echoed).\n"
    )
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn partitions_on_several_members_are_swapped_under_load_and_taken_back_after_a_failover() {
    let mut group = Group::of_three();
    let world = &group.places[1].world;
    world.run_ok(["deploy", &world.program("a.pl", &echo(1))]);
    let node = group.places[1].node();
    let spread = node.wait_agent("a", |it| {
        let all = it["partitions"].as_array().into_iter().flatten();
        ["beta", "gamma"].iter().all(|name| all.clone().any(|it| it["holder"] == *name))
    });
    let (holder, other) = if spread["holder"] == "beta" { (1, 2) } else { (2, 1) };
    let world = &group.places[holder].world;
    let new = world.program("new.pl", &echo(10));
    // The first node takes no deployments, and the other one stands by.
    for place in [&group.places[0], &group.places[other]] {
        let ran = place.world.run(["rebuild", "a", &new]);
        assert_refused(&ran, &format!("it runs on node {}", group.places[holder].name));
    }
    let is_over = AtomicBool::new(false);
    let sent = std::thread::scope(|scope| {
        let sender = scope.spawn(|| {
            let numbers = (1..).take_while(|_| !is_over.load(Ordering::Relaxed));
            numbers.map(|n: u64| group.places[0].node().broadcast(&format!("n({n})"))).count()
        });
        let over = SetOnDrop(&is_over);
        world.run_ok(["rebuild", "a", &new, "--swap", "--force"]);
        wait_for_partitions(group.places[holder].node(), "a", 3);
        drop(over);
        sender.join().unwrap()
    });
    group.places[holder].node().wait_query("a", &format!("is_exact({sent}), got(1, 10)"));

    group.places[holder].kill();
    let place = &group.places[other];
    place.node().wait_agent("a", |it| it["holder"] == place.name && it["version"] == 2);
    wait_for("a write", || place.world.run(["broadcast", "--wait", "n(0)"]).code == 0);
    let is_exact = format!("is_exact({})", sent + 1);
    place.node().wait_query("a", &format!("{is_exact}, got(1, 10)"));
    place.world.run_ok(["rebuild", "back", "a"]);
    place.node().wait_query("a", &format!("{is_exact}, got(1, 1)"));
    assert_eq!(place.node().agent("a")["version"], 3);
}

#[test]
fn an_agent_in_the_foreground_is_never_stopped_by_its_swap() {
    let world = World::new();
    let text = ":- use_module(library(synod)).\n:- replicated(sale/1).\n\
                on(event(_, _, sold(N))) :- M is N*1, assertz(sale(M)).\n";
    let run = world.command(["run", &world.program("till.pl", text)]);
    let node = Node::run_with(run, &world.data);
    world.run_ok(["broadcast", "--wait", "sold(5)"]);
    let new = world.program("new.pl", &text.replace("N*1", "N*2"));
    std::thread::scope(|scope| {
        let swap = scope.spawn(|| world.run_ok(["rebuild", "till", &new, "--swap"]));
        while !swap.is_finished() {
            let agent = node.agent("till");
            assert!(agent["state"] == "running" || agent["state"] == "starting", "{agent}");
        }
    });
    world.run_ok(["broadcast", "--wait", "sold(6)"]);
    assert_eq!(node.query("till", "sale(N)"), ["N = 10", "N = 12"]);
}
