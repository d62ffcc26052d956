//! A space's log, which serves both as Raft's storage and as the history for users.
//!
//! The log is a folder of *segments*, each a CBOR sequence (RFC 8742) of a header and records. The caller has to:
//!
//! 1. call [`Log::create`] once and [`Log::open`] at each later start, examine [`Recovered`], and call [`Log::install`]
//!    with the snapshot that it starts from;
//! 2. pass everything that `order` wants to persist to [`Log::append`], which only fills a buffer;
//! 3. call [`Log::sync`], which takes one write and one `fdatasync` for everything, and only then report `Persisted` to
//!    `order`;
//! 4. free space and `sync` again after [`SyncError::Full`], which loses nothing, and end the process after
//!    [`SyncError::Failed`], because only the next `open` can find out what is on the disk;
//! 5. call [`Log::compact`] once a snapshot is safe, as far as retention allows, and [`Log::close`] at the end.
//!
//! The log does not interpret entries. An entry replaces any earlier one with its index and all entries after that. A
//! damaged log is rejected; a torn tail is cut off and reported. `recover` explains the difference, `record` and
//! `log.cddl` the format.
//!
//! The log keeps no entries in memory and starts no threads.

pub mod disk;
mod error;
mod index;
mod read;
pub(crate) mod record;
mod recover;
mod repair;
pub(crate) mod scan;
mod write;

pub use self::error::{AppendError, CompactError, SyncError};
pub use self::index::SegmentInfo;
pub use self::read::{Entries, ReadError, Reader};
pub use self::record::{Flaw, SELF_DESCRIBED, VERSION};
pub use self::recover::{Cut, Damage, OpenError, Recovered};
pub use self::repair::{RepairError, Repaired, repair, valid_part};
pub use self::write::Log;

use self::disk::Disk;
use bytes::Bytes;
use std::path::Path;

/// The maximum length of a payload, in bytes: the limit for uncommitted entries in Raft.
pub const MAX_PAYLOAD: usize = 16 << 20;
/// The largest [`Entry::kind`].
pub const MAX_KIND: u8 = 15;
/// The number of bytes that are read at once. An entry keeps at most this much in memory.
pub const READ_CHUNK: usize = 256 << 10;

/// The id of a space, which is the hash of its genesis.
pub type SpaceId = [u8; 32];

/// The position of an entry in Raft's log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// The term of the entry.
    pub term: u64,
    /// The index of the entry, counted from 1.
    pub index: u64,
}

impl Position {
    /// The index of the next entry.
    pub fn next(self) -> u64 {
        self.index.saturating_add(1)
    }

    /// Whether an entry at `next` may directly follow one at this position.
    fn precedes(self, next: Self) -> bool {
        self.index.checked_add(1) == Some(next.index) && self.term <= next.term
    }
}

/// An entry of Raft's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The term of the leader that created it.
    pub term: u64,
    /// Its index.
    pub index: u64,
    /// The type of the payload, at most [`MAX_KIND`]. Only `order` interprets it.
    pub kind: u8,
    /// The payload, at most [`MAX_PAYLOAD`] bytes.
    pub data: Bytes,
}

/// The state that a voter must remember in addition to its log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HardState {
    /// The latest known term.
    pub term: u64,
    /// The member that it has voted for in that term; 0 for none.
    pub vote: u64,
    /// The last index that is known to be committed.
    pub commit: u64,
}

/// Size limits of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The size at which a segment is full, in bytes. The batch that reaches it may exceed it.
    pub segment_bytes: u64,
    /// The maximum number of pending bytes.
    pub pending_bytes: usize,
    /// The number of zeros that are written after the records, in bytes.
    pub ahead_bytes: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { segment_bytes: 64 << 20, pending_bytes: 64 << 20, ahead_bytes: 64 << 10 }
    }
}

impl HardState {
    /// Raises the term to that of an entry. A crash may have preserved entries of a term without the hard state that
    /// belongs to them. No vote in that term was sent, because votes wait for the hard state to be safe.
    fn with_term(self, term: u64) -> Self {
        if term > self.term { Self { term, vote: 0, ..self } } else { self }
    }

    /// Raises the commit index to `index`.
    fn with_commit(self, index: u64) -> Self {
        Self { commit: self.commit.max(index), ..self }
    }
}

/// Reads and verifies a whole log without changing it. It must belong to `space`, if given. Returns its state, its
/// space, and a reader of its entries.
pub fn inspect<D: Disk>(
    disk: &D,
    dir: &Path,
    space: Option<SpaceId>,
) -> Result<(Recovered, SpaceId, Reader<D>), OpenError> {
    let found = recover::recover(disk, dir, space)?;
    let end = found.index.segments.last().map_or(0, |segment| segment.bytes);
    Ok((found.recovered, found.space, Reader::new(disk, dir, &found.index, end)))
}
