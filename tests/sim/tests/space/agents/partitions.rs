//! The agent with partitions, on five nodes. Each edit of its program may change their number and the rule for keys.
//!
//! After the storm it has 16. Then a node is lost and returns, and each time they have to be spread evenly again.

use super::host::{AGENT, Host};
use crate::space::world::{Event, Scenario, World};
use std::collections::BTreeMap;
use std::rc::Rc;
use synod_agent_core::partitions::{Placement, Progress, Seats};
use synod_agent_core::{Input, LoadReason, Request};
use synod_core::command::Layout;
use synod_engine_api::Death;
use synod_engine_api::invariant::Source;
use synod_term::text::{Dialect, read};

/// The number of partitions and the rule, by the version of the program.
pub(super) const LAYOUTS: [(u32, &str); 6] = [
    (16, "partition_key(made(_, V), V)"),
    (16, "partition_key(made(_, V), V)"),
    (16, "partition_key(made(C, V), K) :- C > 0, K is V mod 23"),
    (3, "partition_key(E, K) :- arg(1, E, K)"),
    (0, ""),
    (5, "partition_key(made(C, _), C)"),
];

pub(super) fn layout(version: u8) -> Layout {
    let (count @ 1.., rule) = LAYOUTS[usize::from(version) % LAYOUTS.len()] else {
        return Layout::default();
    };
    let clause = read(rule, Dialect::Swi).unwrap();
    let rule = Source { clauses: vec![&clause], ..Source::default() }.key_rule().unwrap();
    Layout { count, rule: rule.into(), files: [0; 32] }
}

/// The partitions on one node.
#[derive(Default)]
pub(super) struct Partitions {
    pub(super) here: BTreeMap<u32, Host>,
    placement: Placement,
    progress: Progress,
}

impl World {
    pub(crate) fn with_partitions(mut self, scenario: Scenario) -> Self {
        self.scenario = scenario;
        for m in self.machines.len() as u64 + 1..=5 {
            self.add_machine(m);
            self.plan(100_000 * m, Event::Join(m));
        }
        self.agents.oracle.router = Some(Default::default());
        self.with_agents()
    }

    /// Does what `runtime/agents/supervisor/src/task/partitions.rs` does, and lets engines die.
    pub(super) fn tend_partitions(&mut self, m: u64) -> Option<()> {
        let (is_calm, node) = (self.is_calm(), format!("node {m}"));
        let (run, oracle) = (self.machines[&m].run.as_ref()?, &self.agents.oracle);
        let host = self.agents.hosts.get_mut(&m).filter(|_| oracle.router.is_some())?;
        let Partitions { here, placement, progress } = &mut host.partitions;
        let seats = Seats::of(run.state(), AGENT, &node, false);
        for (n, Host { shell, .. }) in here.iter_mut() {
            if shell.epoch > 0 && seats.epoch_on(&node, *n) != Some(shell.epoch) {
                shell.inputs.push_front(Input::Request(Request::CheckHeld, Rc::default()));
            } else if shell.is_paused {
                shell
                    .inputs
                    .push_front(Input::Request(Request::Load(LoadReason::Reload), Rc::default()));
            } else if !is_calm && self.rng.one_in(40) {
                shell.is_killed = Some(Death::Signal(9));
            }
        }
        let program = host.shell.program.as_ref()?;
        if seats.are_for(program) {
            let own = (&*node, &here.keys().copied().collect(), host.shell.begun);
            for n in placement.wanted(self.now, &seats, own, |_| true) {
                let seat = Some((n, &seats.all[n as usize]));
                here.insert(n, Host::new(m, run, program.clone(), None, seat, self.now));
            }
        }
        let (after, to) = (progress.follow(&seats), run.state().index());
        let changes = oracle.changes.range(after + 1..).take_while(|(index, _)| **index <= to);
        progress.read(AGENT, &changes.map(|(_, it)| it.clone()).collect::<Vec<_>>(), to);
        oracle.check_handled_up_to(progress.through(&seats).into_iter().min()?);
        Some(())
    }

    /// Is called five times a second.
    pub(super) fn lose_a_node(&mut self) {
        match self.now.as_micros() / 100_000 {
            _ if self.agents.oracle.router.is_none() => {}
            451 => {
                let before = self.even_holders();
                self.agents.hosts.remove(&before[0]);
                self.agents.lost = Some((before[0], before));
            }
            471 => {
                let (lost, before) = self.agents.lost.take().expect("one is lost");
                let after = self.even_holders();
                assert!(
                    before.iter().zip(&after).all(|(a, b)| a == b || *a == lost),
                    "{before:?} became {after:?}"
                );
            }
            491 => {
                let nodes: std::collections::BTreeSet<_> =
                    self.even_holders().into_iter().collect();
                self.checker.count("spread over five nodes", (nodes.len() == 5).into());
            }
            _ => {}
        }
    }

    /// Returns the machine of each partition, and checks that no member with the agent has two more than another.
    fn even_holders(&self) -> Vec<u64> {
        let states = self.machines.values().filter_map(|it| Some(it.run.as_ref()?.state()));
        let parts = states.max_by_key(|it| it.index()).unwrap().parts_of(AGENT).skip(1);
        let holders: Vec<u64> = parts
            .map(|it| {
                it.holder.as_ref().expect("a partition is free")["node ".len()..].parse().unwrap()
            })
            .collect();
        let members = self.members();
        let is_member =
            |m: &&u64| self.machines[m].me.as_ref().is_some_and(|me| members.contains(&me.member));
        let nodes = self.agents.hosts.keys().filter(is_member);
        let loads: Vec<_> = nodes.map(|m| holders.iter().filter(|it| *it == m).count()).collect();
        assert_eq!(loads.iter().sum::<usize>(), 16, "{holders:?}");
        assert!(loads.iter().all(|a| loads.iter().all(|b| *a <= b + 1)), "{loads:?}");
        holders
    }
}
