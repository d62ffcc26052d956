//! An agent handles its history again, and takes the place of the one before.

use super::outcome::{Outcome, Refusal};
use super::{Agent, State};
use crate::command::{Exchange, Rewind, partition_name};
use std::collections::BTreeSet;

impl State {
    pub(super) fn rewind(&mut self, rewind: &Rewind) -> Outcome {
        let Rewind { agent: name, epoch, seq, from, to } = rewind;
        // A cursor that does not move is checked as that of a transaction.
        if let Some(outcome) = self.check_agent(name, *epoch, *seq, *from, *from) {
            return outcome;
        }
        if to > from {
            return self.refused(Refusal::Malformed);
        }
        let outcome = Outcome::Committed(self.index);
        // Those of a new agent, which have not begun.
        for n in 1..self.parts_of(name).count() as u32 {
            self.agents.entry(partition_name(name, n)).and_modify(|it| it.cursor = *to);
        }
        if let Some(agent) = self.agents.get_mut(name) {
            agent.cursor = *to;
            agent.last = Some((*seq, outcome.clone()));
        }
        outcome
    }

    pub(super) fn exchange(&mut self, exchange: &Exchange) -> Outcome {
        let Exchange { agent, with, predicates, .. } = exchange;
        let of = |(name, _): &(String, u64)| self.agents.get(name).cloned();
        let (Some(one), Some(other)) = (of(agent), of(with)) else {
            return self.refused(Refusal::StaleEpoch);
        };
        // An earlier copy of this command began both epochs.
        if one.epoch == other.epoch && (one.claimed_after, other.claimed_after) == (agent.1, with.1)
        {
            return Outcome::Committed(one.epoch);
        }
        if (one.epoch, other.epoch) != (agent.1, with.1) || agent.0 == with.0 {
            return self.refused(Refusal::StaleEpoch);
        }
        let all = predicates.iter().flat_map(|(one, other)| [one, other]);
        let is_valid = predicates.iter().all(|(one, other)| one.arity == other.arity)
            && all.clone().all(|it| &*it.name != crate::agenda::PLANNED)
            && all.clone().collect::<BTreeSet<_>>().len() == 2 * predicates.len();
        if !is_valid || self.is_partitioned(&agent.0) || self.is_partitioned(&with.0) {
            return self.refused(Refusal::Malformed);
        }
        let invariants = exchange.checked.as_ref().map(|_| crate::invariant::predicate());
        if !self.has_room_for(2 * predicates.len() + 1, all.cloned().chain(invariants)) {
            return self.refused(Refusal::Full(super::bound::PREDICATES));
        }
        if let Some(why) = self.check_exchange(exchange) {
            return self.refused(why);
        }
        self.exchange_invariants(exchange);
        for (one, other) in predicates {
            if let Some(job) = &mut self.snapshot {
                job.complete(&self.kb, one);
                job.complete(&self.kb, other);
            }
            self.kb.exchange(one, other);
        }
        // What was read of these predicates is another's now.
        self.key_versions.raise_all(self.index);
        for ((name, epoch), own, new) in [(agent, &one, &other), (with, &other, &one)] {
            let taken = Agent {
                // Otherwise a standby would take over with the program from before.
                holder: own.holder.clone(),
                epoch: self.index,
                claimed_after: *epoch,
                mode: own.mode,
                program: new.program,
                // The names of its predicates stay.
                declared: own.declared.clone(),
                cursor: new.cursor,
                last: None,
                letters: new.letters.clone(),
                partitioning: Default::default(),
            };
            self.agents.insert(name.clone(), taken);
        }
        Outcome::Committed(self.index)
    }
}
