//! The keys of subjects in folders that were put aside. A key that a space destroys has to go there, too.

use super::{genesis_id, replace_file};
use crate::files::SUBJECT_KEYS;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;
use synod_core::subject::{KeyId, Subjects};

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

pub(super) fn destroy_in(file: &Path, destroyed: &Destroyed) -> io::Result<()> {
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
