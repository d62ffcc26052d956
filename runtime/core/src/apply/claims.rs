//! The commands of agents other than transactions: claims, letters and releases.

use super::outcome::bound;
use super::{Agent, DeadLetter, MAX_AGENTS, Outcome, Refusal, State};
use crate::command::{Claim, Declaration, Letter};
use crate::kb::key::Keyer;
use crate::kb::{Indicator, MAX_KEYS, Position};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};

impl State {
    pub(super) fn claim(&mut self, claim: Claim) -> Outcome {
        if let Some(agent) = self.agents.get(&claim.agent) {
            if agent.is_claimed_by(&claim) {
                return Outcome::Committed(agent.epoch);
            }
            if agent.epoch != claim.after {
                return self.refused(Refusal::StaleEpoch);
            }
        } else if claim.after != 0 {
            return self.refused(Refusal::StaleEpoch);
        } else if self.agents.len() >= MAX_AGENTS {
            return self.refused(Refusal::Full(bound::AGENTS));
        }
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
            // A new agent does not handle earlier events.
            cursor: Position { index: self.index, n: 0 },
            last: None,
            letters: BTreeMap::new(),
        };
        match self.agents.get_mut(&claim.agent) {
            Some(agent) => {
                let (cursor, letters) = (agent.cursor, std::mem::take(&mut agent.letters));
                *agent = Agent { cursor, letters, ..new };
            }
            None => drop(self.agents.insert(claim.agent, new)),
        }
        Outcome::Committed(self.index)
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
            let valid = keys.iter().filter(|key| (2..=predicate.arity).contains(key));
            all.extend(known.unwrap_or_default().iter().chain(valid));
        }
        all.values().all(|keys| keys.len() <= MAX_KEYS)
    }

    pub(super) fn letter(&mut self, letter: Letter) -> Outcome {
        let Letter { agent: name, epoch, seq, from, to, event, reason, time } = letter;
        if let Some(outcome) = self.check_agent(&name, epoch, seq, from, to) {
            return outcome;
        }
        let outcome = Outcome::Committed(self.index);
        let index = self.index;
        if let Some(agent) = self.agents.get_mut(&name) {
            let event = Bytes::copy_from_slice(&event);
            let position = match to.n.checked_sub(1) {
                // A trigger without a position gets that of the letter.
                _ if from >= to => Position { index, n: 0 },
                // The event is the last one before the new cursor. It need not be the first one after the old cursor.
                Some(n) => Position { n, ..to },
                None => from,
            };
            agent.add_letter(position, DeadLetter { event, reason, index, time });
            agent.cursor = to;
            agent.last = Some((seq, outcome.clone()));
        }
        outcome
    }

    pub(super) fn release(&mut self, name: &str, epoch: u64) -> Outcome {
        match self.agents.get_mut(name).filter(|agent| agent.epoch == epoch) {
            Some(agent) => {
                agent.holder = None;
                Outcome::Committed(self.index)
            }
            None => self.refused(Refusal::StaleEpoch),
        }
    }
}
