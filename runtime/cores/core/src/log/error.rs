//! Errors when writing a log, one type per operation.

use super::disk::DiskError;
use super::{HardState, MAX_KIND, MAX_PAYLOAD};

/// Why entries or a hard state cannot be appended. Nothing has been appended.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum AppendError {
    /// The entry's kind is larger than [`MAX_KIND`].
    #[error("entry {index} is of kind {kind}: there are none above {MAX_KIND}")]
    Kind {
        /// The entry.
        index: u64,
        /// Its kind.
        kind: u8,
    },
    /// An entry leaves a gap, has a lower term, or would replace a committed one.
    #[error("entry {found} cannot follow {last}, with {commit} committed")]
    OutOfOrder {
        /// The index of the entry.
        found: u64,
        /// The index of the last entry.
        last: u64,
        /// The commit index.
        commit: u64,
    },
    /// Too many bytes are pending; call [`Log::sync`](super::Log::sync) first.
    #[error("{waiting} bytes wait to be written: there is room for {room} at most")]
    PendingFull {
        /// The number of pending bytes.
        waiting: usize,
        /// [`Limits::pending_bytes`](super::Limits::pending_bytes).
        room: usize,
    },
    /// The hard state goes back, or its commit index exceeds the last entry.
    #[error(
        "the hard state (term {}, vote {}, commit {}) cannot follow (term {}, vote {}, commit {}), \
         with {last} the last entry",
        found.term, found.vote, found.commit, was.term, was.vote, was.commit
    )]
    State {
        /// The new hard state.
        found: HardState,
        /// The previous hard state.
        was: HardState,
        /// The index of the last entry.
        last: u64,
    },
    /// The payload is longer than [`MAX_PAYLOAD`].
    #[error("entry {index} holds {len} bytes: there may be {MAX_PAYLOAD} at most")]
    TooLong {
        /// The entry.
        index: u64,
        /// The length of its payload, in bytes.
        len: usize,
    },
}

/// Why appended records are not safe.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SyncError {
    /// The disk is full. No partial record is left, and the records are still pending: another
    /// [`Log::sync`](super::Log::sync) writes them when there is space.
    #[error("nothing was written: {0}")]
    Full(DiskError),
    /// The disk has failed, so its contents are unknown. The process must end. All later calls return the same error.
    #[error("the log cannot go on: {0}")]
    Failed(DiskError),
}

/// Why segments cannot be removed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CompactError {
    /// A segment cannot be removed, and remains part of the log.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// Pending records cannot be made safe.
    #[error(transparent)]
    Sync(#[from] SyncError),
}
