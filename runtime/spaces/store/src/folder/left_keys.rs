//! The keys of subjects in folders that were put aside. A key that a space destroys has to go there, too.

use super::left::LEFT;
use super::{Folder, FolderError, genesis_id, replace_file};
use crate::files::SUBJECT_KEYS;
use crate::json::paths_in;
use parking_lot::Mutex;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use synod_core::subject::{KeyId, Subjects};

/// Held while such a file is rewritten: of two at a time, one would bring back what the other has destroyed.
static REWRITING: Mutex<()> = Mutex::new(());

/// The keys that a space has destroyed.
#[derive(Debug)]
pub struct Destroyed {
    /// The space's id.
    pub space: [u8; 32],
    /// The fingerprint of its keys, which stays when a space is restored under another id.
    pub fingerprint: u64,
    /// Their numbers.
    pub ids: Vec<KeyId>,
}

impl Folder {
    /// The files with keys in folders that were put aside, with those that a crash has left half written.
    pub fn left_keys(&self) -> Vec<PathBuf> {
        let files = paths_in(&self.root.join(LEFT)).map(|folder| folder.join(SUBJECT_KEYS));
        files.flat_map(|file| [file.with_extension("new"), file]).filter(|it| it.exists()).collect()
    }

    /// Destroys keys in these files. An error in one does not spare the others. Blocks.
    pub fn destroy_left_keys(&self, destroyed: &Destroyed) -> Result<(), FolderError> {
        let _alone = REWRITING.lock();
        let mut result = Ok(());
        for file in self.left_keys() {
            result = result.and(destroy_in(&file, destroyed).map_err(|e| FolderError::Io(file, e)));
        }
        result
    }
}

fn destroy_in(file: &Path, destroyed: &Destroyed) -> io::Result<()> {
    let rest = match Subjects::decode(&fs::read(file)?) {
        Ok(subjects) if subjects.keys.fingerprint() != destroyed.fingerprint => return Ok(()),
        Ok(mut subjects) => {
            if destroyed.ids.iter().filter(|id| subjects.keys.destroy(**id)).count() == 0 {
                return Ok(());
            }
            file.ends_with(SUBJECT_KEYS).then(|| subjects.encode())
        }
        // A damaged file still has most of its secrets, and no single one can be taken out.
        Err(_) if genesis_id(&file.with_file_name("")).is_ok_and(|id| id == destroyed.space) => {
            None
        }
        Err(_) => return Ok(()),
    };
    let mut old = File::options().write(true).open(file)?;
    rest.map_or_else(|| fs::remove_file(file), |rest| replace_file(file, &rest))?;
    // Removing a file leaves its content on the disk.
    io::copy(&mut io::repeat(0).take(old.metadata()?.len()), &mut old)?;
    old.sync_data()
}
