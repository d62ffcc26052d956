//! The ways in which facts are sorted for an index, and ranges of them.

use super::key::{Key, Keyer};
use super::{Indicator, argument_of, sort_key};
use std::collections::BTreeSet;
use std::ops::Bound;
use synod_term::Term;

/// Added to an argument's number among the declared keys of a predicate, if it is ordered.
pub const ORDERED: u32 = 1 << 16;

/// What facts are sorted by. Arguments are counted from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sorting {
    /// The first key that an argument writes.
    Value(u32),
    /// The second, which only compounds write.
    Functor(u32),
    /// The argument itself.
    Ordered(u32),
    /// The first key that the first argument writes, and then this argument itself.
    Grouped(u32),
}

impl Sorting {
    /// Those that a declared key needs.
    pub(super) fn of(declared: u32) -> impl Iterator<Item = Self> {
        let (both, len) = match declared.checked_sub(ORDERED) {
            None => ([Self::Value(declared), Self::Functor(declared)], 2),
            Some(n) => ([Self::Ordered(n), Self::Grouped(n)], if n == 1 { 1 } else { 2 }),
        };
        both.into_iter().take(len)
    }

    /// Its number in files and in the log.
    pub fn number(self) -> u32 {
        match self {
            Self::Value(n) => n << 2,
            Self::Functor(n) => n << 2 | 1,
            Self::Ordered(n) => n << 2 | 2,
            Self::Grouped(n) => n << 2 | 3,
        }
    }

    /// The inverse of [`Self::number`].
    pub fn numbered(number: u32) -> Self {
        [Self::Value, Self::Functor, Self::Ordered, Self::Grouped][number as usize & 3](number >> 2)
    }
}

/// Computes the bytes by which the facts of a predicate are sorted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sorter {
    pub(crate) sorting: Sorting,
    keyer: Keyer,
}

impl Sorter {
    pub(crate) fn new(predicate: &Indicator, sorting: Sorting) -> Self {
        let hashed = if let Sorting::Value(n) | Sorting::Functor(n) = sorting { n } else { 1 };
        Self { sorting, keyer: Keyer::new(predicate, hashed) }
    }

    /// Appends those of a fact, unless it is not in the index.
    pub(super) fn write(&self, fact: &[u8], out: &mut Vec<u8>) -> Option<()> {
        let hash = |n, nth| self.keyer.written(argument_of(fact, n)?).iter().nth(nth);
        let value = |n| Term::decode(argument_of(fact, n)?).ok().or_else(|| nth_of(fact, n));
        let (hash, value) = match self.sorting {
            Sorting::Value(n) => (Some(hash(n, 0)?), None),
            Sorting::Functor(n) => {
                synod_term::shape::functor(argument_of(fact, n)?)?;
                (Some(hash(n, 1)?), None)
            }
            Sorting::Ordered(n) => (None, Some(value(n)?)),
            Sorting::Grouped(n) => (Some(hash(1, 0)?), Some(value(n)?)),
        };
        hash.iter().for_each(|hash| out.extend(hash.0.to_be_bytes()));
        value.iter().for_each(|value| sort_key::write(value, out));
        Some(())
    }

    pub(crate) fn key(&self, fact: &[u8]) -> Option<Vec<u8>> {
        let mut key = Vec::with_capacity(24);
        self.write(fact, &mut key).map(|()| key)
    }
}

/// An argument with variables can only be decoded as a part of its term.
fn nth_of(fact: &[u8], n: u32) -> Option<Term> {
    let Term::Compound(_, args) = Term::decode(fact).ok()? else { return None };
    args.into_iter().nth(n as usize - 1)
}

/// The place of a fact in an index: its bytes there, and its clause order.
pub(crate) type Place = (Vec<u8>, i64);

/// The facts of a predicate whose bytes in an index are at least `low`, and below `high`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Range {
    /// The index.
    pub sorting: Sorting,
    /// The first bytes within it.
    pub low: Vec<u8>,
    /// The first bytes beyond it.
    pub high: Vec<u8>,
}

impl Range {
    /// All values of an argument.
    pub fn all(argument: u32) -> Self {
        Self { sorting: Sorting::Ordered(argument), low: Vec::new(), high: vec![sort_key::BEYOND] }
    }

    /// Leaves out what is below a value, and perhaps that too.
    pub fn start_at(&mut self, value: Term, is_included: bool) {
        self.low = bound(value, !is_included).max(std::mem::take(&mut self.low));
    }

    /// Leaves out what is above a value, and perhaps that too.
    pub fn end_at(&mut self, value: Term, is_included: bool) {
        self.high = bound(value, is_included).min(std::mem::take(&mut self.high));
    }

    /// Leaves out all but numbers.
    pub fn keep_numbers(&mut self) {
        self.low = vec![sort_key::NUMBER].max(std::mem::take(&mut self.low));
        self.high = vec![sort_key::NUMBER + 1].min(std::mem::take(&mut self.high));
    }

    /// Leaves out the facts whose first argument has another key.
    pub(crate) fn within(self, first: Key) -> Self {
        let Sorting::Ordered(n @ 2..) = self.sorting else { return self };
        let [low, high] =
            [self.low, self.high].map(|it| [&first.0.to_be_bytes(), &it[..]].concat());
        Self { sorting: Sorting::Grouped(n), low, high }
    }

    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        *self.low <= *key && *key < *self.high
    }
}

fn bound(value: Term, is_after: bool) -> Vec<u8> {
    let mut key = Vec::new();
    sort_key::write(&value.normalized(), &mut key);
    key.extend(is_after.then_some(0));
    key
}

/// What is left of a range: the places between two others.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Span {
    pub(crate) sorting: Sorting,
    pub(crate) after: Place,
    pub(crate) before: Place,
    pub(crate) descends: bool,
}

impl Span {
    pub(crate) fn new(range: &Range, descends: bool) -> Self {
        let (after, before) = ((range.low.clone(), i64::MIN), (range.high.clone(), i64::MIN));
        Self { sorting: range.sorting, after, before, descends }
    }

    /// The end at which it begins.
    pub(crate) fn start(&mut self) -> &mut Place {
        if self.descends { &mut self.before } else { &mut self.after }
    }

    /// Leaves the first `max` of some places, in its direction.
    pub(crate) fn keep_first<K: Ord, T>(&self, found: &mut Vec<(K, T)>, max: usize) {
        found.sort_by(|a, b| if self.descends { b.0.cmp(&a.0) } else { a.0.cmp(&b.0) });
        found.truncate(max);
    }
}

/// An ordered index in memory.
#[derive(Clone, Debug)]
pub(crate) struct OrderedIndex {
    pub(crate) sorter: Sorter,
    places: BTreeSet<Place>,
}

impl OrderedIndex {
    pub(crate) fn new<'a>(sorter: Sorter, facts: impl Iterator<Item = (i64, &'a [u8])>) -> Self {
        let places = facts.filter_map(|(order, fact)| Some((sorter.key(fact)?, order))).collect();
        Self { sorter, places }
    }

    pub(crate) fn insert(&mut self, fact: &[u8], order: i64) {
        self.places.extend(self.sorter.key(fact).map(|key| (key, order)));
    }

    pub(crate) fn remove(&mut self, fact: &[u8], order: i64) {
        if let Some(key) = self.sorter.key(fact) {
            self.places.remove(&(key, order));
        }
    }

    /// The places within a span, in its direction. None if it is of another index.
    pub(crate) fn within<'a>(&'a self, span: &'a Span) -> impl Iterator<Item = &'a Place> {
        let has_any = span.sorting == self.sorter.sorting && span.after < span.before;
        let bounds = (Bound::Excluded(&span.after), Bound::Excluded(&span.before));
        let mut all = if has_any { self.places.range(bounds) } else { Default::default() };
        std::iter::from_fn(move || if span.descends { all.next_back() } else { all.next() })
    }
}
