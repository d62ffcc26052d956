//! The facts of one predicate, and how to find those that may match a call.

use super::index::ArgumentIndex;
use super::key::{self, Binding, Key, Keyer};
use super::sorting::{ORDERED, OrderedIndex, Sorting};
use super::table::Layer;
use super::{Fact, Indicator, argument_of};
use bytes::Bytes;
use std::cmp::Reverse;
use std::collections::binary_heap::PeekMut;
use std::collections::{BTreeMap, BinaryHeap};
use std::ops::Bound;
use std::sync::{Arc, Weak};

/// The number of scans that an index of a bound argument would have avoided before the index is built.
const SCANS_BEFORE_INDEX: u32 = 8;
/// The number of facts below which a scan is faster than an index.
const FACTS_BEFORE_INDEX: usize = 64;

/// What a fact takes in memory beside its bytes.
pub const FACT_OVERHEAD: usize = 100;

/// The facts of one predicate.
#[derive(Clone, Debug)]
pub struct Predicate {
    pub(super) indicator: Indicator,
    pub(super) whole: Key,
    /// Shared by all states of it in which a clause order means the same fact.
    pub(super) lineage: Arc<()>,
    /// The clause order of the next `asserta/1`.
    pub(super) below: i64,
    /// The clause order of the next `assertz/1`.
    pub(super) above: i64,
    /// The facts in tables, by their first clause orders.
    pub(crate) layers: Vec<Layer>,
    /// The other facts, and the memory that they take.
    pub(crate) loose: BTreeMap<i64, Fact>,
    pub(super) loose_bytes: usize,
    /// The ordered indexes of loose facts that were needed.
    pub(super) ordered: Vec<OrderedIndex>,
    /// Of loose facts: the index of the first argument, then those of declared keys, then those that scans have led to.
    indexes: Vec<ArgumentIndex>,
    declared: Vec<u32>,
    /// For each argument, the number of scans in which it was bound and not indexed.
    scans: Vec<u32>,
    /// Whether the indexes only compute keys, and contain no facts.
    is_unindexed: bool,
    /// Whether each call reads the whole predicate.
    pub(crate) is_read_whole: bool,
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
            indicator: indicator.clone(),
            lineage: Arc::default(),
            layers: Vec::new(),
            loose: BTreeMap::new(),
            loose_bytes: 0,
            ordered: Vec::new(),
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
        self.loose.len() + self.layers.iter().map(|layer| layer.len).sum::<usize>()
    }

    /// Whether there are no facts.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The clause orders of the next `asserta/1` and the next `assertz/1`.
    pub fn ends(&self) -> (i64, i64) {
        (self.below, self.above)
    }

    /// The declared key arguments, in the order of declaration. Ordered ones have [`ORDERED`] added.
    pub fn declared(&self) -> &[u32] {
        &self.declared
    }

    /// The fact with this clause order.
    pub fn fact(&self, order: i64) -> Option<Fact> {
        let stored = || self.layers.iter().find_map(|it| Some(it.fact(it.slot(order)?)));
        self.loose.get(&order).cloned().or_else(stored)
    }

    /// Returns the encoded fact with a clause order, without reading its id.
    pub(super) fn term(&self, order: i64) -> Option<Bytes> {
        let stored = || self.layers.iter().find_map(|it| Some(it.term(it.slot(order)?)));
        self.loose.get(&order).map(|fact| fact.bytes.clone()).or_else(stored)
    }

    /// Whether there is a fact with this clause order.
    pub fn contains(&self, order: i64) -> bool {
        self.loose.contains_key(&order) || self.layers.iter().any(|it| it.slot(order).is_some())
    }

    /// The facts after `after`, in clause order.
    pub fn facts_after(&self, after: Option<i64>) -> impl Iterator<Item = (i64, Fact)> {
        self.scan(after, Fact::clone, Layer::fact)
    }

    /// Their clause orders alone.
    pub fn orders_after(&self, after: Option<i64>) -> impl Iterator<Item = i64> {
        self.scan(after, |_| (), |_, _| ()).map(|(order, ())| order)
    }

    /// Identifies the states of this predicate in which a clause order means the same fact.
    pub fn lineage(&self) -> Weak<()> {
        Arc::downgrade(&self.lineage)
    }

    /// The clause orders after `after`, each with what is needed of its fact, which is either loose or in a table.
    fn scan<T>(
        &self,
        after: Option<i64>,
        of_loose: impl Fn(&Fact) -> T,
        of_stored: impl Fn(&Layer, usize) -> T,
    ) -> impl Iterator<Item = (i64, T)> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let mut loose = self.loose.range((from, Bound::Unbounded)).peekable();
        let head = |n: usize, slot| Some(Reverse((self.layers[n].first_from(slot)?, n)));
        let layers = self.layers.iter().enumerate();
        let mut heads: BinaryHeap<_> =
            layers.filter_map(|(n, it)| head(n, it.slot_after(after))).collect();
        std::iter::from_fn(move || {
            let stored = heads.peek().map_or(i64::MAX, |Reverse(((order, _), _))| *order);
            if let Some((order, fact)) = loose.next_if(|(order, _)| **order < stored) {
                return Some((*order, of_loose(fact)));
            }
            let mut first = heads.peek_mut()?;
            let Reverse(((order, slot), n)) = *first;
            match head(n, slot + 1) {
                Some(next) => *first = next,
                None => drop(PeekMut::pop(first)),
            }
            Some((order, of_stored(&self.layers[n], slot)))
        })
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
        let lacks_key = lookup.is_some() && reads.is_none();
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
        Plan { lookup, reads, lacks_key }
    }

    /// Like [`Predicate::plan`], for a call that is made: it builds the indexes that the plan needs.
    pub(super) fn prepare(&mut self, goal: &[u8]) -> Plan {
        let mut plan = self.plan(goal);
        if plan.is_scan() {
            self.record_scan(goal);
            plan = self.plan(goal);
        }
        plan.lookup.into_iter().for_each(|(argument, _)| self.prepare_key(argument));
        plan
    }

    /// Like [`Predicate::prepare`], if there is nothing to build and no scan.
    pub(crate) fn prepared(&self, goal: &[u8]) -> Option<Plan> {
        let plan = self.plan(goal);
        let (argument, _) = plan.lookup?;
        let is_ready = |layer: &Layer| Sorting::of(argument).all(|it| layer.has_index(it));
        self.layers.iter().all(is_ready).then_some(plan)
    }

    /// Builds the index of an argument for tables that lack it.
    pub(crate) fn prepare_key(&mut self, argument: u32) {
        for layer in &mut self.layers {
            Sorting::of(argument).for_each(|sorting| layer.prepare(&self.indicator, sorting));
        }
    }

    /// The clause orders after `after` that a prepared plan finds, ascending, at most `max`.
    pub fn orders(&self, plan: &Plan, after: Option<i64>, max: usize) -> Vec<i64> {
        let Some((index, keys)) = self.index(plan) else {
            return self.orders_after(after).take(max).collect();
        };
        let mut orders = index.orders(keys, after, max);
        for layer in self.layers.iter().filter(|layer| Some(layer.ends.1) > after) {
            if orders.len() >= max && orders.last() < Some(&layer.ends.0) {
                break;
            }
            keys.iter()
                .enumerate()
                .for_each(|key| layer.find((index.argument(), key), after, max, &mut orders));
            orders.sort();
            orders.dedup();
            orders.truncate(max);
        }
        orders
    }

    /// Like [`Predicate::orders`], with the facts.
    pub(crate) fn find(&self, plan: &Plan, after: Option<i64>, max: usize) -> Vec<(i64, Bytes)> {
        if plan.is_scan() {
            return self.scan(after, |fact| fact.bytes.clone(), Layer::term).take(max).collect();
        }
        let orders = self.orders(plan, after, max).into_iter();
        orders.filter_map(|order| Some((order, self.term(order)?))).collect()
    }

    /// The number of facts under a key of a prepared argument.
    pub(crate) fn count(&self, argument: u32, key: Key) -> usize {
        let loose = self.indexes.iter().filter(|index| index.argument() == argument);
        let stored = self.layers.iter().map(|layer| layer.count(argument, key));
        loose.map(|index| index.count(key)).chain(stored).sum()
    }

    /// Takes over the indexes that calls of an older state have led to.
    pub fn inherit(&mut self, older: &Self) {
        older.indexes.iter().for_each(|index| self.add_index(index.argument()));
        for layer in &mut self.layers {
            older.layers.iter().for_each(|older| layer.inherit(older));
        }
    }

    fn index(&self, plan: &Plan) -> Option<(&ArgumentIndex, key::Keys)> {
        let (argument, keys) = plan.lookup?;
        Some((self.indexes.iter().find(|index| index.argument() == argument)?, keys))
    }

    /// Records that a call of `goal` required a scan. An argument that calls often need is then indexed.
    fn record_scan(&mut self, goal: &[u8]) {
        if self.is_unindexed || self.len() < FACTS_BEFORE_INDEX {
            return;
        }
        self.scans.resize(self.indicator.arity as usize, 0);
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
            self.add_index(argument);
        }
    }

    /// Declares a key argument. Returns `false` if it is already declared.
    pub(super) fn declare(&mut self, argument: u32) -> bool {
        if self.declared.contains(&argument) {
            return false;
        }
        let place = self.validated_indexes();
        if argument < ORDERED {
            self.add_index(argument);
        }
        if let Some(at) = self.indexes.iter().position(|index| index.argument() == argument) {
            self.indexes[place..=at].rotate_right(1);
        }
        self.declared.push(argument);
        true
    }

    /// Adds a fact, and calls `raise` with each key that it writes.
    pub(super) fn insert(&mut self, order: i64, fact: Fact, raise: impl FnMut(Key)) {
        self.write::<true>(order, &fact, raise);
        self.ordered.iter_mut().for_each(|index| index.insert(&fact.bytes, order));
        self.loose_bytes += FACT_OVERHEAD + fact.bytes.len();
        self.loose.insert(order, fact);
    }

    /// Replaces the facts that are outside of tables.
    pub(super) fn set_loose(&mut self, facts: BTreeMap<i64, Fact>) {
        self.loose_bytes = facts.values().map(|fact| FACT_OVERHEAD + fact.bytes.len()).sum();
        for index in self.indexes.iter_mut().filter(|_| !self.is_unindexed) {
            *index = ArgumentIndex::new(*index.keyer(), index.argument());
            index.fill(facts.iter().map(|(order, fact)| (*order, &fact.bytes)));
        }
        (self.loose, self.ordered) = (facts, Vec::new());
    }

    pub(crate) fn add_layer(&mut self, layer: Layer) {
        if layer.len > 0 {
            self.layers.insert(self.layers.partition_point(|it| it.ends < layer.ends), layer);
        }
    }

    /// Removes a fact, and calls `raise` with each key that it had written.
    pub(super) fn remove(&mut self, order: i64, raise: Option<impl FnMut(Key)>) -> Option<Fact> {
        let Some(fact) = self.loose.remove(&order) else {
            let (slot, layer) =
                self.layers.iter_mut().find_map(|it| Some((it.slot(order)?, it)))?;
            layer.remove(slot);
            let fact = layer.fact(slot);
            if let Some(mut raise) = raise {
                raise(self.whole);
                let validated = &self.indexes[..self.validated_indexes()];
                validated.iter().for_each(|index| index.written(&fact.bytes, &mut raise));
            }
            return Some(fact);
        };
        let mut raise = raise;
        self.write::<false>(order, &fact, |key| raise.iter_mut().for_each(|raise| raise(key)));
        self.ordered.iter_mut().for_each(|index| index.remove(&fact.bytes, order));
        self.loose_bytes -= FACT_OVERHEAD + fact.bytes.len();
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
        self.indexes.len().min(1 + self.declared.iter().filter(|key| **key < ORDERED).count())
    }

    /// Builds the indexes if there are none.
    pub(super) fn build_indexes(&mut self) {
        if std::mem::take(&mut self.is_unindexed) {
            for index in &mut self.indexes {
                index.fill(self.loose.iter().map(|(&order, fact)| (order, &fact.bytes)));
            }
        }
    }

    fn add_index(&mut self, argument: u32) {
        if self.indexes.iter().any(|index| index.argument() == argument) {
            return;
        }
        let mut index = ArgumentIndex::new(Keyer::new(&self.indicator, argument), argument);
        if !self.is_unindexed {
            index.fill(self.loose.iter().map(|(&order, fact)| (order, &fact.bytes)));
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
    /// Whether only an index that scans have led to serves the call.
    pub(crate) lacks_key: bool,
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
