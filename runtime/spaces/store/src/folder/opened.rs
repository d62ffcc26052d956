//! The names of the spaces that a node has opened and not left. They are kept outside of the spaces' folders, so that
//! the loss of such a folder is noticed.

use super::{Folder, FolderError, make, sync};
use std::fs::{self, File};
use std::io;
use std::path::Path;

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

impl Folder {
    /// Records that the node has a space.
    pub fn mark_opened(&self, name: &str) -> Result<(), FolderError> {
        let folder = self.root.join(OPENED);
        let path = folder.join(name);
        if path.exists() {
            return Ok(());
        }
        make(&folder)?;
        File::create(&path).map_err(|e| FolderError::Io(path, e))?;
        sync(&folder)
    }

    /// Records that the node no longer has a space.
    pub fn unmark_opened(&self, name: &str) -> Result<(), FolderError> {
        let folder = self.root.join(OPENED);
        let path = folder.join(name);
        match fs::remove_file(&path) {
            Ok(()) => sync(&folder),
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(e) => Err(FolderError::Io(path, e)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
