//! The facts that a call may match, in clause order and in chunks.

use super::View;
use super::filter::Filter;
use crate::kb::{Indicator, Kb, Plan};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;

/// The position of a call in its facts.
#[derive(Clone, Debug)]
pub struct Cursor {
    indicator: Indicator,
    plan: Plan,
    filter: Filter,
    /// The view's clock when the call was made.
    opened_at: u64,
    /// The predicate's ends in the view when the call was made; later facts are outside them.
    ends: (i64, i64),
    /// The clause order up to which all facts have been examined.
    reached: Option<i64>,
    /// The clause order up to which all facts that the plan finds in the replica were retracted before the call was
    /// made.
    skipped: Option<i64>,
    /// Facts that were found and not yet returned.
    ready: VecDeque<Found>,
    /// The view's own facts, or those of a replica that has changed, that were retracted after the call was made, and that it still sees.
    retracted: BTreeMap<i64, Bytes>,
    /// The time of the last retraction that was examined, by the view's clock.
    last_retraction: u64,
    /// Whether there are no facts after `reached`.
    is_at_end: bool,
}

/// A fact that a call may match.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// Its clause order, which identifies it to [`View::retract`].
    pub order: i64,
    /// The term, encoded.
    pub fact: Bytes,
}

/// Some of the facts of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chunk {
    /// The facts, in clause order. All that match are included, and perhaps some that do not.
    pub facts: Vec<Found>,
    /// Whether these are the last facts of the call.
    pub is_last: bool,
    /// How many facts were looked at to find them.
    pub examined: usize,
}

impl Cursor {
    pub(super) fn new(
        indicator: Indicator,
        goal: Bytes,
        plan: Plan,
        opened_at: u64,
        ends: (i64, i64),
        skipped: Option<i64>,
    ) -> Self {
        Self {
            indicator,
            plan,
            filter: Filter::new(goal),
            opened_at,
            ends,
            reached: None,
            skipped,
            ready: VecDeque::new(),
            retracted: BTreeMap::new(),
            last_retraction: opened_at,
            is_at_end: false,
        }
    }

    /// The predicate that is called.
    pub fn predicate(&self) -> &Indicator {
        &self.indicator
    }

    /// Whether it uses an index that scans have led to, for want of a declared key.
    pub fn lacks_key(&self) -> bool {
        self.plan.lacks_key
    }

    /// Has it still find a fact that the replica has lost since the call was made. Newer facts it passes over by itself.
    pub fn keep(&mut self, lost: &Found) {
        if Some(lost.order) > self.reached && self.filter.may_match(&lost.fact) {
            self.retracted.insert(lost.order, lost.fact.clone());
        }
    }

    pub(super) fn next(
        &mut self,
        kb: &Kb,
        view: &View,
        max_facts: usize,
        max_bytes: usize,
    ) -> Chunk {
        let mut facts: Vec<Found> = Vec::new();
        let (mut bytes, mut examined) = (0, 0);
        // One more fact than requested shows whether the chunk is the last.
        let mut ahead = max_facts.saturating_add(1).clamp(2, View::LOOKAHEAD);
        loop {
            while let Some(found) = self.ready.pop_front() {
                let is_full = facts.len() >= max_facts || bytes + found.fact.len() > max_bytes;
                if is_full && !facts.is_empty() {
                    self.ready.push_front(found);
                    return Chunk { facts, is_last: false, examined };
                }
                bytes += found.fact.len();
                facts.push(found);
            }
            if self.is_at_end {
                return Chunk { facts, is_last: true, examined };
            }
            examined += self.look_ahead(kb, view, ahead);
            ahead = (2 * ahead).min(View::LOOKAHEAD);
        }
    }

    /// Examines the next facts, at most `max` of each of three kinds: the replica's, the view's own, and own facts that
    /// were retracted after the call was made. Returns how many these are.
    fn look_ahead(&mut self, kb: &Kb, view: &View, max: usize) -> usize {
        let writes = view.writes.get(&self.indicator);
        for old in writes.map(|t| t.retracted_since(self.last_retraction)).unwrap_or_default() {
            self.last_retraction = old.retracted_at;
            self.retracted.insert(old.order, old.fact.clone());
        }
        let after = self.reached.max(self.skipped);
        let predicate = kb.predicate(&self.indicator);
        let mut found = predicate.map(|p| p.find(&self.plan, after, max)).unwrap_or_default();
        // Beyond the last fact of one kind, facts of the other kinds may be missing.
        let mut end = last_if_full(&found, max);
        let (below, above) = self.ends;
        if writes.is_some() || !self.retracted.is_empty() {
            found
                .retain(|(order, _)| writes.is_none_or(|it| it.is_visible(*order, self.opened_at)));
            let after = self.reached.map_or(below, |reached| reached.max(below));
            let own = writes.map(|it| it.find(&self.plan, after, max)).unwrap_or_default();
            let retracted = self.retracted.range((Bound::Excluded(after), Bound::Unbounded));
            let retracted: Vec<_> =
                retracted.take(max).map(|(&order, fact)| (order, fact)).collect();
            for kind in [&own, &retracted] {
                end = [end, last_if_full(kind, max)].into_iter().flatten().min();
            }
            found.extend(own.into_iter().chain(retracted).map(|(order, it)| (order, it.clone())));
            found.sort_unstable_by_key(|&(order, _)| order);
            found.dedup_by_key(|&mut (order, _)| order);
        }
        found.retain(|&(order, _)| below < order && order < above);
        end.take_if(|end| *end >= above);
        let examined = found.partition_point(|&(order, _)| end.is_none_or(|end| order <= end));
        let found =
            found.into_iter().take(examined).filter(|(_, fact)| self.filter.may_match(fact));
        self.ready.extend(found.map(|(order, fact)| Found { order, fact }));
        self.is_at_end = end.is_none();
        self.reached = end;
        examined
    }
}

/// The clause order of the last fact if there are as many as requested, so that there may be more.
fn last_if_full<T>(found: &[(i64, T)], max: usize) -> Option<i64> {
    found.last().filter(|_| found.len() >= max).map(|&(order, _)| order)
}
