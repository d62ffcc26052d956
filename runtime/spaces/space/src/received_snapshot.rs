//! Snapshots from other members: written to a temporary file, checked, and then put among the others.

use super::Space;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use synod_core::log::disk::{Disk, DiskError, File};
use synod_core::order::{Position, SnapshotMeta};
use synod_core::snapshot;
use synod_store::FsDisk;
use synod_store::snapshots::decode_members;

/// The prefix of the temporary files' names.
const TEMPORARY: &str = "incoming-";
/// The maximum size of a snapshot, in bytes. No state in memory is as large.
const MAX_BYTES: u64 = 64 << 30;

/// The number of the next temporary file.
static NUMBER: AtomicU64 = AtomicU64::new(0);

/// A snapshot that is being received. If it is dropped before the end, its file is removed.
pub struct ReceivedSnapshot {
    disk: FsDisk,
    space: [u8; 32],
    temporary: PathBuf,
    file: <FsDisk as Disk>::File,
    written: u64,
    is_finished: bool,
}

impl ReceivedSnapshot {
    /// Creates the file of a snapshot of this size.
    pub fn begin(space: &Space, bytes: u64) -> io::Result<Self> {
        let shared = &space.inner.shared;
        let disk = shared.disk().clone();
        let room = disk.free_space().map_err(io::Error::other)?.saturating_sub(shared.min_free());
        if bytes > MAX_BYTES || bytes > room {
            let why = format!(
                "a snapshot of {bytes} bytes does not fit: {room} bytes are free on the \
                 disk"
            );
            return Err(io::Error::new(io::ErrorKind::StorageFull, why));
        }
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let temporary = folder().join(format!("{TEMPORARY}{number}"));
        let file = disk.create(&temporary).map_err(io::Error::other)?;
        Ok(Self { disk, space: space.id(), temporary, file, written: 0, is_finished: false })
    }

    /// Appends received bytes.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_at(self.written, bytes).map_err(io::Error::other)?;
        self.written += bytes.len() as u64;
        Ok(())
    }

    /// Checks the snapshot and puts it among the others. Returns its path. Blocks.
    pub fn finish(mut self) -> io::Result<(PathBuf, SnapshotMeta)> {
        let opened = snapshot::Reader::open(&self.disk, &self.temporary, Some(self.space));
        let members = decode_members(&opened.map_err(io::Error::other)?.meta().members);
        let members = members.ok_or_else(|| {
            io::Error::new(io::ErrorKind::InvalidData, "a snapshot without Raft's members")
        })?;
        let adopted = snapshot::adopt(&self.disk, folder(), &self.temporary, self.space);
        let (path, meta) = adopted.map_err(io::Error::other)?;
        self.is_finished = true;
        let position = Position { index: meta.at.index, term: meta.at.term };
        Ok((self.disk.root().join(path), SnapshotMeta { position, members }))
    }
}

impl Drop for ReceivedSnapshot {
    fn drop(&mut self) {
        if !self.is_finished
            && let Err(e) = self.disk.remove(&self.temporary)
        {
            tracing::warn!("an incomplete snapshot cannot be removed: {e}");
        }
    }
}

/// Removes the temporary files that a killed node has left.
pub(super) fn remove_temporary(disk: &FsDisk) -> Result<(), DiskError> {
    for name in disk.list(folder())?.iter().filter(|name| name.starts_with(TEMPORARY)) {
        disk.remove(&folder().join(name))?;
    }
    Ok(())
}

fn folder() -> &'static Path {
    Path::new("snapshots")
}
