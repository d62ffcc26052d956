//! Tables: facts of one predicate with their indexes, as bytes that never change. So processes can share a mapped file.
//!
//! ```text
//! table = "synod-table 2\n", newest index, orders minus slots, id indexes, id numbers, facts, count, index*
//! index = sorting, keys, slots, places
//! ```
//! Facts are in clause order, and a fact's *slot* is its number there. [`columns`] has the arrays, and [`blocks`] the
//! checksums that follow them in a file.

mod blocks;
mod columns;
mod layer;
mod live;
#[cfg(test)]
mod tests;
mod write;

use super::Position;
use super::key::Key;
use super::sorting::Sorting;
pub use blocks::{Alarm, DamagedTable, catch_damage};
use blocks::{BLOCK, Guard};
use bytes::Bytes;
use columns::{Input, Numbers, Strings, search_near};
pub(crate) use layer::Layer;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
pub(super) use write::merge;

const MAGIC: &[u8] = b"synod-table 2\n";
/// What the files of all versions begin with.
const FAMILY: &[u8] = b"synod-table ";
/// The most facts of a table. More make look-ups faster, and keep new facts waiting longer while it is written.
pub(super) const MAX_FACTS: usize = 1 << 22;

/// Why a file cannot be opened as a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TableError {
    /// Another version of Synod has written it.
    #[error("is of another version of Synod")]
    OtherVersion,
    /// It is not what was written.
    #[error("is damaged")]
    Damaged,
}

/// An open table.
#[derive(Debug, Default)]
pub struct Table {
    /// The number of its file; none if it is in memory.
    file: Option<u64>,
    /// All but the checksums.
    body: Bytes,
    guard: Guard,
    /// The last index that has written one of its facts.
    newest: u64,
    /// Each clause order minus its slot. Without gaps these are all equal, and take no room.
    orders: Numbers,
    ids: (Numbers, Numbers),
    facts: Strings,
    indexes: Vec<Arc<Index>>,
}

/// The facts of a table, sorted by some bytes and then by slot.
#[derive(Debug, Default)]
struct Index {
    sorting: u32,
    keys: Strings,
    slots: Numbers,
    /// For each slot, where it is in `slots`; beyond their end if it is not.
    places: Numbers,
    /// Keys that it lacks, with their bits inverted. Calls share all keys but their first, and few facts have those.
    lacked: [AtomicU64; 2],
}

impl Table {
    /// Opens the bytes of the file with this number, and reads only its headers. A later read that finds damage calls `alarm`,
    /// and unwinds to [`catch_damage`].
    pub fn open(file: u64, bytes: Bytes, alarm: Alarm) -> Result<Self, TableError> {
        let names_other_version = bytes.starts_with(FAMILY) && !bytes.starts_with(MAGIC);
        let blocks = Guard::of(file, bytes, alarm);
        // If the last checksum is right, the file is of this version, and the version's number is what is damaged.
        let is_of_this_version =
            |(guard, body): &(Guard, Bytes)| guard.is_intact(&body[body.len().saturating_sub(1)..]);
        if names_other_version && !blocks.as_ref().is_some_and(is_of_this_version) {
            return Err(TableError::OtherVersion);
        }
        let table = blocks.and_then(|(guard, body)| Self::parse(Some(file), body, guard));
        table.ok_or(TableError::Damaged)
    }

    fn parse(file: Option<u64>, body: Bytes, guard: Guard) -> Option<Self> {
        let input = &mut Input { rest: body.clone(), guard: guard.clone() };
        input.take(MAGIC.len()).filter(|magic| magic == MAGIC)?;
        let (newest, orders) = (input.number()?, Numbers::read(input)?);
        let (ids, facts) = ((Numbers::read(input)?, Numbers::read(input)?), Strings::read(input)?);
        let indexes = (0..input.number()?).map(|_| Index::read(input).map(Arc::new));
        let indexes = indexes.collect::<Option<_>>()?;
        let table = Self { file, body, guard, newest, orders, ids, facts, indexes };
        (input.rest.len() < BLOCK).then_some(table)
    }

    /// The name of the file with this number.
    pub fn file_name(file: u64) -> String {
        format!("{file:016x}.table")
    }

    /// The number of its file.
    pub fn file(&self) -> Option<u64> {
        self.file
    }

    /// Whether all its checksums are right. This reads all of it, and calls no alarm.
    pub fn is_intact(&self) -> bool {
        self.guard.is_intact(&self.body)
    }

    fn len(&self) -> usize {
        self.orders.len
    }

    fn order(&self, slot: usize) -> i64 {
        self.orders.get(slot).wrapping_add(slot as u64).cast_signed() ^ i64::MIN
    }

    fn id(&self, slot: usize) -> Position {
        Position { index: self.ids.0.get(slot), n: self.ids.1.get(slot) as u32 }
    }
}

impl Index {
    fn read(input: &mut Input) -> Option<Self> {
        let (sorting, keys) = (input.number()? as u32, Strings::read(input)?);
        let (slots, places) = (Numbers::read(input)?, Numbers::read(input)?);
        Some(Self { sorting, keys, slots, places, lacked: Default::default() })
    }

    fn is_by(&self, sorting: Sorting) -> bool {
        self.sorting == sorting.number()
    }

    fn slot(&self, at: usize) -> usize {
        self.slots.get(at) as usize
    }

    /// The places with key number `nth` of a call.
    fn places_of_nth(&self, key: Key, nth: usize) -> Range<usize> {
        let lacked = nth.checked_sub(1).and_then(|n| self.lacked.get(n));
        if lacked.is_some_and(|it| it.load(Relaxed) == !key.0) {
            return 0..0;
        }
        let found = self.places_of(key);
        lacked.filter(|_| found.is_empty()).inspect(|it| it.store(!key.0, Relaxed));
        found
    }

    /// The places with a key. Hashes are spread evenly, so three guesses come close.
    fn places_of(&self, Key(key): Key) -> Range<usize> {
        let len = self.slots.len;
        let Some(last) = len.checked_sub(1) else { return 0..0 };
        let hash = |at| self.keys.peek(at).first_chunk().map_or(0, |it| u64::from_be_bytes(*it));
        let guess = (0..3).fold(0, |guess, _| {
            let step = ((i128::from(key) - i128::from(hash(guess))) * len as i128) >> 63;
            (guess as i128 + step).clamp(0, last as i128) as usize
        });
        let start = search_near(guess, len, |at| hash(at) < key);
        let found = start..search_near(start, len, |at| hash(at) <= key);
        self.keys.check_ends(&found);
        found
    }
}
