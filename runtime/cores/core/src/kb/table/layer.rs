//! A table as a knowledge base has it: without the facts that were retracted since it was written.

use super::blocks::Guard;
use super::columns::search;
use super::live::Live;
use super::{Index, Table};
use crate::kb::key::Key;
use crate::kb::sharing::renamed;
use crate::kb::sorting::{Place, Sorter, Sorting, Span};
use crate::kb::{Fact, Indicator};
use bytes::Bytes;
use std::ops::Range;
use std::sync::Arc;
use synod_term::cbor::{Error, Reader, Writer};

#[derive(Clone, Debug)]
pub(crate) struct Layer {
    pub(crate) table: Arc<Table>,
    /// The index of the space at which it had no retracted facts.
    pub(crate) written_at: u64,
    /// The number of facts that are left.
    pub(crate) len: usize,
    /// Its first and last clause order.
    pub(crate) ends: (i64, i64),
    /// The name under which its facts are read, if the table has another one.
    pub(crate) name: Option<Arc<str>>,
    pub(super) live: Live,
    /// Those of the table, then those that this process has needed. Each knows its own retracted places, so that it passes over
    /// them and counts without a scan.
    indexes: Vec<(Arc<Index>, Live)>,
}

impl Layer {
    pub(crate) fn new(table: Arc<Table>, written_at: u64) -> Self {
        let indexes =
            table.indexes.iter().map(|it| (Arc::clone(it), Live::all(it.slots.len))).collect();
        let len = table.len();
        let ends = (table.order(0), table.order(len.saturating_sub(1)));
        Self { table, written_at, len, ends, name: None, live: Live::all(len), indexes }
    }

    /// A layer in memory, of facts in clause order.
    pub(crate) fn of(facts: &[(i64, Fact)]) -> Self {
        Self::new(Arc::new(Table::of(facts)), 0)
    }

    /// The same layer, whose reads are not checked. The caller has to check the whole table afterwards.
    pub(super) fn unchecked(mut self) -> Self {
        let table = Table::parse(self.table.file, self.table.body.clone(), Guard::default());
        self.table = Arc::new(table.unwrap_or_default());
        for ((index, _), unchecked) in self.indexes.iter_mut().zip(&self.table.indexes) {
            *index = Arc::clone(unchecked);
        }
        self
    }

    pub(crate) fn retracted(&self) -> usize {
        self.table.len() - self.len
    }

    /// About how many bytes its remaining facts take.
    pub(crate) fn bytes(&self) -> usize {
        self.table.facts.bytes() / self.table.len().max(1) * self.len
    }

    /// Whether other processes can read it by this index.
    pub(crate) fn shares(&self, sorting: Sorting) -> bool {
        self.table.indexes.iter().any(|it| it.is_by(sorting))
    }

    pub(super) fn index(&self, sorting: Sorting) -> Option<&(Arc<Index>, Live)> {
        self.indexes.iter().find(|(index, _)| index.is_by(sorting))
    }

    pub(crate) fn has_index(&self, sorting: Sorting) -> bool {
        self.index(sorting).is_some()
    }

    /// Builds an index, unless it is there.
    pub(crate) fn prepare(&mut self, predicate: &Indicator, sorting: Sorting) {
        if !self.has_index(sorting) {
            self.add(Arc::new(Index::of(&self.table, &Sorter::new(predicate, sorting))));
        }
    }

    /// Takes over the indexes that were built for the same table.
    pub(crate) fn inherit(&mut self, older: &Self) {
        if Arc::ptr_eq(&self.table, &older.table) {
            let mut new = older.clone();
            older.live.lost_in(&self.live).for_each(|slot| new.remove(slot));
            if new.len == self.len {
                *self = new;
            }
        }
    }

    fn add(&mut self, index: Arc<Index>) {
        let (all, mut live) = (Live::all(self.table.len()), Live::all(index.slots.len));
        all.lost_in(&self.live).for_each(|slot| live.remove(index.places.get(slot) as usize));
        self.indexes.push((index, live));
    }

    /// The number of the table's facts up to a clause order. Orders differ, so without gaps there is nothing to search.
    fn count_through(&self, order: i64) -> usize {
        let len = self.table.len();
        let distance = |a: i64, b: i64| b.saturating_sub(a).clamp(0, len as i64) as usize;
        let most = distance(self.ends.0, order.saturating_add(1));
        let least = len - distance(order, self.ends.1);
        search(least..most, |slot| self.table.order(slot) <= order)
    }

    /// The slot of a fact that is left.
    pub(crate) fn slot(&self, order: i64) -> Option<usize> {
        let is_within = (self.ends.0..=self.ends.1).contains(&order);
        let slot = is_within.then(|| self.count_through(order))?.checked_sub(1)?;
        (self.table.order(slot) == order && self.live.contains(slot)).then_some(slot)
    }

    /// The clause order and the slot of the first fact that is left from a slot on.
    pub(crate) fn first_from(&self, slot: usize) -> Option<(i64, usize)> {
        let slot = self.live.iter(slot..self.table.len(), false).next()?;
        Some((self.table.order(slot), slot))
    }

    /// The first slot after a clause order.
    pub(crate) fn slot_after(&self, order: Option<i64>) -> usize {
        order.map_or(0, |order| self.count_through(order))
    }

    pub(crate) fn fact(&self, slot: usize) -> Fact {
        Fact { id: self.table.id(slot), bytes: self.term(slot) }
    }

    /// A fact without its id, which saves two reads.
    pub(crate) fn term(&self, slot: usize) -> Bytes {
        let stored = self.table.facts.owned(slot);
        match &self.name {
            Some(name) => renamed(stored, name),
            None => stored,
        }
    }

    /// Retracts a fact that is left.
    pub(crate) fn remove(&mut self, slot: usize) {
        self.len = self.len.saturating_sub(1);
        self.live.remove(slot);
        for (index, live) in &mut self.indexes {
            live.remove(index.places.get(slot) as usize);
        }
    }

    /// The clause orders that a later state of it lacks.
    pub(crate) fn lost_in<'a>(&'a self, later: &'a Self) -> impl Iterator<Item = i64> {
        self.live.lost_in(&later.live).map(|slot| self.table.order(slot))
    }

    fn under(
        &self,
        argument: u32,
        (nth, key): (usize, Key),
    ) -> impl Iterator<Item = (&Index, &Live, Range<usize>)> {
        let indexes = Sorting::of(argument).filter_map(|sorting| self.index(sorting));
        indexes.map(move |(index, live)| (&**index, live, index.places_of_nth(key, nth)))
    }

    /// Adds the first `max` clause orders after `after` that are under a key of an argument, given with its number
    /// among those of the call.
    pub(crate) fn find(
        &self,
        (argument, key): (u32, (usize, Key)),
        after: Option<i64>,
        max: usize,
        found: &mut Vec<i64>,
    ) {
        for (index, live, places) in self.under(argument, key) {
            let order = |at| self.table.order(index.slot(at));
            let start =
                after.map_or(places.start, |after| search(places.clone(), |at| order(at) <= after));
            found.extend(live.iter(start..places.end, false).take(max).map(order));
        }
    }

    pub(crate) fn count(&self, argument: u32, key: Key) -> usize {
        self.under(argument, (0, key)).map(|(_, live, places)| live.count(places)).sum()
    }

    fn places(&self, span: &Span) -> Option<(&Index, &Live, Range<usize>)> {
        let (index, live) = self.index(span.sorting)?;
        let compare = |at, (key, order): &Place| {
            index.keys.peek(at).cmp(key).then_with(|| self.table.order(index.slot(at)).cmp(order))
        };
        let start = search(0..index.slots.len, |at| compare(at, &span.after).is_le());
        let end =
            super::search_near(start, index.slots.len, |at| compare(at, &span.before).is_lt());
        index.keys.check_ends(&(start..end));
        Some((index, live, start..end))
    }

    /// The places within a span, in its direction, with their slots.
    pub(crate) fn within(&self, span: &Span) -> impl Iterator<Item = (Place, usize)> {
        self.entries(span).map(|(index, at)| {
            let slot = index.slot(at);
            ((index.keys.get(at, <[u8]>::to_vec), self.table.order(slot)), slot)
        })
    }

    fn entries(&self, span: &Span) -> impl Iterator<Item = (&Index, usize)> {
        self.places(span).into_iter().flat_map(move |(index, live, places)| {
            live.iter(places, span.descends).map(move |at| (index, at))
        })
    }

    pub(crate) fn count_within(&self, span: &Span) -> usize {
        self.places(span).map_or(0, |(_, live, places)| live.count(places))
    }

    /// Whether a fact within a span was written after an index.
    pub(crate) fn has_newer(&self, span: &Span, index: u64) -> bool {
        self.table.newest > index
            && self.entries(span).any(|(of, at)| self.table.id(of.slot(at)).index > index)
    }

    /// Writes what its table does not tell, as one item.
    pub(crate) fn write(&self, w: &mut Writer) {
        let shared = &self.indexes[..self.table.indexes.len()];
        self.live.write(w.array(2 + shared.len()).uint(self.written_at));
        shared.iter().for_each(|(_, live)| live.write(w));
    }

    pub(crate) fn read(r: &mut Reader<'_>, table: Arc<Table>) -> Result<Self, Error> {
        r.array_of(2 + table.indexes.len())?;
        let mut layer = Self::new(table, r.uint()?);
        layer.live = Live::read(r, layer.len)?;
        layer.len = layer.live.count(0..layer.len);
        for (index, live) in &mut layer.indexes {
            *live = Live::read(r, index.slots.len)?;
        }
        Ok(layer)
    }
}
