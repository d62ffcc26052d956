//! Finds out whether what a transaction has read still holds. Each write raises the versions of its keys, and a transaction
//! conflicts if a key that it read has a later version than it does. Versions are kept only back to a floor, and for a declared
//! key only since its declaration; what has read before that is too old to be judged. The caller reports each written and
//! each declared key, with indexes that never decrease.

use super::fact_store::FactStore;
use super::key_versions::KeyVersions;
use super::outcome::Refusal;
use crate::command::{Draft, Op, RangeRead, Transaction};
use crate::kb::key::{self, Key, Keyer};
use crate::kb::{Indicator, Kb, argument_of};
use crate::level::Level;
use crate::migration::applied;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of keys that a [`Refusal::Conflict`] lists.
pub const MAX_CONFLICT_KEYS: usize = 64;

/// When keys were written, and since when that is known.
#[derive(Clone, Debug, Default)]
pub(super) struct Conflicts {
    key_versions: KeyVersions,
    /// For the key of each declared argument, the index from which on its versions are kept.
    declared_since: BTreeMap<u64, u64>,
}

impl Conflicts {
    pub(super) fn key_versions(&self) -> &KeyVersions {
        &self.key_versions
    }

    /// Takes the versions of a snapshot.
    pub(super) fn restore(&mut self, key_versions: KeyVersions) {
        self.key_versions = key_versions;
    }

    /// Notes that a key is written at an index.
    pub(super) fn raise(&mut self, key: Key, index: u64) {
        self.key_versions.raise(key, index);
    }

    /// Has all keys count as written at an index.
    pub(super) fn raise_all(&mut self, index: u64) {
        self.key_versions.raise_all(index);
    }

    /// Notes that the versions of a declared key are kept from an index on.
    pub(super) fn declare(&mut self, key: Key, since: u64) {
        self.declared_since.insert(key.0, since);
    }

    pub(super) fn declared_since(&self, key: Key) -> Option<u64> {
        self.declared_since.get(&key.0).copied()
    }

    pub(super) fn declared_keys(&self) -> usize {
        self.declared_since.len()
    }

    /// Whether a transaction has read by keys whose versions do not reach back to it.
    pub(super) fn is_too_old(&self, transaction: &Transaction) -> bool {
        let Transaction { version, reads, ops, .. } = transaction;
        let has_read = !reads.is_empty() || ops.iter().any(|op| matches!(op, Op::Retract { .. }));
        // Without versions of a key at the time of the read, a conflict could not be detected.
        let mut declared = reads.iter().filter(|&&key| Key(key).is_declared());
        let has_versions = |key| self.declared_since.get(key).is_some_and(|since| since <= version);
        has_read && *version < self.key_versions.floor() || !declared.all(has_versions)
    }

    /// Refuses a transaction that has run before a migration of what it writes, even if it has read nothing.
    pub(super) fn check_migrated(
        &self,
        kb: &Kb,
        level: Level,
        transaction: &Transaction,
    ) -> Option<Refusal> {
        let version = transaction.version;
        if !level.guards_migrations() || !(1..self.key_versions.floor()).contains(&version) {
            return None;
        }
        let written: BTreeSet<_> = transaction.ops.iter().filter_map(Op::written).collect();
        let mut marks =
            written.into_iter().flat_map(|(name, arity)| applied(kb, &Indicator::new(name, arity)));
        marks.any(|(_, index)| version < index).then_some(Refusal::TooOld)
    }

    /// Refuses the transaction at `index` if what it has read or retracts has changed.
    pub(super) fn check(
        &mut self,
        facts: &mut FactStore,
        transaction: &Transaction,
        index: u64,
    ) -> Option<Refusal> {
        let Transaction { version, reads, ops, .. } = transaction;
        let keys = self.stale_keys(facts, *version, reads, ops);
        if let Some(range) =
            RangeRead::all_in(ops).map(|it| it.key()).find(|it| keys.contains(&it.0))
        {
            // The range may become what it was, and a late copy of this command must not commit then.
            self.key_versions.raise(range, index);
        }
        let keys: Vec<u64> = keys.into_iter().take(MAX_CONFLICT_KEYS).collect();
        (!keys.is_empty()).then_some(Refusal::Conflict(keys))
    }

    /// Whether a predicate may have been written after an index. The versions of keys reach back only so far.
    pub(super) fn may_be_written_after(&mut self, predicate: &Indicator, index: u64) -> bool {
        index < self.key_versions.floor()
            || self.key_versions.is_newer(key::whole(predicate).0, index)
    }

    /// Returns the keys that were written since a transaction has read them.
    pub(super) fn stale_keys(
        &mut self,
        facts: &mut FactStore,
        version: u64,
        reads: &[u64],
        ops: &[Op],
    ) -> BTreeSet<u64> {
        let key_versions = &mut self.key_versions;
        let is_stale = |key: &u64| key_versions.is_newer(*key, version);
        let mut keys: BTreeSet<u64> = reads.iter().copied().filter(is_stale).collect();
        for op in ops {
            if let Op::Retract { predicate, order } = op {
                let facts = facts.kb().predicate(predicate);
                if facts.is_none_or(|facts| !facts.contains(*order)) {
                    keys.insert(key::whole(predicate).0);
                }
            }
        }
        for read in RangeRead::all_in(ops) {
            if self.key_versions.is_newer(key::whole(&read.predicate).0, version)
                && facts.has_changed(&read, version)
            {
                keys.insert(read.key().0);
            }
        }
        keys
    }

    /// Returns the keys that a draft writes, or is likely to write when its goal runs again.
    pub(super) fn written_keys(&mut self, facts: &mut FactStore, draft: &Draft) -> BTreeSet<u64> {
        let (mut keys, mut lacks_fact) = (BTreeSet::new(), false);
        for op in &draft.ops {
            let fact = match op {
                Op::Assert { fact, .. } => Some(fact.clone()),
                Op::Retract { predicate, order } => {
                    facts.kb().predicate(predicate).and_then(|of| Some(of.fact(*order)?.bytes))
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
            let declared = facts.kb().predicate(&predicate).map_or(&[][..], |of| of.declared());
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
            keys.extend(self.stale_keys(facts, draft.version, &draft.reads, &draft.ops));
        }
        keys
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::Origin;

    fn reading(key: Key, version: u64) -> Transaction {
        Transaction::new(Origin::Session { id: 1, seq: 1, acked: 0 }, version, vec![key.0], vec![])
    }

    #[test]
    fn only_a_write_after_the_read_conflicts() {
        let (mut conflicts, mut facts) = (Conflicts::default(), FactStore::default());
        let key = key::whole(&Indicator::new("p", 2));
        conflicts.raise(key, 5);
        let refusal = conflicts.check(&mut facts, &reading(key, 4), 9);
        assert_eq!(refusal, Some(Refusal::Conflict(vec![key.0])));
        assert_eq!(conflicts.check(&mut facts, &reading(key, 5), 9), None);
    }

    #[test]
    fn a_read_is_too_old_before_the_declaration_of_its_key_or_the_floor() {
        let mut conflicts = Conflicts::default();
        let key = Keyer::new(&Indicator::new("p", 2), 2).declared();
        assert!(conflicts.is_too_old(&reading(key, 5)));
        conflicts.declare(key, 5);
        assert!(conflicts.is_too_old(&reading(key, 4)) && !conflicts.is_too_old(&reading(key, 5)));
        conflicts.raise_all(6);
        assert!(conflicts.is_too_old(&reading(key, 5)) && !conflicts.is_too_old(&reading(key, 6)));
    }
}
