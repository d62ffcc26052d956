//! Snapshots: a space's state as items for a file, created while further commands are applied.
//!
//! ```text
//! head, predicates*, sessions*, agents*, letters*, modules*, members*, tickets*, reservations*,
//! answers*, stamps*, facts*, end
//! ```
//! Each item is an array that begins with its kind; `commands.cddl` has the grammar. Facts refer to their predicate by
//! its number in the list of predicates. The facts of a predicate are not ordered: those that are retracted before they
//! were written come last.
//!
//! When a snapshot begins, most of the state is encoded at once, and the key versions (`stamps`) are copied. Facts are
//! then encoded step by step. [`Restore`](super::Restore) reads the items.

use super::State;
use super::items::{self, ITEM_BYTES, MAX_ITEM_ENTRIES, kind};
use crate::kb::{Fact, Indicator, Kb};
use bytes::Bytes;
use std::collections::{BTreeSet, VecDeque};
use synod_term::cbor::Writer;

/// A snapshot in progress.
#[derive(Clone, Debug)]
pub struct SnapshotJob {
    index: u64,
    /// The items before the key versions.
    first_items: VecDeque<Bytes>,
    key_versions: VecDeque<(u64, u64)>,
    /// The predicates with their ends at the index of the snapshot. Facts outside of the ends are newer.
    predicates: Vec<(Indicator, (i64, i64))>,
    /// The number of the current predicate, and the clause order of its last written fact.
    at: usize,
    after: Option<i64>,
    /// Facts that were retracted before they were written.
    retracted: Vec<(usize, i64, Fact)>,
    /// The numbers of predicates whose remaining facts are all among the retracted ones.
    complete: BTreeSet<usize>,
    end: Option<Bytes>,
}

impl SnapshotJob {
    pub(super) fn new(state: &State) -> Self {
        let first_items = items::encode(state);
        let digest = state.digest_with(&first_items);
        let mut end = Writer::new();
        end.array(2).uint(kind::END).bytes(&digest);
        let predicates = state.kb().predicates();
        Self {
            index: state.index(),
            first_items: first_items.into(),
            key_versions: state.conflicts.key_versions().entries(),
            predicates: predicates.map(|(i, predicate)| (i.clone(), predicate.ends())).collect(),
            at: 0,
            after: None,
            retracted: Vec::new(),
            complete: BTreeSet::new(),
            end: Some(end.into_vec().into()),
        }
    }

    /// Returns all items of a snapshot but its facts.
    pub(super) fn without_facts(state: &State) -> Vec<Bytes> {
        let mut job = Self { predicates: Vec::new(), ..Self::new(state) };
        std::iter::from_fn(|| job.step(state.kb())).collect()
    }

    /// The index of the state.
    pub fn index(&self) -> u64 {
        self.index
    }

    /// Keeps a fact that is being retracted, if it belongs to the snapshot and has not been written.
    pub(super) fn keep(&mut self, predicate: &Indicator, order: i64, fact: &Fact) {
        if fact.id.index > self.index {
            return;
        }
        let Ok(place) = self.predicates.binary_search_by(|(known, _)| known.cmp(predicate)) else {
            return;
        };
        let is_written =
            place < self.at || (place == self.at && self.after.is_some_and(|after| order <= after));
        if !is_written && !self.complete.contains(&place) {
            self.retracted.push((place, order, fact.clone()));
        }
    }

    /// Keeps all facts of a predicate that were not written, because others take their place.
    pub(super) fn complete(&mut self, kb: &Kb, predicate: &Indicator) {
        let Ok(place) = self.predicates.binary_search_by(|(known, _)| known.cmp(predicate)) else {
            return;
        };
        if place < self.at || !self.complete.insert(place) {
            return;
        }
        let (below, above) = self.predicates[place].1;
        let after = self.after.filter(|_| place == self.at).unwrap_or(below);
        let facts = kb.predicate(predicate).into_iter().flat_map(|p| p.facts_after(Some(after)));
        let left = facts.take_while(|&(order, _)| order < above);
        self.retracted.extend(left.map(|(order, fact)| (place, order, fact)));
    }

    /// Returns the next item, or `None` when the snapshot is complete.
    pub(super) fn step(&mut self, kb: &Kb) -> Option<Bytes> {
        if let Some(item) = self.first_items.pop_front() {
            return Some(item);
        }
        if !self.key_versions.is_empty() {
            let len = self.key_versions.len().min(MAX_ITEM_ENTRIES);
            let mut w = Writer::new();
            w.array(1 + len).uint(kind::KEY_VERSIONS);
            for (index, key) in self.key_versions.drain(..len) {
                w.array(2).uint(index).uint(key);
            }
            return Some(w.into_vec().into());
        }
        while let Some((indicator, (below, above))) = self.predicates.get(self.at) {
            let after = self.after.unwrap_or(*below);
            let known = kb.predicate(indicator).filter(|_| !self.complete.contains(&self.at));
            let facts = known.into_iter().flat_map(|p| p.facts_after(Some(after)));
            let mut item = FactsItem::new(self.at);
            for (order, fact) in facts.take_while(|&(order, _)| order < *above) {
                self.after = Some(order);
                if item.add(order, &fact) {
                    break;
                }
            }
            if let Some(item) = item.finish() {
                return Some(item);
            }
            self.at += 1;
            self.after = None;
        }
        let Some(&(place, ..)) = self.retracted.last() else { return self.end.take() };
        let mut item = FactsItem::new(place);
        while let Some((_, order, fact)) = self.retracted.pop_if(|(p, ..)| *p == place) {
            if item.add(order, &fact) {
                break;
            }
        }
        item.finish()
    }
}

/// An item with facts of one predicate.
pub(super) struct FactsItem {
    place: usize,
    len: usize,
    facts: Writer,
}

impl FactsItem {
    pub(super) fn new(place: usize) -> Self {
        Self { place, len: 0, facts: Writer::new() }
    }

    /// Adds a fact. Returns whether the item is full.
    pub(super) fn add(&mut self, order: i64, fact: &Fact) -> bool {
        self.len += 1;
        let w = self.facts.array(4).int(order).uint(fact.id.index).uint(u64::from(fact.id.n));
        w.raw(&fact.bytes);
        self.len >= MAX_ITEM_ENTRIES || self.facts.len() > ITEM_BYTES
    }

    pub(super) fn finish(self) -> Option<Bytes> {
        if self.len == 0 {
            return None;
        }
        let mut w = Writer::onto(Vec::with_capacity(self.facts.len() + 24));
        w.array(2 + self.len).uint(kind::FACTS).uint(self.place as u64);
        w.raw(self.facts.as_slice());
        Some(w.into_vec().into())
    }
}
