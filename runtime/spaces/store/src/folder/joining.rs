//! Joining and leaving spaces. The folder of a space is created atomically: one without the file that makes the node a
//! member or an observer could neither be joined nor left.

use super::observers::{OBSERVER, ObserverFile};
use super::{
    Folder, FolderError, JOINING, LOCAL, MEMBER, MemberFile, genesis_id, make, random, sync,
    write_imported, write_json, write_new,
};
use crate::files::{BEGUN, SETTINGS};
use serde::{Deserialize, Serialize};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use synod_api::hex::{fixed, hex};

/// The file with the space that the last request for admission was sent to. It is removed after the admission.
const ASKED: &str = "asked.json";

#[derive(Debug, Serialize, Deserialize)]
struct Asked {
    /// The space's id, in hexadecimal.
    space: String,
    /// The nonce of the admission, in hexadecimal.
    nonce: String,
}

impl Folder {
    /// Returns the nonce for requests to join a space. It is the same after a crash, because the space may already have
    /// admitted the node, by a ticket for a single node.
    pub fn join_nonce(&self, space: [u8; 32]) -> Result<[u8; 16], FolderError> {
        let (path, space) = (self.root.join(ASKED), hex(&space));
        let known = fs::read(&path).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let known = known.filter(|asked: &Asked| asked.space == space);
        if let Some(nonce) = known.and_then(|asked| fixed(&asked.nonce)) {
            return Ok(nonce);
        }
        let nonce = random()?;
        write_json(&path, &Asked { space, nonce: hex(&nonce) })?;
        Ok(nonce)
    }

    /// Creates the folder of a space that this node has joined.
    pub fn join_space(
        &self,
        name: &str,
        id: [u8; 32],
        member: &MemberFile,
    ) -> Result<PathBuf, FolderError> {
        let folder = self.create_space(name, id, (MEMBER, member))?;
        // Another admission needs another nonce.
        drop(fs::remove_file(self.root.join(ASKED)));
        Ok(folder)
    }

    /// Creates the folder of a space that this node observes.
    pub fn observe_space(
        &self,
        name: &str,
        id: [u8; 32],
        observer: &ObserverFile,
    ) -> Result<PathBuf, FolderError> {
        self.create_space(name, id, (OBSERVER, observer))
    }

    /// Moves a space's folder to those that were left, and returns its new path.
    pub fn archive_space(&self, name: &str) -> Result<PathBuf, FolderError> {
        let (folder, left) = (self.root.join("spaces").join(name), self.left());
        left.make()?;
        if let Ok(id) = genesis_id(&folder) {
            self.last_indexes().forget(&id);
        }
        let to = left.new_path(name)?;
        self.opened().unmark(name)?;
        left.move_in(folder, &to)?;
        Ok(to)
    }

    /// Moves a space's folder away, and replaces it by one for a new membership, without log or state. After a crash,
    /// there is either the old or the new folder. Returns the new path of the old one.
    pub fn begin_anew(
        &self,
        name: &str,
        id: [u8; 32],
        member: &MemberFile,
    ) -> Result<PathBuf, FolderError> {
        self.replace(name, id, MEMBER, member)
    }

    /// Does the same for a space that this node observes.
    pub fn replace_observed(
        &self,
        name: &str,
        id: [u8; 32],
        observer: &ObserverFile,
    ) -> Result<PathBuf, FolderError> {
        self.replace(name, id, OBSERVER, observer)
    }

    fn replace(
        &self,
        name: &str,
        id: [u8; 32],
        file: &str,
        part: &impl Serialize,
    ) -> Result<PathBuf, FolderError> {
        let prepared = self.prepared();
        let fresh = prepared.path(name);
        let made = self.prepare_space(&fresh, name, id, (file, part));
        let aside = made.and_then(|()| prepared.sync()).and_then(|()| self.archive_space(name));
        let aside = match aside {
            Ok(aside) => aside,
            Err(e) => {
                // The old folder is still in its place.
                drop(fs::remove_dir_all(&fresh));
                return Err(e);
            }
        };
        prepared.move_into_place(name)?;
        Ok(aside)
    }

    /// Prepares a folder that is to replace that of a space.
    fn prepare_space(
        &self,
        fresh: &Path,
        name: &str,
        id: [u8; 32],
        (file, part): (&str, &impl Serialize),
    ) -> Result<(), FolderError> {
        if fresh.exists() {
            fs::remove_dir_all(fresh).map_err(|e| FolderError::Io(fresh.to_path_buf(), e))?;
        }
        make(fresh)?;
        write_imported(fresh, name, id)?;
        write_json(&fresh.join(file), part)?;
        for setting in SETTINGS {
            if let Ok(bytes) = fs::read(self.root.join("spaces").join(name).join(setting)) {
                write_new(&fresh.join(setting), &bytes)?;
            }
        }
        Ok(())
    }

    fn create_space(
        &self,
        name: &str,
        id: [u8; 32],
        part: (&str, &impl Serialize),
    ) -> Result<PathBuf, FolderError> {
        self.prepare_space(&self.prepared().path(name), name, id, part)?;
        self.prepared().add(name)
    }
}

/// Completes or removes spaces that were being joined or founded when the node crashed.
pub(super) fn finish_joining(root: &Path) -> Result<(), FolderError> {
    let (joining, spaces) = (root.join(JOINING), root.join("spaces"));
    for fresh in entries(&joining)? {
        let folder = spaces.join(fresh.file_name().unwrap_or_default());
        // If the old folder still exists, it will be found damaged again, and the whole procedure repeated.
        let done = match folder.exists() || !has_membership(&fresh) {
            true => fs::remove_dir_all(&fresh),
            false => fs::rename(&fresh, &folder),
        };
        done.map_err(|e| FolderError::Io(fresh, e))?;
    }
    for folder in without_membership(root)? {
        if ![BEGUN, "log"].iter().any(|name| folder.join(name).exists()) {
            fs::remove_dir_all(&folder).map_err(|e| FolderError::Io(folder, e))?;
        }
    }
    sync(&spaces)
}

/// The folders of spaces other than `local` that make this node neither a member nor an observer.
pub(super) fn without_membership(root: &Path) -> Result<Vec<PathBuf>, FolderError> {
    let mut folders = entries(&root.join("spaces"))?;
    folders.retain(|folder| folder.is_dir() && !folder.ends_with(LOCAL) && !has_membership(folder));
    Ok(folders)
}

/// Whether a space's folder makes this node a member or an observer.
pub(super) fn has_membership(folder: &Path) -> bool {
    [MEMBER, OBSERVER].iter().any(|name| folder.join(name).exists())
}

fn entries(folder: &Path) -> Result<Vec<PathBuf>, FolderError> {
    let io = |e| FolderError::Io(folder.to_path_buf(), e);
    let entries = match fs::read_dir(folder) {
        Ok(entries) => entries,
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(e) => return Err(io(e)),
    };
    entries.map(|entry| entry.map(|entry| entry.path()).map_err(io)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_space_that_was_half_joined_or_founded_is_not_there() {
        let root = tempfile::tempdir().unwrap();
        let folder = Folder::open(root.path(), Some("one")).unwrap();
        folder.space(LOCAL).unwrap();
        folder.space("founded").unwrap();
        let half = root.path().join(JOINING).join("joined");
        make(&half).unwrap();
        write_imported(&half, "joined", [7; 32]).unwrap();
        drop(folder);
        let folder = Folder::open(root.path(), None).unwrap();
        assert!(folder.has_space(LOCAL) && !half.exists());
        assert!(!folder.has_space("founded") && !folder.has_space("joined"));
    }

    #[test]
    fn asking_goes_on_after_a_crash_until_it_is_answered() {
        let root = tempfile::tempdir().unwrap();
        let folder = Folder::open(root.path(), Some("one")).unwrap();
        let nonce = folder.join_nonce([7; 32]).unwrap();
        drop(folder);
        let folder = Folder::open(root.path(), None).unwrap();
        assert_eq!(folder.join_nonce([7; 32]).unwrap(), nonce);
        let member = MemberFile {
            member: 2,
            nonce: hex(&nonce),
            key: String::new(),
            generation: 0,
            contacts: Default::default(),
            vouchers: Vec::new(),
        };
        folder.join_space("s", [7; 32], &member).unwrap();
        assert_eq!(folder.membership("s").unwrap(), Some(member));
        assert_ne!(folder.join_nonce([7; 32]).unwrap(), nonce);
        let nonce = folder.join_nonce([8; 32]).unwrap();
        assert_ne!(folder.join_nonce([7; 32]).unwrap(), nonce);
    }
}
