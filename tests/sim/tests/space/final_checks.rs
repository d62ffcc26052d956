//! Checks at the end of a simulation, long after the last fault.

use super::node::Running;
use super::open::supported;
use super::world::World;
use synod_core::apply::MemberRole;
use synod_core::order::Role;

impl World {
    /// Checks that all members have the same state and one leader.
    pub(crate) fn check_final_state(&mut self) {
        let generation = self.checker.generation;
        let running = self.machines.values().filter_map(|machine| machine.run.as_ref());
        let running = running.filter(|run| run.generation() == generation);
        let leaders = running.filter(|run| run.order().role() == Role::Leader);
        let leader = leaders.max_by_key(|run| run.order().hard_state().term).expect("nobody leads");
        let (members, last) = (leader.order().members().clone(), self.checker.last());
        assert!(!members.is_joint(), "{members}");
        for id in members.voters.iter().chain(&members.learners) {
            let run = self.machines.values().filter_map(|machine| machine.run.as_ref());
            let is_it =
                |run: &&Running| run.shell.me.member == *id && run.generation() == generation;
            let run = run.clone().find(is_it);
            let run = run.unwrap_or_else(|| panic!("{id} of {members} does not run"));
            let part =
                if members.voters.contains(id) { MemberRole::Voter } else { MemberRole::Learner };
            let known = run.membership().members().get(id).map(|member| member.part);
            assert_eq!(known, Some(part), "the state says so of {id} among {members}");
            assert_eq!(run.state().index(), last, "{id} lags behind among {members}");
            // If two voters differ, there is no majority to tell which is wrong.
            let has_majority = members.voters.len() >= 3;
            let is_unnoticed = run.shell.is_corrupt && has_majority;
            assert!(!is_unnoticed, "the state of {id} is wrong, unnoticed");
            assert!(run.state().level() <= supported(run.shell.boot), "{id} was not waited for");
            self.checker.check_acknowledged(run);
        }
        for (m, machine) in &self.machines {
            let Some(run) = &machine.run else { panic!("node {m} does not run") };
            let is_out = run.shell.removed.is_some() || run.shell.me.generation < run.generation();
            // A learner of an older generation that no member of this one knows neither sends nor receives frames.
            let is_isolated = run.shell.leader.2.is_none();
            let is_current = run.generation() == generation;
            // A node that was removed before it recovered the space is not believed.
            let survivor = leader.membership().recovery().map(|recovery| &recovery.node);
            let is_apart = leader.membership().members().values().any(|member| {
                Some(&member.node) == survivor
                    && run.membership().removed_peer(&member.peer).is_some()
            });
            let knows = is_current || is_out || is_isolated;
            assert!(knows || is_apart, "node {m} does not know of the recovery");
        }
        for (c, client) in self.clients.iter().enumerate() {
            assert!(client.is_done, "client {c} cannot write when all is well");
        }
        if self.agents.are_used {
            self.check_agents();
        }
        self.check_observers();
        self.checker.check_histories();
    }
}
