//! Nodes that are paused, as a stopped process or a migrating machine is, and links that delay without losing anything.
//! A node that resumes acts on what it knew, and hears the past of some links before the present of others.

use super::clients::Requester;
use super::shell::Completion;
use super::world::{Event, World};
use std::collections::BTreeMap;
use std::time::Duration;
use synod_core::order::Role;
use synod_core::time::Time;

/// Until when nodes, and links from one to another, stand still.
#[derive(Default)]
pub(crate) struct Pauses {
    nodes: BTreeMap<u64, Time>,
    links: BTreeMap<(u64, u64), Time>,
}

impl World {
    /// For how many microseconds an event is held up. Those that are keep their order.
    pub(crate) fn held_for(&self, event: &Event) -> Option<u64> {
        let until = match event {
            Event::Node(m, ..) | Event::Agent(m) => self.pauses.nodes.get(m),
            Event::Deliver { from, to, .. } => self.pauses.links.get(&(*from, *to)),
            _ => None,
        };
        until.map(|until| until.since(self.now).as_micros() as u64).filter(|micros| *micros > 0)
    }

    /// Slows some links of a node, mostly of the leader, and pauses it soon.
    pub(crate) fn stall(&mut self) {
        let leads =
            |m: &u64| self.machines[m].run.as_ref().is_some_and(|run| run.role() == Role::Leader);
        let leader = self.machines.keys().copied().find(leads);
        let Some(m) = leader.filter(|_| !self.rng.one_in(5)).or_else(|| self.any_running()) else {
            return;
        };
        for other in self.machines.keys().copied().collect::<Vec<_>>() {
            if self.rng.one_in(2) {
                let until = self.now + Duration::from_millis(self.rng.below(1_000));
                self.pauses.links.insert((m, other), until);
            }
        }
        let soon = self.rng.below(300_000);
        self.plan(soon, Event::Pause(m));
    }

    /// Pauses a node. What is sent to it arrives a little after it has resumed.
    pub(crate) fn pause(&mut self, m: u64) {
        let until = self.now + Duration::from_millis(1_000 + self.rng.below(2_000));
        self.note(|| format!("node {m} is paused until {until}"));
        self.checker.count("pauses", 1);
        self.pauses.nodes.insert(m, until);
        for other in self.machines.keys().copied().collect::<Vec<_>>() {
            self.pauses
                .links
                .insert((other, m), until + Duration::from_millis(self.rng.below(300)));
        }
    }

    /// Begins a read, whether or not earlier ones have ended.
    pub(crate) fn probe(&mut self) {
        if !self.is_calm() {
            self.plan(10_000, Event::Probe);
        }
        let Some(m) = self.some_running() else { return };
        if self.pauses.nodes.get(&m).is_none_or(|until| *until <= self.now) {
            let request = self.request(m, Requester::Probe(self.checker.last()));
            self.step(m, |run| run.read(request));
        }
    }

    /// Checks that a read sees all that any node had applied when it began.
    pub(crate) fn complete_probe(&mut self, m: u64, applied: u64, completion: &Completion) {
        if let (Completion::Readable(_), Some(run)) = (completion, &self.machines[&m].run) {
            let index = run.state().index();
            assert!(index >= applied, "node {m} answers a read at index {index}, after {applied}");
            self.checker.count("fresh reads", 1);
        }
    }
}
