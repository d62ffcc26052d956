//! Snapshots: files that contain the state of a space at an index. A node starts from the newest one, and the log
//! before it can be compacted.
//!
//! The file is a CBOR sequence (RFC 8742, grammar in `log.cddl`) of a header that identifies the state, the state in
//! chunks, and a footer with the BLAKE3 hash of everything before it. This module does not interpret the chunks. Each
//! has the number of its section and a checksum, so damage can be located.
//!
//! [`Writer`] writes a snapshot to a temporary file, syncs and renames it, and syncs the folder. A file with the name
//! of a snapshot is therefore complete, unless the disk has damaged it; then [`newest`] uses the one before and reports
//! the reason. The log must not be compacted before [`Writer::finish`] has returned.

mod format;
mod read;
mod write;

pub use self::read::{Chunk, Newest, Reader, Snapshot, adopt, list, newest, remove, sweep};
pub use self::write::{Writer, encode};

use crate::log::disk::DiskError;
use crate::log::{Flaw, Position, SpaceId};
use bytes::Bytes;
use std::path::PathBuf;

/// The version of the format; no other can be read.
pub const VERSION: u64 = 4;
/// The maximum length of a chunk, in bytes. One of 64 KiB takes much less than a millisecond to write.
pub const MAX_CHUNK: usize = 16 << 20;
/// The maximum length of the encoded members, in bytes.
pub const MAX_MEMBERS: usize = 64 << 10;

/// The header of a snapshot, which identifies its state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Meta {
    /// The space.
    pub space: SpaceId,
    /// The index: the number of applied commands.
    pub index: u64,
    /// The chain at that index.
    pub chain: [u8; 32],
    /// The last applied entry of Raft's log.
    pub at: Position,
    /// Raft's configuration at that entry, as `order` encodes it; at most [`MAX_MEMBERS`] bytes.
    pub members: Bytes,
}

/// Why a snapshot cannot be read or written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SnapshotError {
    /// The file is damaged.
    #[error("{} is damaged at byte {offset}: {what}", file.display())]
    Damaged {
        /// The snapshot.
        file: PathBuf,
        /// The offset of the damaged part.
        offset: u64,
        /// What is wrong there.
        what: Flaw,
    },
    /// The disk has failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The version is not supported.
    #[error(
        "{} is of format {version}, and this Synod reads {VERSION}: use the Synod that wrote it",
        file.display()
    )]
    OtherVersion {
        /// The snapshot.
        file: PathBuf,
        /// Its version.
        version: u64,
    },
    /// The snapshot belongs to another space.
    #[error("{} belongs to another space", file.display())]
    OtherSpace {
        /// The snapshot.
        file: PathBuf,
        /// The space in its header.
        found: SpaceId,
    },
    /// A chunk or the members are too long.
    #[error("{len} bytes of {of}: there may be {bound} at most")]
    TooLong {
        /// What is too long.
        of: &'static str,
        /// The length in bytes.
        len: usize,
        /// The maximum length in bytes.
        bound: usize,
    },
}
