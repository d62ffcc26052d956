//! The names of the spaces that a node has opened and not left. They are kept outside of the spaces' folders, so that
//! the loss of such a folder is noticed. The caller removes the name before it moves the folder away.

use super::{FolderError, make, sync};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

/// The folder with an empty file for each.
const OPENED: &str = "opened";

/// Whether the name of a space may have a character.
pub fn is_in_space_names(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '_' | '-')
}

/// Returns the spaces that the node of a data folder has opened and not left, by name.
pub fn opened_spaces(root: &Path) -> Vec<String> {
    let entries = fs::read_dir(root.join(OPENED)).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    // Other programs leave files, too, such as `.DS_Store`.
    let mut names: Vec<_> = names.filter(|name| name.chars().all(is_in_space_names)).collect();
    names.sort();
    names
}

/// Those names in a data folder.
#[derive(Debug)]
pub struct OpenedSpaces {
    folder: PathBuf,
}

impl OpenedSpaces {
    pub(super) fn of(root: &Path) -> Self {
        Self { folder: root.join(OPENED) }
    }

    /// Records that the node has a space.
    pub fn mark(&self, name: &str) -> Result<(), FolderError> {
        let path = self.folder.join(name);
        if path.exists() {
            return Ok(());
        }
        make(&self.folder)?;
        File::create(&path).map_err(|e| FolderError::Io(path, e))?;
        sync(&self.folder)
    }

    /// Records that the node no longer has a space.
    pub fn unmark(&self, name: &str) -> Result<(), FolderError> {
        let path = self.folder.join(name);
        match fs::remove_file(&path) {
            Ok(()) => sync(&self.folder),
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(e) => Err(FolderError::Io(path, e)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marking_and_unmarking_can_be_repeated() {
        let root = tempfile::tempdir().unwrap();
        let opened = OpenedSpaces::of(root.path());
        ["a", "b", "b"].into_iter().for_each(|name| opened.mark(name).unwrap());
        ["a", "a"].into_iter().for_each(|name| opened.unmark(name).unwrap());
        assert_eq!(opened_spaces(root.path()), ["b"]);
    }

    #[test]
    fn files_of_other_programs_are_no_spaces() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join(OPENED)).unwrap();
        for name in ["bank", "bank~", ".DS_Store"] {
            fs::write(root.path().join(OPENED).join(name), "").unwrap();
        }
        assert_eq!(opened_spaces(root.path()), ["bank"]);
    }
}
