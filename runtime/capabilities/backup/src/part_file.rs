//! Files that are being written. They have other names than whole ones, and do not stay.

use super::archive::folder_of;
use rustix::fs::{FlockOperation, flock};
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

const SUFFIX: &str = ".part";

/// The path of an unfinished file, which is removed on drop.
#[derive(Debug)]
pub(crate) struct Part(PathBuf);

impl Part {
    /// Creates an unfinished file beside the place where it will be. Removes those of processes that were killed.
    pub(crate) fn beside(file: &Path) -> io::Result<(Self, File)> {
        let folder = folder_of(file);
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let found = entry.file_name().to_string_lossy().into_owned();
            if is_part_of(&found, &name) {
                remove_if_left(&entry.path());
            }
        }
        let part = Self(folder.join(format!("{name}.{}{SUFFIX}", std::process::id())));
        let mut options = OpenOptions::new();
        let opened =
            options.write(true).create(true).truncate(true).mode(0o600).open(part.path())?;
        // Whoever is killed loses the lock.
        flock(&opened, FlockOperation::NonBlockingLockExclusive)?;
        Ok((part, opened))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }
}

/// Whether a name is `NAME.PID.part`. Other programs, such as browsers, use the suffix, too.
fn is_part_of(found: &str, name: &str) -> bool {
    let pid =
        found.strip_prefix(name).and_then(|rest| rest.strip_prefix('.')?.strip_suffix(SUFFIX));
    pid.is_some_and(|pid| pid.parse::<u32>().is_ok())
}

/// Removes an unfinished file that nobody writes any more.
fn remove_if_left(path: &Path) {
    // NFS gives an exclusive lock only to writers.
    let Ok(file) = OpenOptions::new().read(true).write(true).open(path) else { return };
    if flock(&file, FlockOperation::NonBlockingLockExclusive).is_ok() {
        drop(fs::remove_file(path));
    }
}

impl Drop for Part {
    fn drop(&mut self) {
        // Fails if the file has been renamed.
        drop(fs::remove_file(&self.0));
    }
}
