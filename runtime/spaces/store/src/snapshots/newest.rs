//! Finds the newest valid snapshot when a space is opened.

use super::{FileError, Saved, SnapshotError, Snapshots, folder};
use std::path::PathBuf;
use std::sync::Arc;
use synod_core::apply::{RestoreError, State};
use synod_core::order::{self, Members};
use synod_core::snapshot::{self, Meta, Reader};

/// The newest state on disk.
pub struct Loaded {
    /// The state.
    pub state: State,
    /// Its position in the log.
    pub at: order::Position,
    /// Raft's configuration at that position; `None` in a snapshot of an import, whose only member is the founder.
    pub members: Option<Members>,
    /// The path of its snapshot.
    pub path: PathBuf,
}

impl Snapshots {
    /// Reads the newest valid snapshot.
    pub fn load_newest(&self) -> Result<Option<Loaded>, SnapshotError> {
        self.newest.send_replace(None);
        let mut found = None;
        for (index, path) in snapshot::list(&self.disk, folder())? {
            match self.load(&path) {
                Ok((state, at, members)) => {
                    let path = self.disk.root().join(&path);
                    self.newest.send_replace(Some(Arc::new(Saved { index, path: path.clone() })));
                    found = Some(Loaded { state, at, members, path });
                    break;
                }
                Err(e @ SnapshotError::Restore { why: RestoreError::TooNew(_), .. }) => {
                    return Err(e);
                }
                Err(
                    e @ (SnapshotError::File(FileError::Damaged { .. })
                    | SnapshotError::Restore { .. }),
                ) => tracing::warn!("a damaged snapshot is skipped, and an older one used: {e}"),
                Err(e) => return Err(e),
            }
        }
        Ok(found)
    }

    /// Verifies the newest snapshot without restoring it. Returns its header, its file and the time of its state.
    pub fn verify_newest(&self) -> Result<Option<(Meta, PathBuf, u64)>, SnapshotError> {
        let Some((index, path)) = snapshot::list(&self.disk, folder())?.into_iter().next() else {
            return Ok(None);
        };
        let meta = Reader::open(&self.disk, &path, Some(self.space))?.check()?;
        let time = self.place_of(&path)?.map_or(0, |place| place.chain.time);
        let path = self.disk.root().join(path);
        self.newest.send_replace(Some(Arc::new(Saved { index, path: path.clone() })));
        Ok(Some((meta, path, time)))
    }
}
