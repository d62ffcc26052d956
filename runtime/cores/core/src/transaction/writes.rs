//! The writes of a running goal to one predicate.

use super::View;
use crate::kb::index::ArgumentIndex;
use crate::kb::key::{Key, Keyer, Keys};
use crate::kb::sorting::{OrderedIndex, Place, Sorter, Sorting, Span};
use crate::kb::{Indicator, Plan, Predicate};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::ops::Bound;

/// The number of own facts below which a scan is faster than an index.
const OWN_BEFORE_INDEX: usize = 32;

/// The writes of one predicate.
#[derive(Clone, Debug, Default)]
pub(super) struct PredicateWrites {
    /// The clause orders that the next writes at the two ends would get if the transaction were applied now. Own facts
    /// are outside of the replica's ends, so the clause order shows whose a fact is.
    pub(super) ends: (i64, i64),
    /// The facts that the goal has added and not retracted.
    own: BTreeMap<i64, Bytes>,
    /// Indexes of the own facts, by arguments that calls have looked up since there are many.
    indexes: Vec<ArgumentIndex>,
    ordered: Vec<OrderedIndex>,
    /// Own facts that were retracted, in that order. Earlier calls still see them.
    retracted: Vec<Retracted>,
    /// The clause orders of the replica's facts that were retracted, and the times.
    removed: BTreeMap<i64, u64>,
    /// For each plan, a clause order up to which all facts that it finds in the replica are retracted. Otherwise,
    /// repeatedly taking the first fact of a long queue would examine all facts taken before.
    skipped: BTreeMap<Option<(u32, Keys)>, i64>,
    /// The same for the spans that begin at a place.
    skipped_spans: BTreeMap<(Sorting, bool, Place), Place>,
}

/// An own fact that was retracted.
#[derive(Clone, Debug)]
pub(super) struct Retracted {
    pub(super) order: i64,
    pub(super) fact: Bytes,
    /// The time of the retraction, by the view's clock.
    pub(super) retracted_at: u64,
}

impl PredicateWrites {
    pub(super) fn new(ends: (i64, i64)) -> Self {
        Self { ends, ..Self::default() }
    }

    /// The own fact with this order.
    pub(super) fn own(&self, order: i64) -> Option<&Bytes> {
        self.own.get(&order)
    }

    /// Whether the replica's fact with this order was retracted.
    pub(super) fn is_removed(&self, order: i64) -> bool {
        self.removed.contains_key(&order)
    }

    /// Whether a fact with this order was retracted, either an own one or one of the replica.
    pub(super) fn has_retracted(&self, order: i64) -> bool {
        self.is_removed(order)
            || self.retracted.iter().rev().any(|retracted| retracted.order == order)
    }

    /// Whether no fact of the replica was retracted.
    pub(super) fn removed_none(&self) -> bool {
        self.removed.is_empty()
    }

    /// Whether a call made at `opened_at` sees the replica's fact with this order.
    pub(super) fn is_visible(&self, order: i64, opened_at: u64) -> bool {
        self.removed.get(&order).is_none_or(|&retracted_at| opened_at < retracted_at)
    }

    pub(super) fn add(&mut self, order: i64, fact: Bytes) {
        for index in &mut self.indexes {
            index.insert(&fact, order, |_| {});
        }
        self.ordered.iter_mut().for_each(|index| index.insert(&fact, order));
        self.own.insert(order, fact);
    }

    /// Undoes [`PredicateWrites::add`].
    pub(super) fn undo_add(&mut self, order: i64) {
        self.take(order);
    }

    /// Retracts an own fact. Returns `false` if there is none with this order.
    pub(super) fn retract_own(&mut self, order: i64, retracted_at: u64) -> bool {
        let Some(fact) = self.take(order) else { return false };
        self.retracted.push(Retracted { order, fact, retracted_at });
        true
    }

    /// Retracts a fact of the replica.
    pub(super) fn remove(&mut self, order: i64, retracted_at: u64) {
        self.removed.insert(order, retracted_at);
    }

    /// Undoes the last retraction, which was that of this order.
    pub(super) fn undo_retract(&mut self, order: i64) {
        if self.removed.remove(&order).is_some() {
            self.skipped.clear();
            self.skipped_spans.clear();
        } else if let Some(retracted) = self.retracted.pop() {
            self.add(retracted.order, retracted.fact);
        }
    }

    /// The own facts that were retracted after `time`, in that order.
    pub(super) fn retracted_since(&self, time: u64) -> &[Retracted] {
        let from = self.retracted.partition_point(|retracted| retracted.retracted_at <= time);
        self.retracted.get(from..).unwrap_or_default()
    }

    /// The own facts after `after` that a plan finds, ascending, at most `max`.
    pub(super) fn find(&self, plan: &Plan, after: i64, max: usize) -> Vec<(i64, &Bytes)> {
        let index = plan.lookup().and_then(|(argument, keys)| {
            Some((self.indexes.iter().find(|index| index.argument() == argument)?, keys))
        });
        let Some((index, keys)) = index else {
            let behind = self.own.range((Bound::Excluded(after), Bound::Unbounded));
            return behind.take(max).map(|(&order, fact)| (order, fact)).collect();
        };
        let orders = index.orders(keys, Some(after), max);
        orders.into_iter().filter_map(|order| Some((order, self.own.get(&order)?))).collect()
    }

    /// Indexes the own facts by the argument that a plan looks up, if there are many.
    pub(super) fn build_index(&mut self, indicator: &Indicator, plan: &Plan) {
        if let Some((argument, _)) = plan.lookup().filter(|_| self.own.len() >= OWN_BEFORE_INDEX) {
            self.index_by(indicator, argument);
        }
    }

    /// How many facts it has added and how many of the replica's it has retracted.
    pub(super) fn counts(&self) -> (usize, usize) {
        (self.own.len(), self.removed.len())
    }

    /// The number of own facts under a key of an argument.
    pub(super) fn count_own(&mut self, indicator: &Indicator, argument: u32, key: Key) -> usize {
        self.index_by(indicator, argument);
        self.indexes.iter().filter(|it| it.argument() == argument).map(|it| it.count(key)).sum()
    }

    /// The first `max` own facts of a span.
    pub(super) fn within(
        &mut self,
        sorter: &Sorter,
        span: &Span,
        max: usize,
    ) -> Vec<(Place, Bytes)> {
        if self.ordered.iter().all(|index| index.sorter.sorting != span.sorting) {
            let facts = self.own.iter().map(|(order, fact)| (*order, &**fact));
            self.ordered.push(OrderedIndex::new(*sorter, facts));
        }
        let places = self.ordered.iter().flat_map(|index| index.within(span)).take(max);
        places.filter_map(|place| Some((place.clone(), self.own(place.1)?.clone()))).collect()
    }

    /// Returns a span without those facts of the replica at its start that were retracted.
    pub(super) fn skip_removed_in(&mut self, predicate: &Predicate, mut span: Span) -> Span {
        let key = (span.sorting, span.descends, span.start().clone());
        self.skipped_spans.get(&key).into_iter().for_each(|it| span.start().clone_from(it));
        while let Some((place, _)) =
            predicate.within(&span, 1).pop().filter(|it| self.is_removed(it.0.1))
        {
            *span.start() = place;
        }
        if *span.start() != key.2 {
            self.skipped_spans.insert(key, span.start().clone());
        }
        span
    }

    fn index_by(&mut self, indicator: &Indicator, argument: u32) {
        if self.indexes.iter().any(|index| index.argument() == argument) {
            return;
        }
        let mut index = ArgumentIndex::new(Keyer::new(indicator, argument), argument);
        index.fill(self.own.iter().map(|(&order, fact)| (order, fact)));
        self.indexes.push(index);
    }

    /// Returns a clause order up to which a new call need not search the replica, because all facts that it would find
    /// there were retracted.
    pub(super) fn skip_removed(&mut self, predicate: &Predicate, plan: &Plan) -> Option<i64> {
        let lookup = plan.lookup();
        let before = self.skipped.get(&lookup).copied();
        let mut skipped = before;
        for max in [2].into_iter().chain(std::iter::repeat(View::LOOKAHEAD)) {
            let orders = predicate.orders(plan, skipped, max);
            let kept = orders.iter().position(|&order| !self.is_removed(order));
            let gone = orders.get(..kept.unwrap_or(orders.len())).unwrap_or_default();
            skipped = gone.last().copied().or(skipped);
            if kept.is_some() || orders.is_empty() {
                break;
            }
        }
        if let (Some(order), true) = (skipped, skipped != before) {
            self.skipped.insert(lookup, order);
        }
        skipped
    }

    fn take(&mut self, order: i64) -> Option<Bytes> {
        let fact = self.own.remove(&order)?;
        for index in &mut self.indexes {
            index.remove(&fact, order, |_| {});
        }
        self.ordered.iter_mut().for_each(|index| index.remove(&fact, order));
        Some(fact)
    }
}
