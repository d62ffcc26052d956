//! Folders of spaces in preparation.
//!
//! A crash must not leave half of a space's folder among the others. So the folder is filled in another place, and then
//! renamed. The caller has its files on the disk before it adds the folder.

use super::{FolderError, JOINING, make, sync};
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The folders that are being prepared in a data folder.
#[derive(Debug)]
pub struct PreparedSpaces {
    joining: PathBuf,
    spaces: PathBuf,
}

impl PreparedSpaces {
    pub(super) fn of(root: &Path) -> Self {
        Self { joining: root.join(JOINING), spaces: root.join("spaces") }
    }

    /// Where a space is prepared.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.joining.join(name)
    }

    /// Returns an empty folder in which a space can be prepared. If the node is killed meanwhile, what is there is
    /// removed, or becomes a space if it makes the node a member.
    pub fn begin(&self, name: &str) -> Result<PathBuf, FolderError> {
        let fresh = self.path(name);
        self.discard(name)?;
        make(&fresh)?;
        Ok(fresh)
    }

    /// Makes a prepared folder that of a space, and returns its path.
    pub fn add(&self, name: &str) -> Result<PathBuf, FolderError> {
        self.sync()?;
        self.move_into_place(name)
    }

    /// Waits until the names of the prepared folders are on the disk.
    pub(super) fn sync(&self) -> Result<(), FolderError> {
        sync(&self.joining)
    }

    /// The second half of [`Self::add`], for a caller that has to move the old folder away between the two.
    pub(super) fn move_into_place(&self, name: &str) -> Result<PathBuf, FolderError> {
        let (fresh, folder) = (self.path(name), self.spaces.join(name));
        fs::rename(&fresh, &folder).map_err(|e| FolderError::Io(fresh, e))?;
        sync(&self.spaces)?;
        Ok(folder)
    }

    /// Removes a prepared folder.
    pub fn discard(&self, name: &str) -> Result<(), FolderError> {
        let fresh = self.path(name);
        match fs::remove_dir_all(&fresh) {
            Err(e) if e.kind() != io::ErrorKind::NotFound => Err(FolderError::Io(fresh, e)),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_space_has_only_what_its_last_preparation_wrote() {
        let root = tempfile::tempdir().unwrap();
        make(&root.path().join("spaces")).unwrap();
        let prepared = PreparedSpaces::of(root.path());
        for file in ["old", "new"] {
            fs::write(prepared.begin("s").unwrap().join(file), "").unwrap();
        }
        let folder = prepared.add("s").unwrap();
        assert_eq!(folder, root.path().join("spaces/s"));
        assert!(folder.join("new").exists() && !folder.join("old").exists());
    }
}
