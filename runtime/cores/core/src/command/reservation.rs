//! Reservations: places in a queue, by which those who want the same keys take turns.

use super::codec::{array_up_to, read_name};
use std::collections::BTreeSet;
use synod_term::cbor::{Error, Reader, Writer};

/// The maximum number of keys that a reservation reads, and of those that it writes.
pub const MAX_RESERVED_KEYS: usize = 4096;

/// A place in the queue of a space.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reservation {
    /// A random number that names it.
    pub id: u64,
    /// The node that has made it.
    pub node: String,
    /// What it is for.
    pub wanted: Wanted,
}

/// What a reservation is for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Wanted {
    /// The keys that a transaction reads.
    pub reads: BTreeSet<u64>,
    /// The keys that it writes.
    pub writes: BTreeSet<u64>,
    /// The hash of something that only one may do at a time.
    pub lock: Option<u64>,
}

impl Wanted {
    /// Whether one of the two has to wait for the other.
    pub fn excludes(&self, other: &Self) -> bool {
        !self.writes.is_disjoint(&other.reads)
            || !self.reads.is_disjoint(&other.writes)
            || self.lock.is_some() && self.lock == other.lock
    }
}

impl Reservation {
    /// Appends five items.
    pub(crate) fn write(&self, w: &mut Writer) {
        w.uint(self.id).text(&self.node);
        for keys in [&self.wanted.reads, &self.wanted.writes] {
            w.array(keys.len());
            for &key in keys {
                w.uint(key);
            }
        }
        match self.wanted.lock {
            Some(lock) => w.uint(lock),
            None => w.null(),
        };
    }

    pub(crate) fn read(r: &mut Reader<'_>) -> Result<Self, Error> {
        let (id, node) = (r.uint()?, read_name(r)?);
        let (reads, writes) = (read_keys(r)?, read_keys(r)?);
        let lock = if r.null() { None } else { Some(r.uint()?) };
        Ok(Self { id, node, wanted: Wanted { reads, writes, lock } })
    }
}

fn read_keys(r: &mut Reader<'_>) -> Result<BTreeSet<u64>, Error> {
    let mut keys = BTreeSet::new();
    for _ in 0..array_up_to(r, MAX_RESERVED_KEYS, "reserved keys")? {
        let key = r.uint()?;
        if keys.last().is_some_and(|&last| last >= key) {
            return Err(r.invalid("reserved keys that do not ascend"));
        }
        keys.insert(key);
    }
    Ok(keys)
}
