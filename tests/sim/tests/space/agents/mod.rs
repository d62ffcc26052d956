//! One agent that runs or stands by on every node: the node's own state machine, with a model engine.
//!
//! Beside the faults of the space, engines die and hang, programs do not load, outcomes are lost, and the leader releases
//! the agent by mistake. People edit the program, reload, restart, move and stop the agent, and retry and drop its letters.

mod agenda;
mod engine;
mod host;
mod oracle;
mod partitions;

use crate::space::shell::Completion;
use crate::space::world::{Event, LAST, World};
use host::{AGENT, Host, program};
use oracle::Oracle;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;
use synod_agent_core::{Input, LoadReason, Release, Request};
use synod_core::command::{Command, partition_name};
use synod_core::order::Role;
use synod_engine_api::Death;

#[derive(Default)]
pub(crate) struct Agents {
    pub(crate) are_used: bool,
    pub(crate) oracle: Oracle,
    /// The results of the hosts' requests to their nodes.
    pub(crate) completed: BTreeMap<u64, Completion>,
    hosts: BTreeMap<u64, Host>,
    /// The version of the program's file, on all nodes.
    version: u8,
    /// What each node's folder keeps.
    shared: BTreeMap<u64, [u8; 32]>,
    /// Whether people have had all nodes load the last version.
    is_deployed: bool,
    /// The node that is kept from running the agent, and where the partitions were before.
    lost: Option<(u64, Vec<u64>)>,
}

impl World {
    pub(crate) fn with_agents(mut self) -> Self {
        self.agents.are_used = true;
        self.plan(900_000, Event::Agents);
        self
    }

    /// Whether a fault of one in `n` happens.
    fn by_chance(&mut self, n: u64) -> bool {
        !self.is_calm() && self.rng.one_in(n)
    }

    pub(crate) fn step_agent(&mut self, m: u64) {
        // A program that records its timers writes for ever, and in the end all members are to be at one index.
        if self.now > LAST + Duration::from_secs(9) {
            return;
        }
        let Some(mut host) = self.agents.hosts.remove(&m) else { return };
        if (0..=self.rng.below(8)).try_for_each(|_| host.step(self)).is_some() {
            host.agenda.step(self, m);
            host.partitions
                .here
                .retain(|_, it| (0..=self.rng.below(8)).try_for_each(|_| it.step(self)).is_some());
            self.agents.hosts.insert(m, host);
            let pause = 1 + self.rng.below(if self.machines[&m].is_slow { 40_000 } else { 8_000 });
            self.plan(pause, Event::Agent(m));
        }
    }

    /// Does what nodes and people do from time to time.
    pub(crate) fn tend_agents(&mut self) {
        self.plan(200_000, Event::Agents);
        let deploys = self.now + Duration::from_secs(10) > LAST
            && !std::mem::replace(&mut self.agents.is_deployed, true);
        if deploys && self.agents.oracle.router.is_some() {
            self.agents.version =
                (self.agents.version + 1).next_multiple_of(partitions::LAYOUTS.len() as u8);
        }
        self.lose_a_node();
        for m in self.machines.keys().copied().collect::<Vec<_>>() {
            if self.agents.lost.as_ref().is_some_and(|(lost, _)| *lost == m) {
                self.release_agent(m);
                continue;
            }
            self.tend_partitions(m);
            let Some(run) = &self.machines[&m].run else { continue };
            let Some(host) = self.agents.hosts.get(&m) else {
                let shared = self.agents.shared.get(&m).copied();
                let host = Host::new(m, run, program(self), shared, None, self.now);
                self.agents.hosts.insert(m, host);
                self.plan(0, Event::Agent(m));
                continue;
            };
            let holder = run.state().agents().get(AGENT).and_then(|agent| agent.holder.as_ref());
            let is_holder = holder == Some(&format!("node {m}"));
            if deploys || host.shell.is_paused && (self.is_calm() || self.rng.one_in(5)) {
                self.ask_agent(m, Request::Load(LoadReason::Reload));
            } else if !is_holder && self.rng.one_in(5) {
                self.ask_agent(m, Request::CheckHeld);
            }
            if self.by_chance(if is_holder { 3 } else { 12 }) {
                self.disturb_agent(m);
            }
            self.release_agent(m);
        }
    }

    fn ask_agent(&mut self, m: u64, request: Request) {
        let shell = &mut self.agents.hosts.get_mut(&m).expect("it runs").shell;
        // Nobody waits for a check.
        let is_own = request == Request::CheckHeld;
        let client = if is_own { Rc::default() } else { Rc::clone(&shell.client) };
        shell.inputs.push_front(Input::Request(request, client));
    }

    fn disturb_agent(&mut self, m: u64) {
        let state = self.machines[&m].run.as_ref().expect("it runs").state();
        let letters = state.agents().get(AGENT).into_iter().flat_map(|it| it.letters.keys());
        let positions: Vec<_> = letters.copied().collect();
        let shell = &mut self.agents.hosts.get_mut(&m).expect("it runs").shell;
        match self.rng.below(100) {
            0..15 => shell.is_killed = Some(Death::Signal(9)),
            15..22 => shell.is_killed = Some(Death::Memory),
            22 => shell.engine.iter_mut().for_each(|engine| engine.is_hung = true),
            23..27 => {
                shell.disk_low_until = self.now + Duration::from_millis(self.rng.below(1_500))
            }
            27..31 if self.agents.oracle.router.is_some() => self.agents.version += 1,
            27..31 => shell.first_kept = state.index(),
            31..45 => self.ask_agent(m, Request::Retry(positions)),
            45..50 => {
                self.ask_agent(m, Request::Retry(positions.clone()));
                self.propose_as_admin(
                    m,
                    Command::DropLetters { agent: AGENT.to_owned(), positions }.encode(),
                );
            }
            50..65 => self.agents.version += 1,
            65..85 => self.ask_agent(m, Request::Load(LoadReason::Reload)),
            85..92 => self.ask_agent(m, Request::Load(LoadReason::Restart)),
            92..96 => self.ask_agent(m, Request::Stop(Release::ToAny)),
            n => self.ask_agent(m, Request::Stop(Release::To(format!("node {}", 1 + n % 3)))),
        }
    }

    /// A leader releases the agent if its holder is gone, or seems so.
    fn release_agent(&mut self, m: u64) {
        let count = if self.agents.oracle.router.is_some() { 16 } else { 0 };
        (0..=count).for_each(|n| self.release_partition(m, n));
    }

    fn release_partition(&mut self, m: u64, n: u32) {
        let (is_mistaken, name) =
            (self.by_chance(if n == 0 { 10 } else { 50 }), partition_name(AGENT, n));
        let leader = self.machines[&m].run.as_ref().filter(|run| run.role() == Role::Leader);
        let Some(agent) = leader.and_then(|run| run.state().agents().get(&name)) else { return };
        let Some(holder) = &agent.holder else { return };
        let is_it = |it: &u64| *holder == format!("node {it}") && !self.cuts.contains(&(*it, m));
        if is_mistaken || !self.agents.hosts.keys().any(is_it) {
            let release = Command::Release { agent: name, epoch: agent.epoch };
            self.propose_as_admin(m, release.encode());
        }
    }

    /// Checks that the agent has caught up and goes on, and that no request to a member is left open.
    pub(crate) fn check_agents(&self) {
        self.agents.oracle.check_handled_before(self.now);
        self.agents.oracle.promised.check_done();
        assert!(self.agents.oracle.last_timer > LAST, "the agent's timer has stopped");
        let members = self.members();
        for (m, host) in &self.agents.hosts {
            let is_member =
                self.machines[m].me.as_ref().is_some_and(|me| members.contains(&me.member));
            assert!(
                !is_member || Rc::strong_count(&host.shell.client) == 1,
                "node {m} owes a reply"
            );
        }
    }
}
