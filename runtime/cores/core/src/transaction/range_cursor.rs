//! The facts that match a call, in the order of an argument. Only the part of the range that was passed counts as read.

use super::cursor::{Chunk, Found};
use super::filter::Filter;
use super::{View, WriteError};
use crate::command::RangeRead;
use crate::kb::key::{self, Keyer, Keys};
use crate::kb::sorting::{Place, Sorter, Span};
use crate::kb::{Indicator, Kb, Pattern, Range, Reads, Sorting, argument_of};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use synod_term::shape;

/// The position of a call in a range. As a [`Cursor`](super::Cursor), it finds the facts that there were when it was opened.
#[derive(Clone, Debug)]
pub struct RangeCursor {
    indicator: Indicator,
    filter: Filter,
    range: Range,
    sorter: Sorter,
    /// What has not been examined, and the same without facts of the replica that were retracted before the call.
    rest: Span,
    rest_of_replica: Span,
    is_at_end: bool,
    opened_at: u64,
    last_retraction: u64,
    ends: (i64, i64),
    ready: VecDeque<(Place, Bytes)>,
    /// Facts in the rest that are gone since the call.
    retracted: BTreeMap<Place, Bytes>,
}

impl View {
    /// Calls `goal` for its facts in a range.
    pub fn open_range(
        &mut self,
        kb: &mut Kb,
        goal: &[u8],
        mut range: Range,
        descends: bool,
    ) -> Result<RangeCursor, WriteError> {
        let indicator = Indicator::of(goal).ok_or(WriteError::NotCallable)?;
        let (filter, whole) = (Filter::new(Bytes::copy_from_slice(goal)), key::whole(&indicator));
        let first = argument_of(goal, 1)
            .filter(|it| shape::is_ground(it) && range.sorting != Sorting::Ordered(1));
        let keys =
            first.map_or(Keys::NONE, |first| Keyer::new(kb.keyed_as(&indicator), 1).read(first));
        if let Some(group) = keys.iter().next() {
            kb.define(&indicator).prepare_key(1);
            // A fact with variables in its first argument may belong to any group.
            let open = keys.iter().skip(1).fold(Keys::NONE, Keys::and);
            if open.iter().all(|key| self.count_written(kb, &indicator, 1, key) == 0) {
                self.reads.note(&indicator, Reads::Keys(whole, open), &filter.goal);
                range = range.within(group);
            }
        }
        let (ends, rest) = (self.ends(kb, &indicator), Span::new(&range, descends));
        let predicate = kb.define(&indicator);
        predicate.prepare_order(range.sorting);
        if predicate.is_read_whole {
            self.reads.note(&indicator, Reads::Whole(whole), &filter.goal);
        }
        let rest_of_replica = match self.writes.get_mut(&indicator).filter(|it| !it.removed_none())
        {
            Some(writes) => writes.skip_removed_in(predicate, rest.clone()),
            None => rest.clone(),
        };
        Ok(RangeCursor {
            sorter: Sorter::new(kb.keyed_as(&indicator), range.sorting),
            indicator,
            filter,
            range,
            rest,
            rest_of_replica,
            is_at_end: false,
            opened_at: self.clock,
            last_retraction: self.clock,
            ends,
            ready: VecDeque::new(),
            retracted: BTreeMap::new(),
        })
    }

    /// Returns the next `max` facts that match, or the last ones.
    pub fn next_in_range(
        &mut self,
        kb: &Kb,
        cursor: &mut RangeCursor,
        pattern: &Pattern,
        max: usize,
    ) -> Chunk {
        let (mut facts, mut range, mut ahead) = (Vec::new(), cursor.range.clone(), max);
        let mut skipped = 0;
        while facts.len() < max {
            match cursor.ready.pop_front() {
                Some(((mut key, order), fact)) if pattern.matches(&fact) => {
                    facts.push(Found { order, fact });
                    if facts.len() == max && cursor.rest.descends {
                        range.low = key;
                    } else if facts.len() == max {
                        key.push(0);
                        range.high = key;
                    }
                }
                Some(_) => skipped += 1,
                None if cursor.is_at_end => break,
                None => {
                    cursor.look_ahead(kb, self, ahead);
                    ahead = (2 * ahead).min(max.max(Self::LOOKAHEAD));
                }
            }
        }
        let read = RangeRead {
            predicate: cursor.indicator.clone(),
            range,
            version: self.version,
            count: 0,
        };
        let count =
            |range: &Range| kb.predicate(&cursor.indicator).map_or(0, |it| it.count_within(range));
        self.reads.note_range(read, cursor.rest.descends, &cursor.filter.goal, count);
        Chunk { is_last: facts.len() < max, examined: facts.len() + skipped, facts }
    }
}

impl RangeCursor {
    /// The predicate that is called.
    pub fn predicate(&self) -> &Indicator {
        &self.indicator
    }

    /// As [`Cursor::keep`](super::Cursor::keep).
    pub fn keep(&mut self, lost: &Found) {
        let place = self.sorter.key(&lost.fact).map(|key| (key, lost.order));
        let place = place.filter(|it| self.rest.after < *it && *it < self.rest.before);
        self.retracted.extend(place.map(|place| (place, lost.fact.clone())));
    }

    fn look_ahead(&mut self, kb: &Kb, view: &mut View, max: usize) {
        let predicate = kb.predicate(&self.indicator);
        let mut found =
            predicate.map(|it| it.within(&self.rest_of_replica, max)).unwrap_or_default();
        if let Some(writes) = view.writes.get_mut(&self.indicator) {
            for old in writes.retracted_since(self.last_retraction) {
                self.last_retraction = old.retracted_at;
                self.keep(&Found { order: old.order, fact: old.fact.clone() });
            }
            found.extend(writes.within(&self.sorter, &self.rest, max));
        }
        let mut kept = self.retracted.iter();
        let kept =
            std::iter::from_fn(|| if self.rest.descends { kept.next_back() } else { kept.next() });
        found.extend(kept.take(max).map(|(place, fact)| (place.clone(), fact.clone())));
        self.rest.keep_first(&mut found, max);
        self.is_at_end = found.len() < max;
        // A rollback may have brought one back.
        found.dedup_by(|a, b| a.0 == b.0);
        if let Some((last, _)) = found.last() {
            self.rest.start().clone_from(last);
            if (*self.rest_of_replica.start() < *last) != self.rest.descends {
                self.rest_of_replica.start().clone_from(last);
            }
        }
        let writes = view.writes.get(&self.indicator);
        for (place, fact) in found {
            self.retracted.remove(&place);
            let is_visible = writes.is_none_or(|it| it.is_visible(place.1, self.opened_at));
            if is_visible
                && self.ends.0 < place.1
                && place.1 < self.ends.1
                && self.filter.may_match(&fact)
            {
                self.ready.push_back((place, fact));
            }
        }
    }
}
