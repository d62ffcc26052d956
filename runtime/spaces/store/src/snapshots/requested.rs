//! The states of the past that were requested, each in a file of its own.

use super::{SnapshotError, past};
use crate::FsDisk;
use std::cmp::Reverse;
use std::path::Path;
use synod_core::snapshot;

/// The maximum number of these files.
const MAX_FILES: usize = 16;

/// Removes the files that were written first, whatever their indexes, and unfinished ones. The newest stays: somebody
/// waits for it. Must not run while another one is being written.
pub(super) fn remove_old(disk: &FsDisk, newest: &Path) -> Result<(), SnapshotError> {
    let written = |path: &Path| std::fs::metadata(disk.root().join(path))?.modified();
    let mut others = snapshot::list(disk, past())?;
    others.retain(|(_, path)| path != newest);
    others.sort_by_cached_key(|(_, path)| Reverse(written(path).ok()));
    for (_, path) in others.iter().skip(MAX_FILES - 1) {
        snapshot::remove(disk, path)?;
    }
    snapshot::sweep(disk, past(), usize::MAX)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::snapshots::Snapshots;
    use std::fs::File;
    use std::time::{Duration, SystemTime};
    use synod_core::apply::State;

    #[test]
    fn what_was_written_first_goes_first() {
        let dir = tempfile::tempdir().unwrap();
        let folder = dir.path().join(past());
        let file = |index: usize| folder.join(format!("{index:020}.snapshot"));
        std::fs::create_dir(&folder).unwrap();
        let hour_ago = SystemTime::now() - Duration::from_secs(3600);
        for index in 1..=MAX_FILES {
            // The one with the greatest index is the oldest.
            let age = Duration::from_secs(index as u64);
            File::create(file(index)).unwrap().set_modified(hour_ago - age).unwrap();
        }
        let snapshots = Snapshots::read_only(FsDisk::new(dir.path()), [7; 32]);
        let written = snapshots.write_past(State::new([7; 32])).unwrap();
        assert_eq!(written, file(0));
        let left: Vec<usize> = (0..=MAX_FILES).filter(|&index| file(index).exists()).collect();
        assert_eq!(left, (0..MAX_FILES).collect::<Vec<_>>());
    }
}
