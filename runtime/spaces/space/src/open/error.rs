//! Why a space cannot be opened.

use std::path::PathBuf;
use synod_core::level::TooNew;
use synod_core::log::disk::DiskError;
use synod_core::log::{OpenError, ReadError};
use synod_core::order::StartError;
use synod_core::snapshot::SnapshotError as FileError;
use synod_store::files::HAS_SYNCED;
use synod_store::folder::FolderError;
use synod_store::snapshots::SnapshotError;

/// Why a space cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenSpaceError {
    /// A file operation has failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The log cannot be opened.
    #[error(transparent)]
    Log(#[from] OpenError),
    /// The log goes on at a level that is not supported.
    #[error(transparent)]
    TooNew(#[from] TooNew),
    /// The version of the data folder cannot be raised.
    #[error(transparent)]
    Version(FolderError),
    /// The log is missing.
    #[error(
        "{} is gone or empty, and the space has had a log: put it back, or start with another data folder",
        .0.display()
    )]
    LogMissing(PathBuf),
    /// The log is shorter than it was.
    #[error(
        "{} ends at entry {last}, but had reached entry {closed} when it was closed: what was \
         acknowledged in between is lost; put the log back, or remove {} to go on without it",
        log.display(), mark.display()
    )]
    LogShort {
        /// The log's folder.
        log: PathBuf,
        /// The last entry.
        last: u64,
        /// The last entry when it was closed.
        closed: u64,
        /// The file that records this.
        mark: PathBuf,
    },
    /// The log ends below its high-water mark.
    #[error(
        "the log has lost its end: {} had been synced up to byte {bytes}. Only if no other voter comes back with it, remove {} \
         and {HAS_SYNCED}: the whole space may then lose acknowledged writes",
        segment.display(), mark.display()
    )]
    EndLost {
        /// The segment that the log ended in.
        segment: PathBuf,
        /// Its length then.
        bytes: u64,
        /// The file that records this.
        mark: PathBuf,
    },
    /// The high-water mark cannot be read.
    #[error(
        "{} is damaged or gone, so nothing tells whether the log has lost its end. Only if no other voter comes back, remove that \
         file and {HAS_SYNCED} beside it: if the end is lost, the whole space may then lose acknowledged writes",
        .0.display()
    )]
    EndUnknown(PathBuf),
    /// No snapshot has what retention has removed from the log.
    #[error(
        "the snapshots in {} are damaged or gone, and the log begins only at entry {first}: put them back, or restore \
         a backup",
        folder.display()
    )]
    SnapshotMissing {
        /// The folder of the snapshots.
        folder: PathBuf,
        /// The first entry of the log.
        first: u64,
    },
    /// The log has lost entries that this node had acknowledged.
    #[error("{0}")]
    Shortened(String),
    /// The log cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The snapshots cannot be used.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// The log and the snapshot are inconsistent.
    #[error(transparent)]
    Order(#[from] StartError),
    /// The retention setting cannot be read.
    #[error("{}: {why}; write `everything` into it, or a size like 64MiB or an age like 30d, \
         beyond which history is deleted", path.display())]
    Retention {
        /// The file.
        path: PathBuf,
        /// The reason.
        why: String,
    },
    /// The number of voters cannot be read.
    #[error("{}: {why}; write the number of voters into it, or remove it", path.display())]
    Voters {
        /// The file.
        path: PathBuf,
        /// The reason.
        why: String,
    },
    /// The keys of its subjects cannot be read.
    #[error("{0}")]
    SubjectKeys(std::io::Error),
    /// A thread cannot be started.
    #[error("a thread cannot be started: {0}")]
    Thread(#[from] std::io::Error),
}

impl OpenSpaceError {
    /// Whether the log or a snapshot names another space than the genesis beside it.
    pub fn is_of_other_space(&self) -> bool {
        matches!(
            self,
            Self::Log(OpenError::OtherSpace { .. })
                | Self::Snapshot(SnapshotError::File(FileError::OtherSpace { .. }))
        )
    }

    /// Whether acknowledged entries are lost, so that this node must not vote under its Raft id again.
    pub fn is_data_loss(&self) -> bool {
        match self {
            Self::Log(e) => matches!(e, OpenError::Damaged(_) | OpenError::Missing(_)),
            Self::LogMissing(_) | Self::LogShort { .. } | Self::EndLost { .. } => true,
            Self::Shortened(_) | Self::EndUnknown(_) => true,
            Self::SnapshotMissing { .. } | Self::Read(ReadError::Damaged(_)) => true,
            _ => false,
        }
    }
}
