//! Tests of nodes that are paused, as on a busy or suspended machine: agents continue without intervention.

use crate::group::{Group, Place, SPACE, ticket};
use crate::holders::{SEEN, check_each_once, emit};
use crate::world::{SetOnDrop, kill, wait_for};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// Longer than all timeouts for a silent node.
const PAUSE: Duration = Duration::from_secs(3);

/// Counts how often each event was handled, by agent and node.
const HEARD: &str = "
:- use_module(library(synod)).
:- use_module(library(lists)).
:- replicated(heard/4).
on(event(_, _, e(K))) :-
    self(Me), this_node(Node),
    ( retract(heard(Me, Node, K, N0)) -> true ; N0 = 0 ),
    N is N0+1,
    assertz(heard(Me, Node, K, N)).
";

/// Two nodes of one space. The second one votes if `votes`.
pub(crate) fn pair(votes: bool) -> Group {
    let mut places = ["alpha", "beta"].map(Place::new);
    places[0].start().post("/v1/spaces", &json!({ "name": SPACE }));
    let ticket = ticket(&places[0], json!({}));
    places[1].start();
    let (status, answer) = places[1].join(&ticket);
    assert_eq!(status, 200, "{answer}");
    let group = Group { places: places.into() };
    group.wait_voters(if votes { 2 } else { 1 });
    group
}

/// Pauses a node for longer than others wait for it.
fn pause(place: &Place) {
    kill(place.node().pid(), Signal::STOP);
    // The pause has a fixed duration.
    std::thread::sleep(PAUSE);
    kill(place.node().pid(), Signal::CONT);
}

/// An agent: its node and its name.
type Agent = (usize, &'static str);

/// Broadcasts an event once there is a quorum, and waits until each agent has handled it once.
fn check_handled(group: &Group, event: usize, agents: &[Agent]) {
    wait_for("a write", || group.places[0].try_broadcast(&format!("e({event})")).0 == 200);
    for (at, agent) in agents {
        let (node, name) = (group.places[*at].node(), group.places[*at].name);
        node.wait_agent(agent, |info| info["state"] == "running" && info["lag"] == 0);
        node.wait_query(agent, &format!("heard({agent}, {name}, {event}, 1)"));
        assert!(node.query(agent, "heard(_, _, _, N), N > 1").is_empty(), "handled twice");
    }
}

/// Each node runs its own agents, and each is paused in turn.
fn check_pauses(group: &Group) {
    const AGENTS: [Agent; 6] = [(0, "a"), (0, "b"), (1, "c"), (1, "d"), (0, "x"), (1, "x")];
    for (at, agent) in AGENTS {
        let mode = if agent == "x" { "each" } else { "one" };
        let (status, answer) =
            group.places[at].run(agent, &format!("{HEARD}\n:- agent({mode}).\n"));
        assert_eq!(status, 200, "{answer}");
    }
    check_handled(group, 0, &AGENTS);
    for event in 1..=2 {
        pause(&group.places[event % 2]);
        check_handled(group, event, &AGENTS);
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_pause_of_either_of_two_voters_stops_no_agent() {
    check_pauses(&pair(true));
}

#[test]
fn a_pause_of_the_only_voter_or_of_a_learner_stops_no_agent() {
    check_pauses(&pair(false));
}

/// An agent without a standby that was released is claimed again, even if there are no events.
#[test]
fn an_idle_agent_that_was_released_by_mistake_is_held_again() {
    let group = pair(false);
    assert_eq!(group.places[1].run("c", HEARD).0, 200);
    let before = group.places[1].node().wait_agent("c", |info| info["holder"] == "beta");
    pause(&group.places[1]);
    let held = |info: &Value| info["holder"] == "beta" && info["epoch"] != before["epoch"];
    let after = group.places[1].node().wait_agent("c", held);
    assert_eq!((&after["state"], &after["restarts"]), (&json!("running"), &json!(0)), "{after}");
}

#[test]
fn a_reload_handles_nothing_again_that_another_node_has_handled_meanwhile() {
    let group = Group::of_three();
    let (alpha, beta) = (&group.places[0], &group.places[1]);
    let program = format!("{HEARD}on(event(_, _, bad)) :- throw(bad).\n");
    let file = beta.world.program("c.pl", &program);
    beta.world.run_ok(["run", "--detach", "--pause-after", "1", &file]);
    assert_eq!(alpha.run("c", &program).0, 200);
    assert_eq!(alpha.try_broadcast("bad").0, 200);
    beta.node().wait_agent("c", |info| info["state"] == "paused");
    kill(beta.node().pid(), Signal::STOP);
    check_handled(&group, 1, &[(0, "c")]);
    kill(beta.node().pid(), Signal::CONT);
    alpha.world.run_ok(["agent", "stop", "c"]);
    // Through the node that reloads, which has the other's claim then.
    wait_for("a write", || beta.try_broadcast("e(2)").0 == 200);
    beta.world.program("c.pl", HEARD);
    beta.world.run_ok(["agent", "reload", "c"]);
    beta.node().wait_query("c", "heard(c, beta, 2, 1)");
    assert_eq!(beta.node().query("c", "heard(c, Node, 1, _)"), ["Node = alpha"]);
}

#[test]
fn who_stood_still_under_load_stands_by_for_who_has_taken_over() {
    let group = Group::of_three_with("seen", SEEN);
    let holder = group.holder("seen");
    let (over, sent) = (AtomicBool::new(false), AtomicU64::new(0));
    std::thread::scope(|scope| {
        scope.spawn(|| emit(&group, (holder + 1) % 3, &over, &sent));
        let _over = SetOnDrop(&over);
        let state = |at: usize| group.places[at].node().agent("seen")["state"].clone();
        for victim in [holder, (holder + 1) % 3, (holder + 2) % 3] {
            pause(&group.places[victim]);
            let reached = sent.load(Ordering::Relaxed) + 20;
            wait_for("events", || sent.load(Ordering::Relaxed) > reached);
            wait_for("one that runs it and two that stand by", || {
                let mut states = [state(0), state(1), state(2)].map(|state| state.to_string());
                states.sort();
                states == ["\"running\"", "\"standby\"", "\"standby\""]
            });
        }
    });
    check_each_once(&group, sent.load(Ordering::Relaxed));
}

const READER: &str = "
:- use_module(library(synod)).
:- replicated(heard/2).
on(start) :- subscribe(news).
on(message(news, _, X)) :- this_node(Node), assertz(heard(Node, X)).
";

#[test]
fn who_takes_an_agent_back_handles_no_message_of_the_time_between() {
    let group = Group::of_three();
    let (first, second) = (group.places[0].node(), group.places[1].node());
    let publish = |term: &str| first.post("/v1/publish", &json!({"topic": "news", "term": term}));
    let wait_heard = |node: &str, term: &str| {
        wait_for(term, || {
            publish(term);
            !first.query("a", &format!("heard({node}, {term})")).is_empty()
        });
    };
    assert_eq!(group.places[0].run("a", READER).0, 200);
    wait_heard("alpha", "before");
    assert_eq!(group.places[1].run("a", READER).0, 200);
    second.wait_agent("a", |info| info["state"] == "standby");
    kill(first.pid(), Signal::STOP);
    second.wait_agent("a", |info| info["state"] == "running");
    kill(first.pid(), Signal::CONT);
    first.wait_agent("a", |info| info["state"] == "standby");
    wait_heard("beta", "between");
    second.post("/v1/agents/a/stop", &Value::Null);
    wait_heard("alpha", "later");
    assert!(first.query("a", "heard(alpha, between)").is_empty(), "handled twice");
}
