//! Tables: facts of one predicate with their indexes, as bytes that never change. So processes can share a mapped file.
//!
//! ```text
//! table = "synod-table 1\n", newest index, orders, id indexes, id numbers, facts, count, index*, CRC-32C
//! index = sorting, keys, slots, places
//! ```
//! Facts are in clause order, and a fact's *slot* is its number there. [`columns`] has the arrays.

mod columns;
mod layer;
mod live;
mod write;

use super::key::Key;
use super::sorting::Sorting;
use super::{Fact, Position};
use bytes::Bytes;
use columns::{Numbers, Strings, search, search_near, size, take};
pub(crate) use layer::Layer;
use std::ops::Range;
use std::sync::Arc;
pub(super) use write::merge;

const MAGIC: &[u8] = b"synod-table 1\n";
/// The most facts of a table. More make look-ups faster, and keep new facts waiting longer while it is written.
pub(super) const MAX_FACTS: usize = 1 << 22;

/// An open table.
#[derive(Debug, Default)]
pub struct Table {
    /// The number of its file; none if it is in memory.
    file: Option<u64>,
    bytes: Bytes,
    /// The last index that has written one of its facts.
    newest: u64,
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
}

impl Table {
    /// Opens the bytes of a file without reading them all. `None` if they are no table.
    pub fn open(file: Option<u64>, bytes: Bytes) -> Option<Self> {
        let input = &mut bytes.clone();
        take(input, MAGIC.len()).filter(|magic| magic == MAGIC)?;
        let (newest, orders) = (size(input)? as u64, Numbers::read(input)?);
        let (ids, facts) = ((Numbers::read(input)?, Numbers::read(input)?), Strings::read(input)?);
        let indexes = (0..size(input)?).map(|_| Index::read(input).map(Arc::new));
        let indexes = indexes.collect::<Option<_>>()?;
        (input.len() == 4).then_some(Self { file, bytes, newest, orders, ids, facts, indexes })
    }

    /// The name of the file with this number.
    pub fn file_name(file: u64) -> String {
        format!("{file:016x}.table")
    }

    /// The number of its file.
    pub fn file(&self) -> Option<u64> {
        self.file
    }

    /// Whether its checksum is right. This reads all of it.
    pub fn is_intact(&self) -> bool {
        let parts = self.bytes.split_last_chunk();
        parts.is_some_and(|(all, sum)| crc32c::crc32c(all) == u32::from_le_bytes(*sum))
    }

    fn len(&self) -> usize {
        self.orders.len
    }

    fn order(&self, slot: usize) -> i64 {
        self.orders.get(slot).cast_signed() ^ i64::MIN
    }

    fn id(&self, slot: usize) -> Position {
        Position { index: self.ids.0.get(slot), n: self.ids.1.get(slot) as u32 }
    }

    fn fact(&self, slot: usize) -> Fact {
        Fact { id: self.id(slot), bytes: self.facts.data.slice_ref(self.facts.get(slot)) }
    }

    /// The number of facts up to a clause order. Orders differ, so without gaps there is nothing to search.
    fn count_through(&self, order: i64) -> usize {
        let len = self.len();
        let distance = |a: i64, b: i64| b.saturating_sub(a).clamp(0, len as i64) as usize;
        let most = distance(self.order(0), order.saturating_add(1));
        let least = len - distance(order, self.order(len.saturating_sub(1)));
        search(least..most, |slot| self.order(slot) <= order)
    }
}

impl Index {
    fn read(input: &mut Bytes) -> Option<Self> {
        let (sorting, keys) = (size(input)? as u32, Strings::read(input)?);
        Some(Self { sorting, keys, slots: Numbers::read(input)?, places: Numbers::read(input)? })
    }

    fn is_by(&self, sorting: Sorting) -> bool {
        self.sorting == sorting.number()
    }

    fn slot(&self, at: usize) -> usize {
        self.slots.get(at) as usize
    }

    /// The places with a key. Hashes are spread evenly, so three guesses come close.
    fn places_of(&self, Key(key): Key) -> Range<usize> {
        let len = self.slots.len;
        let Some(last) = len.checked_sub(1) else { return 0..0 };
        let hash = |at| self.keys.get(at).first_chunk().map_or(0, |it| u64::from_be_bytes(*it));
        let guess = (0..3).fold(0, |guess, _| {
            let step = ((i128::from(key) - i128::from(hash(guess))) * len as i128) >> 63;
            (guess as i128 + step).clamp(0, last as i128) as usize
        });
        let start = search_near(guess, len, |at| hash(at) < key);
        start..search_near(start, len, |at| hash(at) <= key)
    }
}
