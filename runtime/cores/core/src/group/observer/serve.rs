//! What voters and observers send to observers: pieces of the log that end where the hash chain is known.
//!
//! A voter computes the chain at the end of a piece from a position that it knows, and signs that. It never starts from
//! the chain that the observer sends, since then it would sign what it has not computed. An observer serves pieces that
//! end at a head that it has received.

use super::wire::{MAX_PIECE, MAX_PIECE_BYTES};
use crate::apply::Chain;
use crate::command::Batch;
use crate::group::{Head, Place};
use crate::log::disk::Disk;
use crate::log::{Entry, Position, ReadError, Reader};
use crate::order::{self, EntryKind};
use std::collections::BTreeMap;

/// The maximum number of positions that a voter remembers.
const MAX_PLACES: usize = 4096;
/// The maximum number of heads that an observer keeps for others.
const MAX_HEADS: usize = 4096;
/// The smallest distance between two of these heads, in bytes of entries.
const MIN_HEAD_DISTANCE: u64 = 64 << 10;

/// Extends a chain by the commands of an entry. An entry that cannot be decoded changes nothing, as on every replica.
pub(super) fn extend_chain(chain: &mut Chain, entry: &Entry) {
    let kind = EntryKind::from_number(u64::from(entry.kind)).unwrap_or(EntryKind::Normal);
    let data = order::Entry::batch(kind, &entry.data);
    if data.is_empty() {
        return;
    }
    let mut commands = Vec::new();
    if let Ok((time, _)) = Batch::find(&data, |range| commands.push(range)) {
        for range in commands {
            chain.follow(time, data.get(range).unwrap_or_default());
        }
    }
}

/// What a voter has for an observer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Found {
    /// The next entries, and the position that they lead to. There are no entries if the observer has all.
    Entries(Vec<Entry>, Place),
    /// The entries are no longer in the log.
    Gone,
    /// The observer has another history.
    Diverged,
}

/// Positions of a log at which the chain is known.
#[derive(Clone, Debug, Default)]
pub struct Places {
    known: BTreeMap<u64, Place>,
}

impl Places {
    /// Adds a position.
    pub fn note(&mut self, place: Place) {
        self.known.insert(place.at.index, place);
        if self.known.len() > MAX_PLACES {
            self.known.pop_first();
        }
    }

    /// Whether the chain after an entry is known.
    pub fn contains(&self, entry: u64) -> bool {
        self.known.contains_key(&entry)
    }

    /// Finds the entries after `before`, where the observer's chain is `chain`: up to `last`, or as many as fit into a
    /// piece. `others` are further known positions, such as those of snapshots.
    pub fn find<D: Disk>(
        &mut self,
        reader: &Reader<D>,
        others: &[Place],
        (before, chain): (u64, &[u8; 32]),
        last: &Place,
    ) -> Result<Found, ReadError> {
        if before > last.at.index {
            // This node has applied less than the observer.
            return Ok(Found::Entries(Vec::new(), *last));
        }
        if before == last.at.index {
            let is_same = last.chain.hash == *chain;
            return Ok(if is_same { Found::Entries(Vec::new(), *last) } else { Found::Diverged });
        }
        let known = self.known.range(..=before).next_back().map(|(_, place)| place);
        let others = others.iter().filter(|place| place.at.index <= before);
        let Some(start) = known.into_iter().chain(others).max_by_key(|place| place.at.index) else {
            return Ok(Found::Gone);
        };
        if start.at.index + 1 < reader.first_index() {
            return Ok(Found::Gone);
        }
        let (mut place, mut entries, mut bytes) = (*start, Vec::new(), 0usize);
        for entry in reader.entries(start.at.index + 1, last.at.index + 1)? {
            if place.at.index == before && place.chain.hash != *chain {
                return Ok(Found::Diverged);
            }
            let entry = entry?;
            if entry.index > before {
                bytes = bytes.saturating_add(entry.data.len());
                let is_full = bytes > MAX_PIECE_BYTES || entries.len() >= MAX_PIECE;
                if is_full && !entries.is_empty() {
                    break;
                }
                entries.push(entry.clone());
            }
            extend_chain(&mut place.chain, &entry);
            place.at = Position { term: entry.term, index: entry.index };
        }
        if entries.is_empty() {
            // The reader does not contain the newest entries that were applied.
            let is_there = place.at.index == before;
            let is_same = place.chain.hash == *chain;
            return Ok(match (is_there, is_same) {
                (true, true) => Found::Entries(entries, place),
                (true, false) => Found::Diverged,
                (false, _) => Found::Gone,
            });
        }
        self.note(place);
        Ok(Found::Entries(entries, place))
    }
}

/// The heads that an observer has received, for other observers.
#[derive(Clone, Debug, Default)]
pub struct Heads {
    /// By entry, with the total size of the entries up to it.
    kept: BTreeMap<u64, (Head, u64)>,
}

impl Heads {
    /// Adds a head. `bytes` is the size of the entries since the last one.
    pub fn keep(&mut self, head: Head, bytes: u64) {
        let upto = self.kept.last_key_value().map_or(0, |(_, (_, upto))| *upto) + bytes;
        // The newest head is always kept. It replaces the last one if that is close to the one before.
        let mut newest = self.kept.iter().rev().map(|(entry, (_, upto))| (*entry, *upto));
        if let (Some((last, _)), Some((_, before))) = (newest.next(), newest.next())
            && upto.saturating_sub(before) < MIN_HEAD_DISTANCE
        {
            self.kept.remove(&last);
        }
        self.kept.insert(head.place.at.index, (head, upto));
        if self.kept.len() > MAX_HEADS {
            self.kept.pop_first();
        }
    }

    /// Removes all heads, because the log continues elsewhere.
    pub fn forget(&mut self) {
        self.kept.clear();
    }

    /// Returns the head at which a piece that begins after `before` ends.
    pub(super) fn end_of_piece(&self, before: u64) -> Option<&Head> {
        let (_, (_, from)) = self.kept.range(..=before).next_back()?;
        let most = from + MAX_PIECE_BYTES as u64;
        let mut later = self.kept.range(before.saturating_add(1)..);
        let first = later.next()?;
        let fits = later.take_while(|(_, (_, upto))| *upto <= most).last();
        Some(&fits.unwrap_or(first).1.0)
    }

    /// Finds the entries after `before`, up to one of the heads. `None` if this node cannot serve them.
    pub fn find<D: Disk>(
        &self,
        reader: &Reader<D>,
        before: u64,
    ) -> Result<Option<(Vec<Entry>, Head)>, ReadError> {
        let Some(head) = self.end_of_piece(before) else { return Ok(None) };
        if before + 1 < reader.first_index() {
            return Ok(None);
        }
        let mut entries = Vec::new();
        let mut bytes = 0usize;
        for entry in reader.entries(before + 1, head.place.at.index + 1)? {
            let entry = entry?;
            bytes = bytes.saturating_add(entry.data.len());
            let is_full = bytes > MAX_PIECE_BYTES || entries.len() >= MAX_PIECE;
            if is_full && !entries.is_empty() {
                return Ok(None);
            }
            entries.push(entry);
        }
        let is_complete = entries.last().is_some_and(|entry| entry.index == head.place.at.index);
        Ok(is_complete.then(|| (entries, head.clone())))
    }
}
