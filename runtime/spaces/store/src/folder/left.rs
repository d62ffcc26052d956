//! Folders of spaces that were left or damaged. They are kept for the user, within limits; those with writes
//! that the space has lost are kept until the user removes them.

use super::left_keys::{Destroyed, destroy_in};
use super::{FolderError, genesis_id, make, random, sync};
use crate::files::{SHORTENED, SUBJECT_KEYS};
use crate::json::paths_in;
use parking_lot::Mutex;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use synod_api::hex::hex;
use synod_core::group::DIVERGED;

/// The folder that contains them.
pub(super) const LEFT: &str = "left";
/// The maximum number of folders. The oldest are removed.
pub(super) const MAX_LEFT: usize = 16;
/// The maximum size of all folders, in bytes, unless a single one is larger.
const MAX_LEFT_BYTES: u64 = 8 << 30;

/// Held while such a file is rewritten: of two at a time, one would bring back what the other has destroyed.
static REWRITING: Mutex<()> = Mutex::new(());

/// The folders that were put aside in a data folder.
#[derive(Debug)]
pub struct LeftSpaces {
    folder: PathBuf,
}

impl LeftSpaces {
    pub(super) fn of(root: &Path) -> Self {
        Self { folder: root.join(LEFT) }
    }

    /// Creates the folder that contains them, if necessary.
    pub(super) fn make(&self) -> Result<(), FolderError> {
        make(&self.folder)
    }

    /// Returns an unused path for the folder of a space.
    pub(super) fn new_path(&self, name: &str) -> Result<PathBuf, FolderError> {
        let suffix = format!("-{}", hex(&random()?));
        // The name of a file has at most 255 bytes, which that of a space may have by itself.
        let stem = &name[..name.floor_char_boundary(255 - suffix.len())];
        Ok(self.folder.join(format!("{stem}{suffix}")))
    }

    /// Moves a space's folder to such a path, and removes the oldest others if there are too many.
    pub(super) fn move_in(&self, folder: PathBuf, to: &Path) -> Result<(), FolderError> {
        let left = &self.folder;
        fs::rename(&folder, to).map_err(|e| FolderError::Io(folder, e))?;
        sync(left)?;
        let removed = touch(to).and_then(|()| remove_oldest(left, to, MAX_LEFT, MAX_LEFT_BYTES));
        if let Err(e) = removed {
            tracing::warn!("old folders in {} were not removed: {e}", left.display());
        }
        Ok(())
    }

    /// The files with keys in folders that were put aside, with those that a crash has left half written.
    pub fn key_files(&self) -> Vec<PathBuf> {
        let files = paths_in(&self.folder).map(|folder| folder.join(SUBJECT_KEYS));
        files.flat_map(|file| [file.with_extension("new"), file]).filter(|it| it.exists()).collect()
    }

    /// Destroys keys in these files. An error in one does not spare the others. Blocks.
    pub fn destroy_keys(&self, destroyed: &Destroyed) -> Result<(), FolderError> {
        let _alone = REWRITING.lock();
        let mut result = Ok(());
        for file in self.key_files() {
            result = result.and(destroy_in(&file, destroyed).map_err(|e| FolderError::Io(file, e)));
        }
        result
    }

    /// The folders there with committed writes that their spaces have lost.
    pub fn with_lost_writes(&self) -> Vec<PathBuf> {
        let entries = fs::read_dir(&self.folder).into_iter().flatten().flatten();
        let mut found: Vec<_> =
            entries.map(|entry| entry.path()).filter(|path| has_lost_writes(path)).collect();
        found.sort();
        found
    }
}

/// Returns the ids of the spaces whose folders were put aside in a data folder, in hexadecimal.
pub fn left_ids(root: &Path) -> Vec<String> {
    let entries = fs::read_dir(root.join(LEFT)).into_iter().flatten().flatten();
    entries.filter_map(|entry| genesis_id(&entry.path()).ok()).map(|id| hex(&id)).collect()
}

/// Says how to read the folder of a space that is not in its place.
pub fn how_to_read(folder: &Path) -> String {
    format!(
        "`mkdir -p DIR/spaces; cp -r {} DIR/spaces`, then `synod log show --data DIR` or `synod replay --data DIR`",
        folder.display()
    )
}

pub(super) fn has_lost_writes(folder: &Path) -> bool {
    fs::read_to_string(folder.join(SHORTENED)).is_ok_and(|why| why.contains(DIVERGED))
}

/// Sets the modification time of a folder to now.
fn touch(folder: &Path) -> io::Result<()> {
    File::open(folder)?.set_modified(SystemTime::now())
}

/// Removes the oldest folders that exceed the limits, but never `last` or one with lost writes.
fn remove_oldest(left: &Path, last: &Path, most: usize, most_bytes: u64) -> io::Result<()> {
    let mut all = Vec::new();
    for entry in fs::read_dir(left)? {
        let entry = entry?;
        let path = entry.path();
        if path != last && !has_lost_writes(&path) {
            all.push((entry.metadata()?.modified()?, bytes_of(&path)?, path));
        }
    }
    // From newest to oldest.
    all.sort_by(|a, b| b.cmp(a));
    let mut bytes = bytes_of(last)?;
    for (kept, (_, its_bytes, path)) in (1..).zip(all) {
        bytes = bytes.saturating_add(its_bytes);
        if kept < most && bytes <= most_bytes {
            continue;
        }
        // Older folders are removed as well, even if they would fit.
        bytes = u64::MAX;
        tracing::warn!(
            "removing {} ({its_bytes} bytes): only the newest {most} folders and {most_bytes} bytes are kept",
            path.display()
        );
        fs::remove_dir_all(&path)?;
    }
    Ok(())
}

/// The size of all files in a folder.
fn bytes_of(folder: &Path) -> io::Result<u64> {
    let mut bytes = 0u64;
    let mut folders = vec![folder.to_path_buf()];
    while let Some(folder) = folders.pop() {
        if !folder.is_dir() {
            continue;
        }
        for entry in fs::read_dir(&folder)? {
            let entry = entry?;
            let found = entry.metadata()?;
            bytes = bytes.saturating_add(if found.is_file() { found.len() } else { 0 });
            if found.is_dir() {
                folders.push(entry.path());
            }
        }
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::super::Folder;
    use super::*;
    use std::time::Duration;

    fn names(left: &Path) -> Vec<String> {
        let entries = fs::read_dir(left).unwrap();
        let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let mut names: Vec<_> = names.collect();
        names.sort();
        names
    }

    #[test]
    fn the_oldest_go_when_there_is_too_much() {
        let left = tempfile::tempdir().unwrap();
        let left = left.path();
        for (age, name) in ["d", "c", "b", "a"].into_iter().enumerate() {
            let folder = left.join(name);
            fs::create_dir_all(folder.join("log")).unwrap();
            fs::write(folder.join("log/1"), vec![0; 100]).unwrap();
            let age = Duration::from_secs(10 * age as u64);
            File::open(&folder).unwrap().set_modified(SystemTime::now() - age).unwrap();
        }
        let last = left.join("d");
        remove_oldest(left, &last, 4, 400).unwrap();
        assert_eq!(names(left), ["a", "b", "c", "d"]);
        remove_oldest(left, &last, 3, 400).unwrap();
        assert_eq!(names(left), ["b", "c", "d"]);
        remove_oldest(left, &last, 4, 299).unwrap();
        assert_eq!(names(left), ["c", "d"]);
        remove_oldest(left, &last, 4, 1).unwrap();
        assert_eq!(names(left), ["d"], "what was put there last stays");
    }

    #[test]
    fn what_is_put_aside_is_bounded() {
        let root = tempfile::tempdir().unwrap();
        let folder = Folder::open(root.path(), Some("one")).unwrap();
        let (space, _) = folder.space("s").unwrap();
        fs::write(space.join(SHORTENED), format!("entry 7 {DIVERGED}")).unwrap();
        let lost = folder.archive_space("s").unwrap();
        let mut last = PathBuf::new();
        for n in 0..MAX_LEFT + 3 {
            folder.space("s").unwrap();
            fs::write(root.path().join("spaces/s/n"), n.to_string()).unwrap();
            last = folder.archive_space("s").unwrap();
        }
        assert_eq!(folder.left().with_lost_writes(), std::slice::from_ref(&lost));
        fs::remove_dir_all(lost).unwrap();
        assert_eq!(names(&root.path().join(LEFT)).len(), MAX_LEFT);
        assert_eq!(fs::read_to_string(last.join("n")).unwrap(), (MAX_LEFT + 2).to_string());
    }
}
