//! The facts of one predicate, and how to find those that may match a call.

use super::index::ArgumentIndex;
use super::key::{self, Binding, Key, Keyer};
use super::{Fact, Indicator, argument_of};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::ops::Bound;

/// The number of scans that an index of a bound argument would have avoided before the index is built.
const SCANS_BEFORE_INDEX: u32 = 8;
/// The number of facts below which a scan is faster than an index.
const FACTS_BEFORE_INDEX: usize = 64;

/// The facts of one predicate.
#[derive(Clone, Debug)]
pub struct Predicate {
    pub(super) whole: Key,
    /// The clause order of the next `asserta/1`.
    pub(super) below: i64,
    /// The clause order of the next `assertz/1`.
    pub(super) above: i64,
    pub(super) facts: BTreeMap<i64, Fact>,
    /// The index of the first argument, then those of declared keys, then those that scans have led to.
    indexes: Vec<ArgumentIndex>,
    declared: Vec<u32>,
    /// For each argument, the number of scans in which it was bound and not indexed.
    scans: Vec<u32>,
    /// Whether the indexes only compute keys, and contain no facts.
    is_unindexed: bool,
    /// Whether each call reads the whole predicate.
    is_read_whole: bool,
}

impl Predicate {
    /// The counters of a new predicate.
    pub(crate) const ENDS: (i64, i64) = (-1, 0);

    pub(super) fn new(indicator: &Indicator, is_unindexed: bool) -> Self {
        let first = (indicator.arity > 0).then(|| ArgumentIndex::new(Keyer::new(indicator, 1), 1));
        Self {
            whole: key::whole(indicator),
            below: Self::ENDS.0,
            above: Self::ENDS.1,
            facts: BTreeMap::new(),
            indexes: first.into_iter().collect(),
            declared: Vec::new(),
            scans: Vec::new(),
            is_unindexed,
            is_read_whole: false,
        }
    }

    /// Has each call read the whole predicate, because its keys are not those of the stored facts.
    pub(super) fn read_whole(&mut self) {
        self.is_read_whole = true;
    }

    /// The number of facts.
    pub fn len(&self) -> usize {
        self.facts.len()
    }

    /// Whether there are no facts.
    pub fn is_empty(&self) -> bool {
        self.facts.is_empty()
    }

    /// The clause orders of the next `asserta/1` and the next `assertz/1`.
    pub fn ends(&self) -> (i64, i64) {
        (self.below, self.above)
    }

    /// The declared key arguments, in the order of declaration.
    pub fn declared(&self) -> &[u32] {
        &self.declared
    }

    /// The fact with this clause order.
    pub fn fact(&self, order: i64) -> Option<&Fact> {
        self.facts.get(&order)
    }

    /// The facts after `after`, in clause order.
    pub fn facts_after(&self, after: Option<i64>) -> impl Iterator<Item = (i64, &Fact)> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.facts.range((from, Bound::Unbounded)).map(|(&order, fact)| (order, fact))
    }

    /// Returns how to find the facts that may match `goal`, and which keys that reads.
    pub fn plan(&self, goal: &[u8]) -> Plan {
        // The argument that is bound furthest, or the first of several.
        let mut lookup: Option<(Binding, &ArgumentIndex, &[u8])> = None;
        let mut reads = None;
        for (n, index) in self.indexes.iter().enumerate() {
            let Some(argument) = argument_of(goal, index.argument()) else { continue };
            let binding = Binding::of(argument);
            if binding > lookup.map_or(Binding::Unbound, |(best, ..)| best) {
                lookup = Some((binding, index, argument));
            }
            // Indexes that scans have led to differ between replicas, so validation must not depend on them.
            if n < self.validated_indexes() {
                reads = lookup;
            }
        }
        let keys = |(_, index, argument): (Binding, &ArgumentIndex, &[u8])| {
            (index.argument(), index.keyer().read(argument))
        };
        let lookup = lookup.map(keys).filter(|_| !self.is_unindexed);
        let reads = reads.map(|best| match (best.1, lookup) {
            (index, Some((by, keys))) if by == index.argument() => (index, keys),
            (index, _) => (index, keys(best).1),
        });
        let reads = match reads.filter(|_| !self.is_read_whole) {
            None => Reads::Whole(self.whole),
            Some((index, keys)) if index.argument() == 1 => Reads::Keys(self.whole, keys),
            Some((index, keys)) => Reads::Keys(self.whole, keys.and(index.keyer().declared())),
        };
        Plan { lookup, reads }
    }

    /// The clause orders after `after` that a plan finds, ascending, at most `max`.
    pub fn orders(&self, plan: &Plan, after: Option<i64>, max: usize) -> Vec<i64> {
        match self.index(plan) {
            Some((index, keys)) => index.orders(keys, after, max),
            None => self.facts_after(after).take(max).map(|(order, _)| order).collect(),
        }
    }

    /// Like [`Predicate::orders`], with the facts.
    pub(crate) fn find(&self, plan: &Plan, after: Option<i64>, max: usize) -> Vec<(i64, &Bytes)> {
        let Some((index, keys)) = self.index(plan) else {
            let behind = self.facts_after(after).take(max);
            return behind.map(|(order, fact)| (order, &fact.bytes)).collect();
        };
        let orders = index.orders(keys, after, max).into_iter();
        orders.filter_map(|order| Some((order, &self.facts.get(&order)?.bytes))).collect()
    }

    fn index(&self, plan: &Plan) -> Option<(&ArgumentIndex, key::Keys)> {
        let (argument, keys) = plan.lookup?;
        Some((self.indexes.iter().find(|index| index.argument() == argument)?, keys))
    }

    /// Records that a call of `goal` required a scan. An argument that calls often need is then indexed.
    pub(super) fn record_scan(&mut self, indicator: &Indicator, goal: &[u8]) {
        if self.is_unindexed || self.len() < FACTS_BEFORE_INDEX {
            return;
        }
        self.scans.resize(indicator.arity as usize, 0);
        let mut wanted = None;
        for (argument, count) in (1u32..).zip(&mut self.scans) {
            if argument_of(goal, argument).map(Binding::of) == Some(Binding::Ground) {
                *count += 1;
                if *count >= SCANS_BEFORE_INDEX {
                    *count = 0;
                    wanted = Some(argument);
                    break;
                }
            }
        }
        if let Some(argument) = wanted {
            self.add_index(indicator, argument);
        }
    }

    /// Declares a key argument. Returns `false` if it is already declared.
    pub(super) fn declare(&mut self, indicator: &Indicator, argument: u32) -> bool {
        if self.declared.contains(&argument) {
            return false;
        }
        let place = self.validated_indexes();
        self.add_index(indicator, argument);
        if let Some(at) = self.indexes.iter().position(|index| index.argument() == argument) {
            self.indexes[place..=at].rotate_right(1);
        }
        self.declared.push(argument);
        true
    }

    /// Adds a fact, and calls `raise` with each key that it writes.
    pub(super) fn insert(&mut self, order: i64, fact: Fact, raise: impl FnMut(Key)) {
        self.write::<true>(order, &fact, raise);
        self.facts.insert(order, fact);
    }

    /// Adds facts, in ascending order, to an empty predicate.
    pub(super) fn fill(&mut self, facts: Vec<(i64, Fact)>) {
        if let (Some((first, _)), Some((last, _))) = (facts.first(), facts.last()) {
            self.reach(*first, *last);
        }
        let indexes = self.indexes.iter_mut().filter(|_| !self.is_unindexed);
        for index in indexes {
            index.fill(facts.iter().map(|(order, fact)| (*order, &fact.bytes)));
        }
        // Building a map from ascending entries is faster than inserting them.
        self.facts = facts.into_iter().collect();
    }

    /// Removes a fact, and calls `raise` with each key that it had written.
    pub(super) fn remove(&mut self, order: i64, raise: impl FnMut(Key)) -> Option<Fact> {
        let fact = self.facts.remove(&order)?;
        self.write::<false>(order, &fact, raise);
        Some(fact)
    }

    /// Adds a fact to the indexes or removes it from them. Both raise the same keys.
    fn write<const ADDS: bool>(&mut self, order: i64, fact: &Fact, mut raise: impl FnMut(Key)) {
        raise(self.whole);
        let validated = self.validated_indexes();
        for (n, index) in self.indexes.iter_mut().enumerate() {
            let raise = |key| {
                if n < validated {
                    raise(key);
                }
            };
            match (self.is_unindexed, ADDS) {
                (true, _) => index.written(&fact.bytes, raise),
                (false, true) => index.insert(&fact.bytes, order, raise),
                (false, false) => index.remove(&fact.bytes, order, raise),
            }
        }
    }

    /// Extends the counters so that no order from `first` to `last` is used again.
    pub(super) fn reach(&mut self, first: i64, last: i64) {
        self.below = self.below.min(first.saturating_sub(1));
        self.above = self.above.max(last.saturating_add(1));
    }

    /// The number of indexes whose keys take part in validation.
    fn validated_indexes(&self) -> usize {
        self.indexes.len().min(1 + self.declared.len())
    }

    /// Builds the indexes if there are none.
    pub(super) fn build_indexes(&mut self) {
        if std::mem::take(&mut self.is_unindexed) {
            for index in &mut self.indexes {
                index.fill(self.facts.iter().map(|(&order, fact)| (order, &fact.bytes)));
            }
        }
    }

    fn add_index(&mut self, indicator: &Indicator, argument: u32) {
        if self.indexes.iter().any(|index| index.argument() == argument) {
            return;
        }
        let mut index = ArgumentIndex::new(Keyer::new(indicator, argument), argument);
        if !self.is_unindexed {
            index.fill(self.facts.iter().map(|(&order, fact)| (order, &fact.bytes)));
        }
        self.indexes.push(index);
    }
}

/// How to find the facts that may match a call.
#[derive(Clone, Copy, Debug)]
pub struct Plan {
    /// The indexed argument and the keys to look up; `None` for a scan.
    lookup: Option<(u32, key::Keys)>,
    /// The keys that the call reads.
    pub reads: Reads,
}

impl Plan {
    /// Whether all facts of the predicate have to be scanned.
    pub fn is_scan(&self) -> bool {
        self.lookup.is_none()
    }

    /// The indexed argument, counted from 1, and the keys to look up.
    pub(crate) fn lookup(&self) -> Option<(u32, key::Keys)> {
        self.lookup
    }
}

/// The keys that a call reads, for validation.
#[derive(Clone, Copy, Debug)]
pub enum Reads {
    /// The whole predicate.
    Whole(Key),
    /// These keys. The first is the key of the predicate, which replaces the others if there are too many.
    Keys(Key, key::Keys),
}
