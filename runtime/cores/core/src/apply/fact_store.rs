//! The facts of a state. A snapshot is written while further commands are applied, and must still have the facts of its own
//! index. So the knowledge base is only changed through [`FactStore`], which hands a fact to the snapshot in progress before
//! it is gone, and counts new facts for packing. The caller checks that a write is allowed and has room, and keeps the
//! versions of the keys that it is told of.

use super::outcome::{Refusal, bound};
use super::packing::{Packer, TableStore};
use super::snapshot::SnapshotJob;
use crate::command::{Declaration, RangeRead};
use crate::kb::key::{Key, Keyer};
use crate::kb::{End, Fact, Indicator, Kb, MAX_KEYS, MAX_PREDICATES, Packing, Plan, Table};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use synod_term::shape;

/// The knowledge base, with what has to follow its changes.
#[derive(Clone, Debug)]
pub(super) struct FactStore {
    kb: Kb,
    /// The snapshot in progress.
    snapshot: Option<SnapshotJob>,
    packer: Packer,
    /// The predicate of the last asserted fact, which is often that of the next one.
    last_predicate: Option<Indicator>,
}

impl Default for FactStore {
    fn default() -> Self {
        // Calls read from replicas. This state is mostly written.
        Self::new(Kb::unindexed())
    }
}

impl FactStore {
    pub(super) fn new(kb: Kb) -> Self {
        Self { kb, snapshot: None, packer: Packer::default(), last_predicate: None }
    }

    pub(super) fn kb(&self) -> &Kb {
        &self.kb
    }

    #[cfg(test)]
    pub(super) fn kb_mut(&mut self) -> &mut Kb {
        &mut self.kb
    }

    pub(super) fn into_kb(self) -> Kb {
        self.kb
    }

    /// See [`Kb::defer_digest`].
    pub(super) fn defer_digest(&mut self, defers: bool) {
        self.kb.defer_digest(defers);
    }

    /// Returns how to find the facts that may match a goal. The indexes that this builds are kept.
    pub(super) fn prepare(&mut self, predicate: &Indicator, goal: &[u8]) -> Plan {
        self.kb.index(predicate);
        self.kb.prepare(predicate, goal)
    }

    /// Whether the facts in a range differ from those that were read at a version.
    pub(super) fn has_changed(&mut self, read: &RangeRead, version: u64) -> bool {
        self.kb.predicate_mut(&read.predicate).is_some_and(|facts| {
            facts.prepare_order(read.range.sorting);
            facts.has_changed(&read.range, version, read.count)
        })
    }

    /// Whether there is room for those of these predicates that are new. `max_len` is an upper bound of their number.
    pub(super) fn has_room_for(
        &self,
        max_len: usize,
        predicates: impl Iterator<Item = Indicator>,
    ) -> bool {
        if self.kb.predicates().len() + max_len <= MAX_PREDICATES {
            return true;
        }
        let new = predicates.filter(|predicate| self.kb.predicate(predicate).is_none());
        let new: BTreeSet<_> = new.collect();
        self.kb.predicates().len() + new.len() <= MAX_PREDICATES
    }

    /// Defines the predicates and keys of a claim, all or none. `on_new` is called with each key that is new.
    pub(super) fn declare(
        &mut self,
        declared: &[Declaration],
        mut on_new: impl FnMut(Key),
    ) -> Result<(), Refusal> {
        let predicates = declared.iter().map(|declaration| declaration.predicate.clone());
        if !self.has_room_for(declared.len(), predicates) {
            return Err(Refusal::Full(bound::PREDICATES));
        }
        if !self.has_room_for_keys(declared) {
            return Err(Refusal::Full(bound::KEYS));
        }
        for Declaration { predicate, keys } in declared {
            self.kb.define(predicate);
            for &argument in keys {
                if self.kb.declare_key(predicate, argument) {
                    on_new(Keyer::new(predicate, argument).declared());
                }
            }
        }
        Ok(())
    }

    /// Whether all these keys are declared.
    pub(super) fn has_keys(&self, declared: &[Declaration]) -> bool {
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

    /// Returns the predicate of a fact, without a new copy of the name if it equals the last one.
    pub(super) fn predicate_of(&mut self, fact: &[u8]) -> Option<Indicator> {
        let (name, arity) = shape::predicate(fact)?;
        let arity = u32::try_from(arity).ok()?;
        if let Some(last) = &self.last_predicate
            && (&*last.name, last.arity) == (name, arity)
        {
            return Some(last.clone());
        }
        let predicate = Indicator::new(name, arity);
        self.last_predicate = Some(predicate.clone());
        Some(predicate)
    }

    /// Adds a fact of a transaction, and returns its clause order. `raise` is called with each key that is written.
    pub(super) fn assert(
        &mut self,
        predicate: &Indicator,
        end: End,
        fact: Fact,
        raise: impl FnMut(Key),
    ) -> i64 {
        self.packer.count(&fact.bytes);
        self.kb.assert_with_keys(predicate, end, fact, raise)
    }

    /// Removes a fact for a transaction. `raise` is called with each key that is written.
    pub(super) fn retract(
        &mut self,
        predicate: &Indicator,
        order: i64,
        raise: impl FnMut(Key),
    ) -> Option<Fact> {
        let fact = self.kb.retract_with_keys(predicate, order, Some(raise))?;
        self.keep_for_snapshot(predicate, order, &fact);
        Some(fact)
    }

    /// Adds a fact that a note writes, and returns its clause order. It raises no keys, and does not bring packing nearer.
    pub(super) fn add_record(&mut self, predicate: &Indicator, fact: Fact) -> i64 {
        self.kb.assert(predicate, End::Last, fact)
    }

    /// As [`Self::add_record`], for a fact that counts towards packing.
    pub(super) fn add_counted_record(&mut self, predicate: &Indicator, fact: Fact) {
        self.packer.count(&fact.bytes);
        self.add_record(predicate, fact);
    }

    /// Retracts a fact that a note has written.
    pub(super) fn drop_record(&mut self, predicate: &Indicator, order: i64) -> Option<Fact> {
        let fact = self.kb.retract(predicate, order)?;
        self.keep_for_snapshot(predicate, order, &fact);
        Some(fact)
    }

    fn keep_for_snapshot(&mut self, predicate: &Indicator, order: i64, fact: &Fact) {
        if let Some(job) = &mut self.snapshot {
            job.keep(predicate, order, fact);
        }
    }

    /// Gives each of two predicates the facts of the other.
    pub(super) fn exchange(&mut self, one: &Indicator, other: &Indicator) {
        if let Some(job) = &mut self.snapshot {
            job.complete(&self.kb, one);
            job.complete(&self.kb, other);
        }
        self.kb.exchange(one, other);
    }

    /// Replaces the snapshot in progress.
    pub(super) fn set_snapshot(&mut self, job: Option<SnapshotJob>) {
        self.snapshot = job;
    }

    pub(super) fn next_snapshot_item(&mut self) -> Option<Bytes> {
        let item = self.snapshot.as_mut()?.step(&self.kb);
        if item.is_none() {
            self.snapshot = None;
        }
        item
    }

    pub(super) fn pack_into(&mut self, store: Arc<dyn TableStore>) {
        self.packer = Packer::new(store);
    }

    pub(super) fn pack(&mut self, index: u64) {
        self.packer.pack(&mut self.kb, index);
    }

    pub(super) fn pack_if_due(&mut self, index: u64) {
        if self.packer.is_due() {
            self.pack(index);
        }
    }

    /// See [`Kb::adopt`].
    pub(super) fn adopt(&mut self, packing: &Packing, table: Arc<Table>) {
        self.kb.adopt(packing, table);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(name: &str, keys: impl IntoIterator<Item = u32>) -> Declaration {
        Declaration { predicate: Indicator::new(name, 20), keys: Vec::from_iter(keys) }
    }

    #[test]
    fn a_key_is_reported_only_when_it_is_new() {
        let (mut facts, mut new) = (FactStore::default(), Vec::new());
        for declared in [keys("p", [2]), keys("p", [2, 3])] {
            facts.declare(&[declared], |key| new.push(key)).unwrap();
        }
        assert_eq!(new, [2, 3].map(|n| Keyer::new(&Indicator::new("p", 20), n).declared()));
        assert!(facts.has_keys(&[keys("p", [3])]) && !facts.has_keys(&[keys("p", [4])]));
    }

    #[test]
    fn a_claim_with_too_many_keys_declares_nothing() {
        let mut facts = FactStore::default();
        let declared = [keys("p", [2]), keys("q", 2..=MAX_KEYS as u32 + 2)];
        assert_eq!(facts.declare(&declared, drop), Err(Refusal::Full(bound::KEYS)));
        assert_eq!(facts.kb().predicates().len(), 0);
    }
}
