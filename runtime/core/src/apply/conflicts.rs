//! Whether a transaction can commit, and with which others it would conflict.

use super::outcome::bound;
use super::{MAX_CONFLICT_KEYS, Refusal, State};
use crate::command::{Draft, Op, RangeRead, Transaction};
use crate::kb::key::{self, Key, Keyer};
use crate::kb::{Indicator, argument_of};
use std::collections::BTreeSet;

impl State {
    /// Returns the reason why a transaction must be refused, if there is one.
    pub(super) fn validate(&mut self, transaction: &Transaction) -> Option<Refusal> {
        let Transaction { version, reads, ops, .. } = transaction;
        if *version >= self.index {
            return Some(Refusal::Malformed);
        }
        let has_read = !reads.is_empty() || ops.iter().any(|op| matches!(op, Op::Retract { .. }));
        // Without versions of a key at the time of the read, a conflict could not be detected.
        let mut declared = reads.iter().filter(|&&key| Key(key).is_declared());
        let has_versions = |key| self.declared_since.get(key).is_some_and(|since| since <= version);
        if has_read && *version < self.key_versions.floor() || !declared.all(has_versions) {
            return Some(Refusal::TooOld);
        }
        let written = ops.iter().filter_map(|op| match op {
            Op::Assert { fact, .. } => Indicator::of(fact),
            Op::Retract { .. } | Op::Emit { .. } | Op::Note { .. } => None,
        });
        if !self.has_room_for(ops.len(), written) {
            return Some(Refusal::Full(bound::PREDICATES));
        }
        if let Some(refusal) =
            ops.iter().find_map(|op| self.check_agenda(op).or_else(|| self.check_records(op)))
        {
            return Some(refusal);
        }
        if let Some(refusal) = (self.check_migrated(transaction))
            .or_else(|| self.check_guards(transaction))
            .or_else(|| self.check_agenda_keys(ops))
        {
            return Some(refusal);
        }
        let keys = self.stale_keys(*version, reads, ops);
        if let Some(range) =
            RangeRead::all_in(ops).map(|it| it.key()).find(|it| keys.contains(&it.0))
        {
            // The range may become what it was, and a late copy of this command must not commit then.
            self.key_versions.raise(range, self.index);
        }
        let keys: Vec<u64> = keys.into_iter().take(MAX_CONFLICT_KEYS).collect();
        (!keys.is_empty()).then_some(Refusal::Conflict(keys))
    }

    /// Whether a predicate may have been written after an index. The versions of keys reach back only so far.
    pub fn may_be_written_after(&mut self, predicate: &Indicator, index: u64) -> bool {
        index < self.key_versions.floor()
            || self.key_versions.is_newer(key::whole(predicate).0, index)
    }

    /// Returns the keys that were written since a transaction has read them.
    pub fn stale_keys(&mut self, version: u64, reads: &[u64], ops: &[Op]) -> BTreeSet<u64> {
        let key_versions = &mut self.key_versions;
        let is_stale = |key: &u64| key_versions.is_newer(*key, version);
        let mut keys: BTreeSet<u64> = reads.iter().copied().filter(is_stale).collect();
        for op in ops {
            if let Op::Retract { predicate, order } = op {
                let facts = self.kb.predicate(predicate);
                if facts.is_none_or(|facts| !facts.contains(*order)) {
                    keys.insert(key::whole(predicate).0);
                }
            }
        }
        for read in RangeRead::all_in(ops) {
            if self.key_versions.is_newer(key::whole(&read.predicate).0, version)
                && let Some(facts) = self.kb.predicate_mut(&read.predicate)
            {
                facts.prepare_order(read.range.sorting);
                keys.extend(
                    facts.has_changed(&read.range, version, read.count).then(|| read.key().0),
                );
            }
        }
        keys
    }

    /// Returns the keys that a draft writes, or is likely to write when its goal runs again.
    pub fn written_keys(&mut self, draft: &Draft) -> BTreeSet<u64> {
        let (mut keys, mut lacks_fact) = (BTreeSet::new(), false);
        for op in &draft.ops {
            let fact = match op {
                Op::Assert { fact, .. } => Some(fact.clone()),
                Op::Retract { predicate, order } => {
                    self.kb.predicate(predicate).and_then(|of| Some(of.fact(*order)?.bytes))
                }
                Op::Emit { .. } | Op::Note { .. } => continue,
            };
            let Some((fact, predicate)) =
                fact.as_ref().and_then(|it| Some((it, Indicator::of(it)?)))
            else {
                lacks_fact = true;
                continue;
            };
            keys.insert(key::whole(&predicate).0);
            let declared = self.kb.predicate(&predicate).map_or(&[][..], |of| of.declared());
            for &n in [1].iter().chain(declared) {
                if let Some(argument) = argument_of(fact, n) {
                    keys.extend(
                        Keyer::new(&predicate, n).written(argument).iter().map(|key| key.0),
                    );
                }
            }
        }
        // Whoever has retracted that fact has written its keys.
        if lacks_fact {
            keys.extend(self.stale_keys(draft.version, &draft.reads, &draft.ops));
        }
        keys
    }
}
