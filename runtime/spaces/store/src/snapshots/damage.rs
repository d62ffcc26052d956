//! Snapshots that were damaged after they were written.

use super::{Saved, Snapshots};
use parking_lot::MutexGuard;
use std::path::{Path, PathBuf};
use synod_core::snapshot::{Reader, SnapshotError};

/// What was found since the space was opened.
#[derive(Debug, Default)]
pub(super) struct Damage {
    count: u64,
    /// Why the last one could not be read.
    last: Option<SnapshotError>,
    /// Its file, until another snapshot is on disk.
    unreplaced: Option<PathBuf>,
}

impl Snapshots {
    /// Reads a whole snapshot to verify it. Blocks.
    pub fn verify(&self, saved: &Saved) -> Result<(), SnapshotError> {
        Reader::open(&self.disk, self.relative(&saved.path), Some(self.space))?.check().map(drop)
    }

    /// Records that a snapshot could not be read.
    pub fn note_damage(&self, saved: &Saved, e: SnapshotError) {
        let mut damage = self.lock_damage();
        if damage.unreplaced.replace(saved.path.clone()).is_none() {
            let folder = self.disk.root().display();
            tracing::error!("a new snapshot is taken in {folder}, since {e}");
            damage.count += 1;
        }
        damage.last = Some(e);
    }

    /// The number of snapshots that could not be read, and the error of the last.
    pub fn damage(&self) -> Option<(u64, String)> {
        let damage = self.lock_damage();
        Some((damage.count, damage.last.as_ref()?.to_string()))
    }

    /// Removes the snapshot that a new one replaces, so that neither retention nor a backup relies on it. A file stays if
    /// the disk has only failed to read it.
    pub(super) fn remove_replaced(&self, new: &Path) {
        let mut damage = self.lock_damage();
        let file = damage.unreplaced.take().filter(|file| file != new);
        let is_readable_later = matches!(damage.last, Some(SnapshotError::Disk(_)));
        drop(damage);
        if let Some(file) = file.filter(|_| !is_readable_later) {
            self.discard(&file);
        }
    }

    fn lock_damage(&self) -> MutexGuard<'_, Damage> {
        self.damage.lock()
    }
}
