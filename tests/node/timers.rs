//! Tests that a timer comes after the events that were committed before it was due.

use crate::group::{Group, SPACE};
use crate::world::{World, kill};
use rustix::process::Signal;
use serde_json::json;
use std::time::{Duration, Instant};

const ORDERS: &str = "
:- use_module(library(synod)).
:- replicated([paid/1, armed/0, due/1]).
on(event(_, _, arm(Seconds))) :- after(Seconds, cancelled), after(Seconds, count), assertz(armed).
on(event(_, _, pay(N))) :- assertz(paid(N)).
on(event(_, _, last)) :- cancel(cancelled).
on(timer(count)) :- findall(N, paid(N), Ns), length(Ns, Count), assertz(due(Count)).
on(timer(cancelled)) :- assertz(due(cancelled)).
";

#[test]
fn a_timer_waits_for_the_backlog_which_can_cancel_it() {
    let world = World::new();
    let node = world.up_with("orders", ORDERS);
    let goal = "broadcast(arm(0)), forall(between(1, 2000, N), broadcast(pay(N))), broadcast(last)";
    node.post("/v1/transact", &json!({ "goal": goal }));
    assert_eq!(node.wait_query("orders", "due(What)"), ["What = 2000"]);
}

#[test]
fn a_timer_waits_for_events_that_its_node_has_not_heard_of() {
    const DEADLINE: Duration = Duration::from_secs(3);
    let group = Group::of_three();
    let (holder, leader) = (&group.places[group.follower()], group.places[group.leader()].node());
    assert_eq!(holder.run("orders", ORDERS).0, 200);
    let emit = |term: &str| leader.post("/v1/broadcast", &json!({"term": term, "space": SPACE}));
    holder.node().query("orders", "true");
    emit(&format!("arm({})", DEADLINE.as_secs()));
    holder.node().wait_query("orders", "armed");
    let armed = Instant::now();
    kill(holder.node().pid(), Signal::STOP);
    emit("pay(1)");
    emit("last");
    // The timers have to become due while the node stands still.
    std::thread::sleep(DEADLINE.saturating_sub(armed.elapsed()));
    kill(holder.node().pid(), Signal::CONT);
    assert_eq!(holder.node().wait_query("orders", "due(What)"), ["What = 1"]);
}
