//! The commands that begin and end epochs: claims, releases, and the swap of an agent with its rebuild.

use super::{Agent, Agents};
use crate::apply::outcome::{Outcome, Refusal};
use crate::command::{Claim, Declaration, Exchange, split_name};
use crate::level::Level;
use std::collections::BTreeMap;

impl Agents {
    /// Applies a claim. `declare` is called with its declarations once nothing else can refuse it.
    pub(in crate::apply) fn claim(
        &mut self,
        claim: Claim,
        index: u64,
        declare: impl FnOnce(&[Declaration]) -> Result<(), Refusal>,
    ) -> Outcome {
        if let Some(agent) = self.by_name.get(&claim.agent) {
            if agent.is_claimed_by(&claim) {
                return Outcome::Committed(agent.epoch);
            }
            if agent.epoch != claim.after {
                return Outcome::Refused(index, Refusal::StaleEpoch);
            }
        } else if claim.after != 0 {
            return Outcome::Refused(index, Refusal::StaleEpoch);
        }
        if split_name(&claim.agent).1 > 0 {
            return self.claim_partition(claim, index);
        }
        let (partitioning, cursor) = match self.partitioning_after(&claim, index) {
            Ok(after) => after,
            Err(why) => return Outcome::Refused(index, why),
        };
        if let Err(why) = declare(&claim.declared) {
            return Outcome::Refused(index, why);
        }
        let new = Agent {
            holder: Some(claim.node.clone()),
            epoch: index,
            claimed_after: claim.after,
            mode: claim.mode,
            program: claim.program,
            declared: claim.declared,
            cursor,
            last: None,
            letters: BTreeMap::new(),
            partitioning,
        };
        if !new.partitioning.is_open {
            self.renew_partitions(&claim.agent, &new);
        }
        match self.by_name.get_mut(&claim.agent) {
            Some(agent) => *agent = Agent { letters: std::mem::take(&mut agent.letters), ..new },
            None => drop(self.by_name.insert(claim.agent, new)),
        }
        Outcome::Committed(index)
    }

    pub(in crate::apply) fn release(&mut self, name: &str, epoch: u64, index: u64) -> Outcome {
        match self.by_name.get_mut(name).filter(|agent| agent.epoch == epoch) {
            Some(agent) => {
                agent.holder = None;
                Outcome::Committed(index)
            }
            None => Outcome::Refused(index, Refusal::StaleEpoch),
        }
    }

    /// Returns the outcome of a swap if it is not to be applied, which may be that of an earlier copy.
    pub(in crate::apply) fn check_swap(
        &self,
        exchange: &Exchange,
        level: Level,
        index: u64,
    ) -> Option<Outcome> {
        let Exchange { agent, with, .. } = exchange;
        let of = |(name, _): &(String, u64)| self.by_name.get(name);
        let (Some(one), Some(other)) = (of(agent), of(with)) else {
            return Some(Outcome::Refused(index, Refusal::StaleEpoch));
        };
        // An earlier copy of this command began both epochs.
        if one.epoch == other.epoch && (one.claimed_after, other.claimed_after) == (agent.1, with.1)
        {
            return Some(Outcome::Committed(one.epoch));
        }
        if (one.epoch, other.epoch) != (agent.1, with.1) || agent.0 == with.0 {
            return Some(Outcome::Refused(index, Refusal::StaleEpoch));
        }
        // Partitions that have ended leave only cursors, and the rebuild's takes the place of all of them.
        let has_partitions = match level.swaps_over_ended_partitions() {
            true => one.partitioning.layout.count > 0,
            false => self.is_partitioned(&agent.0),
        };
        if has_partitions || self.is_partitioned(&with.0) {
            return Some(Outcome::Refused(index, Refusal::Malformed));
        }
        None
    }

    /// Gives each of two agents the other's program, cursor and letters, in a new epoch.
    pub(in crate::apply) fn swap(&mut self, exchange: &Exchange, index: u64) {
        let Exchange { agent, with, .. } = exchange;
        let of = |(name, _): &(String, u64)| self.by_name.get(name).cloned();
        let (Some(one), Some(other)) = (of(agent), of(with)) else { return };
        for ((name, epoch), own, new) in [(agent, &one, &other), (with, &other, &one)] {
            let taken = Agent {
                // Otherwise a standby would take over with the program from before.
                holder: own.holder.clone(),
                epoch: index,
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
            self.by_name.insert(name.clone(), taken);
        }
    }
}
