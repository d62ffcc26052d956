//! The index of one argument: from keys to the clause orders of facts.

use super::argument_of;
use super::key::{Key, KeyHash, Keyer, Keys};
use bytes::Bytes;
use std::collections::{BTreeSet, HashMap};
use std::ops::Bound;

/// An index of the facts of a predicate by one argument.
#[derive(Clone, Debug)]
pub(crate) struct ArgumentIndex {
    keyer: Keyer,
    /// Counted from 1.
    argument: u32,
    /// The clause orders under each key. The map is never iterated.
    by_key: HashMap<u64, Orders, KeyHash>,
}

/// The clause orders under one key: one for most keys.
#[derive(Clone, Debug)]
enum Orders {
    One(i64),
    Many(BTreeSet<i64>),
}

impl ArgumentIndex {
    pub(crate) fn new(keyer: Keyer, argument: u32) -> Self {
        Self { keyer, argument, by_key: HashMap::default() }
    }

    /// The indexed argument, counted from 1.
    pub(crate) fn argument(&self) -> u32 {
        self.argument
    }

    /// Computes the keys of the argument.
    pub(crate) fn keyer(&self) -> &Keyer {
        &self.keyer
    }

    /// Adds many facts at once, which is faster than one by one.
    pub(crate) fn fill<'a>(&mut self, facts: impl ExactSizeIterator<Item = (i64, &'a Bytes)>) {
        self.by_key.reserve(facts.len());
        let mut entries = Vec::with_capacity(facts.len());
        for (order, fact) in facts {
            if let Some(value) = argument_of(fact, self.argument) {
                entries.extend(self.keyer.written(value).iter().map(|key| (key.0, order)));
            }
        }
        // Sorted by the buckets of the table, because random access to a large one is slow.
        let buckets = self.by_key.capacity().next_power_of_two() as u64;
        entries.sort_unstable_by_key(|&(key, order)| (key & (buckets - 1), order));
        entries.into_iter().for_each(|(key, order)| self.add(key, order));
    }

    /// Calls `raise` with each key that a fact writes, without adding the fact.
    pub(crate) fn written(&self, fact: &[u8], raise: impl FnMut(Key)) {
        if let Some(value) = argument_of(fact, self.argument) {
            self.keyer.written(value).iter().for_each(raise);
        }
    }

    /// Adds a fact, and calls `raise` with each key that it writes.
    pub(crate) fn insert(&mut self, fact: &[u8], order: i64, mut raise: impl FnMut(Key)) {
        let Some(value) = argument_of(fact, self.argument) else { return };
        for key in self.keyer.written(value).iter() {
            raise(key);
            self.add(key.0, order);
        }
    }

    fn add(&mut self, key: u64, order: i64) {
        self.by_key.entry(key).and_modify(|set| set.insert(order)).or_insert(Orders::One(order));
    }

    /// Removes a fact, and calls `raise` with each key that it had written.
    pub(crate) fn remove(&mut self, fact: &[u8], order: i64, mut raise: impl FnMut(Key)) {
        let Some(value) = argument_of(fact, self.argument) else { return };
        for key in self.keyer.written(value).iter() {
            raise(key);
            if self.by_key.get_mut(&key.0).is_some_and(|set| set.remove(order)) {
                self.by_key.remove(&key.0);
            }
        }
    }

    /// The number of facts under a key.
    pub(crate) fn count(&self, key: Key) -> usize {
        self.by_key
            .get(&key.0)
            .map_or(0, |it| if let Orders::Many(all) = it { all.len() } else { 1 })
    }

    /// The clause orders after `after` under any of the keys, ascending, at most `max`.
    pub(crate) fn orders(&self, keys: Keys, after: Option<i64>, max: usize) -> Vec<i64> {
        let mut under = keys.iter().filter_map(|key| self.by_key.get(&key.0));
        let Some(first) = under.next() else { return Vec::new() };
        let Some(second) = under.next() else { return first.after(after).take(max).collect() };
        let mut all: Vec<_> = [first, second]
            .into_iter()
            .chain(under)
            .map(|set| set.after(after).peekable())
            .collect();
        let mut orders = Vec::new();
        while orders.len() < max {
            let next = all.iter_mut().filter_map(|set| set.peek().copied()).min();
            let Some(next) = next else { break };
            // A fact is under only one key of a call, but two keys may have the same hash.
            for set in &mut all {
                set.next_if_eq(&next);
            }
            orders.push(next);
        }
        orders
    }
}

impl Orders {
    fn insert(&mut self, order: i64) {
        match self {
            Self::One(other) if *other == order => {}
            Self::One(other) => *self = Self::Many(BTreeSet::from([*other, order])),
            Self::Many(orders) => drop(orders.insert(order)),
        }
    }

    /// Removes an order, and returns whether none is left.
    fn remove(&mut self, order: i64) -> bool {
        match self {
            Self::One(other) => *other == order,
            Self::Many(orders) => {
                orders.remove(&order);
                if let (Some(&last), 1) = (orders.first(), orders.len()) {
                    *self = Self::One(last);
                }
                false
            }
        }
    }

    fn after(&self, after: Option<i64>) -> impl Iterator<Item = i64> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let (one, many) = match self {
            Self::One(order) => (Some(*order), None),
            Self::Many(orders) => (None, Some(orders.range((from, Bound::Unbounded)).copied())),
        };
        let one = one.filter(|&order| after.is_none_or(|after| order > after));
        one.into_iter().chain(many.into_iter().flatten())
    }
}
