//! Who may connect to a node. It is stored, so that a start without the flags does not open the network.

use super::{FolderError, write_bare_json};
use serde::{Deserialize, Serialize};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// The file in the data folder.
pub const ACCESS: &str = "access.json";

/// Who may connect to a node. By default, anybody.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Access {
    /// The file with the network's key.
    pub private: Option<PathBuf>,
    /// The ids of the only peers that may connect; empty for all.
    pub allow: Vec<String>,
}

impl Access {
    /// Reads what a data folder remembers.
    pub fn read(root: &Path) -> Result<Self, FolderError> {
        let path = root.join(ACCESS);
        let stored: Self = match fs::read(&path) {
            Ok(bytes) => crate::json::decode(&bytes)
                .map_err(|e| FolderError::Damaged(path, e.to_string()))?,
            Err(e) if e.kind() == io::ErrorKind::NotFound => Self::default(),
            Err(e) => return Err(FolderError::Io(path, e)),
        };
        Ok(Self { private: stored.private.map(|key| root.join(key)), ..stored })
    }

    /// Stores it. A key inside the data folder is named relative to that, which may be moved.
    pub fn write(&self, root: &Path) -> Result<(), FolderError> {
        let private = self.private.as_ref().map(|key| key.strip_prefix(root).unwrap_or(key).into());
        write_bare_json(&root.join(ACCESS), &Self { private, allow: self.allow.clone() })
    }

    /// Returns this, with what it lacks taken from `stored`.
    pub fn or(&self, stored: &Self) -> Self {
        let allow = if self.allow.is_empty() { &stored.allow } else { &self.allow };
        Self {
            private: self.private.clone().or_else(|| stored.private.clone()),
            allow: allow.clone(),
        }
    }

    /// Tells the user what applies although it was not `given`, if anything does.
    pub fn reminder(&self, given: &Self) -> Option<String> {
        let key = self.private.iter().filter(|_| given.private.is_none());
        let allow = self.allow.iter().filter(|_| given.allow.is_empty());
        let flags: Vec<String> = key
            .map(|key| format!("--private {}", key.display()))
            .chain(allow.map(|peer| format!("--allow {peer}")))
            .collect();
        (!flags.is_empty()).then(|| {
            format!(
                "the network stays closed as at an earlier start: {}; a start with --open forgets that",
                flags.join(" ")
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_inside_the_folder_moves_with_it() {
        let folder = tempfile::tempdir().unwrap();
        let (old, new) = (folder.path().join("old"), folder.path().join("new"));
        fs::create_dir(&old).unwrap();
        Access { private: Some(old.join("key")), allow: Vec::new() }.write(&old).unwrap();
        fs::rename(&old, &new).unwrap();
        assert_eq!(Access::read(&new).unwrap().private, Some(new.join("key")));
    }

    #[test]
    fn a_damaged_file_opens_nothing() {
        let folder = tempfile::tempdir().unwrap();
        for text in ["", "{}", r#"{"privat": "key", "allow": []}"#] {
            fs::write(folder.path().join(ACCESS), text).unwrap();
            assert!(Access::read(folder.path()).is_err(), "{text}");
        }
    }
}
