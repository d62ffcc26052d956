//! Repair of a space's damaged log with the log of another member, without a running node.

use crate::verify::{VerifyError, verify_log};
use std::fs;
use std::path::{Path, PathBuf};
use synod_core::log::{self, OpenError};
use synod_space::SyncedEnd;
use synod_store::FsDisk;
use synod_store::files::{HAS_SYNCED, SYNCED};
use synod_store::folder::{
    Folder, FolderError, check_format_of, exchange, remove, replace_file, sync,
};

/// The folder in a space's that has the new log until that is verified, and the damaged one afterwards.
const BESIDE: &str = "log.replaced";

/// What a repair has done.
#[derive(Debug)]
pub struct Repaired {
    /// The number of damaged parts.
    pub parts: u64,
    /// The index of the log's last command.
    pub index: u64,
    /// Where the damaged log is kept.
    pub kept: PathBuf,
}

/// Why a log was not repaired. It is as it was.
#[derive(Debug, thiserror::Error)]
pub enum RepairError {
    /// A folder cannot be used.
    #[error(transparent)]
    Folder(#[from] FolderError),
    /// The other member's log cannot be opened.
    #[error("{}: {}; name the folder of the space on another member", .0.display(), .1)]
    Other(PathBuf, OpenError),
    /// The logs do not make a whole one.
    #[error(transparent)]
    Log(#[from] log::RepairError),
    /// The end of the log is gone.
    #[error("the log has lost its end, which cannot be repaired from another log")]
    EndLost,
    /// The new log is not valid.
    #[error("the repaired log would be invalid: {0}")]
    Invalid(#[from] VerifyError),
    /// The folder for the new log exists.
    #[error("{} is left over from an earlier repair: remove it", .0.display())]
    Exists(PathBuf),
}

/// Repairs the log of a space with that in `other`, the folder of the space on another member.
pub fn repair(data: &Folder, space: &str, other: &Path) -> Result<Repaired, RepairError> {
    let (folder, id) = data.existing_space(space)?;
    check_format_of(other)?;
    let reader = log::valid_part(&FsDisk::new(other), Path::new("log"), id)
        .map_err(|e| RepairError::Other(other.to_owned(), e))?;
    let beside = folder.join(BESIDE);
    if beside.exists() {
        return Err(RepairError::Exists(beside));
    }
    let write = || {
        let dirs = (Path::new("log"), Path::new(BESIDE));
        let repaired = log::repair(&FsDisk::new(&folder), dirs, id, &reader)?;
        if SyncedEnd::read(&folder).is_after(&repaired.end) {
            return Err(RepairError::EndLost);
        }
        let verified = verify_log(&folder, Path::new(BESIDE), &SyncedEnd::default())?;
        // The mark names a place in the damaged log.
        without_mark(&folder, || exchange(&beside, &folder.join("log")))?;
        Ok(Repaired { parts: repaired.parts, index: verified.commands, kept: beside.clone() })
    };
    // What cannot be removed is named at the next attempt.
    let repaired = write().inspect_err(|_| drop(fs::remove_dir_all(&beside)))?;
    sync(&folder)?;
    Ok(repaired)
}

/// Removes the mark of what was synced, and does a step. If that fails, the mark is put back.
fn without_mark(
    folder: &Path,
    step: impl FnOnce() -> Result<(), FolderError>,
) -> Result<(), FolderError> {
    let files = [HAS_SYNCED, SYNCED].map(|name| folder.join(name));
    let contents = files.each_ref().map(|file| fs::read(file).ok());
    let removed = files.iter().try_for_each(|file| remove(file)).and_then(|()| sync(folder));
    removed.and_then(|()| step()).inspect_err(|_| {
        for (file, bytes) in files.iter().zip(contents).rev() {
            // The first error is the one to tell.
            drop(bytes.map(|bytes| replace_file(file, &bytes)));
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mark_stays_if_the_logs_cannot_be_exchanged() {
        let folder = tempfile::tempdir().unwrap();
        let file = |name| folder.path().join(name);
        let marks = || [HAS_SYNCED, SYNCED].map(|name| fs::read_to_string(file(name)).ok());
        fs::write(file(HAS_SYNCED), "").unwrap();
        fs::write(file(SYNCED), "place").unwrap();
        without_mark(folder.path(), || exchange(&file("none"), &file("log"))).unwrap_err();
        assert_eq!(marks(), [Some(String::new()), Some("place".to_owned())]);
        without_mark(folder.path(), || Ok(())).unwrap();
        assert_eq!(marks(), [None, None]);
    }
}
