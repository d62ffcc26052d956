//! The commands of agents other than transactions: claims, letters and releases.

use crate::apply::outcome::bound;
use crate::apply::{Agent, DeadLetter, Outcome, Refusal, State};
use crate::command::{Claim, Declaration, Letter, split_name, whole_name};
use crate::kb::key::Keyer;
use crate::kb::{Indicator, MAX_KEYS, Position};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};

impl State {
    pub(in crate::apply) fn claim(&mut self, claim: Claim) -> Outcome {
        if let Some(agent) = self.agents.get(&claim.agent) {
            if agent.is_claimed_by(&claim) {
                return Outcome::Committed(agent.epoch);
            }
            if agent.epoch != claim.after {
                return self.refused(Refusal::StaleEpoch);
            }
        } else if claim.after != 0 {
            return self.refused(Refusal::StaleEpoch);
        }
        if split_name(&claim.agent).1 > 0 {
            return self.claim_partition(claim);
        }
        let (partitioning, cursor) = match self.partitioning_after(&claim) {
            Ok(after) => after,
            Err(why) => return self.refused(why),
        };
        let declared = claim.declared.iter().map(|declaration| declaration.predicate.clone());
        if !self.has_room_for(claim.declared.len(), declared) {
            return self.refused(Refusal::Full(bound::PREDICATES));
        }
        if !self.has_room_for_keys(&claim.declared) {
            return self.refused(Refusal::Full(bound::KEYS));
        }
        for Declaration { predicate, keys } in &claim.declared {
            self.kb.define(predicate);
            for &argument in keys {
                if self.kb.declare_key(predicate, argument) {
                    let key = Keyer::new(predicate, argument).declared();
                    self.declared_since.insert(key.0, self.index);
                }
            }
        }
        let new = Agent {
            holder: Some(claim.node.clone()),
            epoch: self.index,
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
        match self.agents.get_mut(&claim.agent) {
            Some(agent) => *agent = Agent { letters: std::mem::take(&mut agent.letters), ..new },
            None => drop(self.agents.insert(claim.agent, new)),
        }
        Outcome::Committed(self.index)
    }

    /// The number of declared keys, which only grows.
    pub fn declared_keys(&self) -> usize {
        self.declared_since.len()
    }

    /// Whether versions of all these keys are kept. A transaction that reads by another key is refused.
    pub fn keeps_versions_of(&self, declared: &[Declaration]) -> bool {
        declared.iter().all(|Declaration { predicate, keys }| {
            let known = self.kb.predicate(predicate).map_or(&[][..], |known| known.declared());
            keys.iter().all(|key| known.contains(key))
        })
    }

    /// Whether versions of all declared keys can be kept. Otherwise all transactions of the agent's engine would be
    /// refused, since it reads by all of them.
    fn has_room_for_keys(&self, declared: &[Declaration]) -> bool {
        let mut all: BTreeMap<&Indicator, BTreeSet<u32>> = BTreeMap::new();
        for Declaration { predicate, keys } in declared {
            let known = self.kb.predicate(predicate).map(|known| known.declared());
            let all = all.entry(predicate).or_default();
            let valid = keys.iter().filter(|key| predicate.may_declare(**key));
            all.extend(known.unwrap_or_default().iter().chain(valid));
        }
        all.values().all(|keys| keys.len() <= MAX_KEYS)
    }

    pub(in crate::apply) fn letter(&mut self, letter: Letter) -> Outcome {
        let Letter { agent: name, epoch, seq, from, to, event, reason, time } = letter;
        if let Some(outcome) = self.check_agent(&name, epoch, seq, from, to) {
            return outcome;
        }
        let (index, mut outcome) = (self.index, self.refused(Refusal::Conflict(Vec::new())));
        let position = match to.n.checked_sub(1) {
            // A trigger without a position gets that of the letter.
            _ if from >= to => Position { index, n: 0 },
            // The event is the last one before the new cursor. It need not be the first one after the old cursor.
            Some(n) => Position { n, ..to },
            None => from,
        };
        // Another partition may have taken the last room since the sender has looked.
        let fits = |it: &&mut Agent| {
            it.partitioning.layout.count == 0 || it.has_room_for_letter(position, event.len())
        };
        if let Some(agent) = self.agents.get_mut(whole_name(&name)).filter(fits) {
            let event = Bytes::copy_from_slice(&event);
            agent.add_letter(position, DeadLetter { event, reason, index, time });
            outcome = Outcome::Committed(index);
        }
        if let Some(agent) = self.agents.get_mut(&name) {
            if let Outcome::Committed(_) = outcome {
                agent.cursor = to;
            }
            agent.last = Some((seq, outcome.clone()));
        }
        self.remove_passed_results(&name);
        outcome
    }

    pub(in crate::apply) fn release(&mut self, name: &str, epoch: u64) -> Outcome {
        match self.agents.get_mut(name).filter(|agent| agent.epoch == epoch) {
            Some(agent) => {
                agent.holder = None;
                Outcome::Committed(self.index)
            }
            None => self.refused(Refusal::StaleEpoch),
        }
    }
}
