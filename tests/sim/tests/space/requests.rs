//! Requests to simulated nodes.

use super::clients::Requester;
use super::node::Running;
use super::shell::Completion;
use super::world::World;
use std::collections::BTreeSet;
use synod_core::order::Role;

impl World {
    pub(crate) fn request(&mut self, m: u64, requester: Requester) -> u64 {
        self.last_request += 1;
        self.requests.insert(self.last_request, (m, requester));
        self.last_request
    }

    pub(crate) fn complete(&mut self, request: u64, completion: Completion) {
        let Some((m, requester)) = self.requests.remove(&request) else { return };
        let run = self.machines[&m].run.as_ref();
        if completion == Completion::NotProposed("no quorum")
            && run.is_some_and(|run| run.shell.leader.0 == Role::Leader)
        {
            self.checker.count("no quorum at a leader", 1);
        }
        if matches!(completion, Completion::Applied(_) | Completion::Readable(_)) {
            // In the step in which it finds out that its state is wrong, it may already have answered.
            let may_serve = run.is_none_or(|run| !run.was_wrong || !run.applier.is_wrong());
            assert!(may_serve, "node {m} serves, and is wrong");
        }
        self.note(|| format!("request {request} at node {m}: {completion:?}"));
        match requester {
            Requester::Client(c) => self.complete_client(c, m, request, &completion),
            Requester::Join(joiner) => self.complete_join(joiner, m, &completion),
            Requester::Probe(applied) => self.complete_probe(m, applied, &completion),
            Requester::Agent => drop(self.agents.completed.insert(request, completion)),
            Requester::Nobody => {}
            Requester::OldGeneration => self.complete_old_generation(m, &completion),
        }
    }

    /// Completes all requests to a node that has stopped.
    pub(crate) fn end_requests_to(&mut self, m: u64) {
        let requests = self.requests.iter().filter(|(_, (at, _))| *at == m);
        let requests: Vec<u64> = requests.map(|(&request, _)| request).collect();
        requests.into_iter().for_each(|request| self.complete(request, Completion::Unknown));
    }

    /// Returns a random running node of the current generation.
    pub(crate) fn some_running(&mut self) -> Option<u64> {
        let generation = self.checker.generation;
        let is_current = |run: &Running| run.generation() == generation;
        let running = self.machines.iter();
        let running = running.filter(|(_, m)| m.run.as_ref().is_some_and(is_current));
        let mut running: Vec<u64> = running.map(|(&m, _)| m).collect();
        if self.is_calm() {
            // In the end clients find the members, and not nodes that may not know that they were removed.
            let members = self.members();
            running.retain(|m| {
                let me = self.machines[m].me.as_ref();
                me.is_some_and(|me| members.contains(&me.member))
            });
        }
        if running.is_empty() {
            return None;
        }
        Some(running[self.rng.below(running.len() as u64) as usize])
    }

    /// Returns the members, as known to the node that has applied most.
    pub(crate) fn members(&self) -> BTreeSet<u64> {
        let running = self.machines.values().filter_map(|machine| machine.run.as_ref());
        let newest = running.max_by_key(|run| (run.generation(), run.state().index()));
        newest.map(|run| run.membership().members().keys().copied().collect()).unwrap_or_default()
    }
}
