//! Work that must not vanish: starts under a key that is in use, signals without a workflow, and waits that cannot end.

use super::stored::{at, name};
use crate::node::{Node, Options, encoded};
use synod_core::apply::Effect;
use synod_core::command::Command;
use synod_core::level::Level;
use synod_prolog::frame::{Position, Trigger};

const PROGRAM: &str = "
:- use_module(library(synod)).
:- replicated(noted/1).
:- workflow(run/1).
on(event(_, _, client(Goal))) :- catch(Goal, error(Why, _), assertz(noted(Why))).
on(workflow(Key, Result)) :- assertz(noted(ended(Key, Result))).
run(Goal) :- await_signal(go, []), call(Goal).
go(Key, Goal) :- start_workflow(Key, run(Goal)), signal_workflow(Key, go).
";

struct Agent(Node);

impl Agent {
    fn start() -> Self {
        let mut node = Node::start(PROGRAM, Options::agent());
        node.state.apply(0, &Command::Raise { level: Level::SUPPORTED, last_id: 0 }.encode());
        node.commit(node.state.index(), Vec::new(), Vec::new());
        Self(node)
    }

    /// Has an event handled, and all that follow from it.
    fn handle(&mut self, from: &str, event: &str) {
        let (node, mut events) = (&mut self.0, vec![encoded(event)]);
        while !events.is_empty() {
            let before = node.state.index();
            let trigger = |(n, term)| Trigger::Event {
                position: Position::new(before, n, 1),
                from: from.into(),
                term,
            };
            node.handle((0..).zip(events).map(trigger).collect());
            let emitted = |(_, effect): &(u32, Effect)| match effect {
                Effect::Emitted { event } => Some(event.to_vec()),
                _ => None,
            };
            events = node
                .changes_after(before)
                .iter()
                .flat_map(|it| &it.effects)
                .filter_map(emitted)
                .collect();
        }
    }

    fn solve(&mut self, goal: &str) {
        self.handle("anna", &format!("client(({goal}))"));
    }

    fn parked(&self) -> Vec<String> {
        let all = self.0.facts("workflow:anna", 4).into_iter().map(|it| crate::node::term(&it));
        all.filter(|it| name(at(it, &[2])) == "parked")
            .map(|it| at(&it, &[0]).to_string())
            .collect()
    }
}

pub(super) fn another_goal_under_a_key_is_refused_unless_it_follows_a_cancellation() {
    let mut agent = Agent::start();
    agent.solve("start_workflow(k, run(a = _)), start_workflow(k, run(a = _))");
    agent.solve("start_workflow(k, run(b = b), [started(false)])");
    assert_eq!(agent.0.facts("noted", 1), [""; 0]);
    agent.solve("start_workflow(k, run(b = b))");
    agent.solve("cancel_workflow(k), go(k, true)");
    agent.solve("start_workflow(k, run(true), [reuse(false)])");
    agent.solve("start_workflow(k, run(fail), [reuse(false)])");
    let refused = "noted(permission_error(start,workflow,k))";
    let ends = ["noted(ended(k,error(cancelled)))", "noted(ended(k,ok(run(true))))"];
    assert_eq!(agent.0.facts("noted", 1), [refused, ends[0], ends[1], refused]);
}

pub(super) fn signals_without_a_workflow_do_not_expire_unseen() {
    let mut agent = Agent::start();
    agent.solve("signal_workflow(late, go), signal_workflow(never, go)");
    agent.handle("schedule", "'$workflow'(anna, late, expire)");
    assert!(agent.0.failures().concat().contains("existence_error"), "{:?}", agent.0.failures());
    agent.solve("start_workflow(late, run(true)), synod:command_workflow(never, drop)");
    assert_eq!(agent.0.facts("noted", 1), ["noted(ended(late,ok(run(true))))"]);
    assert!(!agent.0.facts("workflow:anna", 3).concat().contains("never"));
}

pub(super) fn a_workflow_parks_at_the_wait_that_closes_a_cycle() {
    let wait = |key: &str| format!("await_workflow({key}, _)");
    let race = |other: &str| format!("await_first([{}, {other}])", wait("b"));
    for (first, is_stuck) in [
        (wait("b"), true),
        (format!("await_all([await_signal(x, []), {}])", wait("b")), true),
        (race(&wait("c")), true),
        (race("( await_signal(x, []), fail )"), false),
    ] {
        let mut agent = Agent::start();
        let goals = [("a", first.clone()), ("b", wait("c")), ("c", wait("a"))];
        goals
            .iter()
            .for_each(|(key, goal)| agent.solve(&format!("start_workflow({key}, run({goal}))")));
        goals.iter().for_each(|(key, _)| agent.solve(&format!("signal_workflow({key}, go)")));
        assert_eq!(agent.parked(), &["c"][..usize::from(is_stuck)], "{first}");
        agent.solve("signal_workflow(a, x)");
        assert_eq!(agent.parked(), [if is_stuck { "c" } else { "a" }], "{first}");
    }
}
