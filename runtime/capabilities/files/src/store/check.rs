//! Checking stored bytes against their hash. Damaged ones are dropped, and their entries stay, as after a fetch that has
//! brought nothing yet.

use super::{Key, OUTBOARD, Stamp, Store, discard, disk_error};
use crate::pieces::Content;
use crate::types::{Audience, Hash, Offer};
use std::fs::{self, File};
use std::io::{self, BufReader, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use synod_api::{Code, ErrorBody, error};

const BUFFER_BYTES: usize = 256 << 10;

/// `None` if there is no such file.
pub(super) fn stamp(path: &Path) -> Option<Stamp> {
    let found = fs::metadata(path).ok()?;
    Some(Stamp { inode: found.ino(), len: found.len(), modified: found.modified().ok() })
}

fn hash_of(path: &Path) -> io::Result<Hash> {
    Ok(blake3::Hasher::new().update_reader(File::open(path)?)?.finalize().into())
}

/// Returns the error about what was dropped.
pub(crate) fn damage_error(what: impl std::fmt::Display, how: &str) -> ErrorBody {
    error(
        Code::Damaged,
        format!("this node's copy of {what} was damaged on its disk, and is dropped; {how}"),
    )
}

impl Store {
    /// Reads whole bytes, and drops them if they do not have their hash. Returns whether they were dropped.
    pub(crate) fn drop_if_damaged(
        &self,
        audience: &Audience,
        hash: Hash,
    ) -> Result<bool, ErrorBody> {
        let (size, true) = self.stored(audience, hash) else { return Ok(false) };
        let key = (audience.clone(), hash);
        let path = self.path(&key);
        let before = stamp(&path);
        let is_sound = match hash_of(&path) {
            Ok(found) => found == hash,
            Err(e) if e.kind() == ErrorKind::NotFound => false,
            Err(e) => return Err(disk_error(&path, &e)),
        };
        let mut index = self.index.lock();
        // Another check may have dropped the file meanwhile, and a sound one have taken its place.
        let is_same = stamp(&path).map(|it| it.inode) == before.map(|it| it.inode);
        let Some(stored) = index.stored.get_mut(&key).filter(|it| it.is_whole && is_same) else {
            return Ok(!is_sound);
        };
        if is_sound && before.is_some_and(|before| before.len == size) {
            stored.checked = before;
            return Ok(false);
        }
        tracing::warn!("{} is corrupt (hash mismatch), and is dropped", path.display());
        self.room.give_back(stored.bytes);
        (stored.bytes, stored.is_whole, stored.checked) = (0, false, None);
        self.discard_bytes(&key);
        Ok(true)
    }

    /// The same for all bytes of an entry.
    pub(crate) fn drop_damaged_of(&self, offer: &Offer) -> Result<bool, ErrorBody> {
        let members =
            self.index.lock().entries.get(&super::id_of(offer)).and_then(|it| it.members.clone());
        let mut hashes = members.into_iter().flatten().map(|(hash, _)| hash).chain([offer.hash]);
        hashes.try_fold(false, |any, hash| Ok(self.drop_if_damaged(&offer.audience, hash)? || any))
    }

    /// The same for a blob, which programs ask for too often to read it each time: it is read once after the node's
    /// start, and when it was written to.
    pub(super) fn drop_if_changed(&self, key: &Key) -> Result<bool, ErrorBody> {
        let checked = self.index.lock().stored.get(key).and_then(|stored| stored.checked);
        match checked.is_some() && checked == stamp(&self.path(key)) {
            true => Ok(false),
            false => self.drop_if_damaged(&key.0, key.1),
        }
    }

    /// Follows a piece that has failed its proof: drops the bytes, or if they are sound, makes their outboard anew.
    pub(crate) fn repair(&self, audience: &Audience, content: Content) -> Result<(), ErrorBody> {
        if self.drop_if_damaged(audience, content.hash)? || !content.has_outboard() {
            return Ok(());
        }
        let (path, folder) = (self.path(&(audience.clone(), content.hash)), self.root.join("tmp"));
        self.prepare(&folder)?;
        let draft = folder.join(content.hash.to_string());
        // If it exists, another stream is at it.
        let Ok(mut outboard) = File::create_new(&draft) else { return Ok(()) };
        let written = File::open(&path).and_then(|data| {
            Content::hash(
                BufReader::with_capacity(BUFFER_BYTES, data),
                content.size,
                &mut outboard,
            )?;
            outboard.sync_data()?;
            fs::rename(&draft, path.with_extension(OUTBOARD))
        });
        written.inspect_err(|_| discard(&draft)).map_err(|e| disk_error(&path, &e))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Intake;

    #[test]
    fn a_blob_that_was_written_to_is_dropped_and_comes_again() {
        let data = tempfile::tempdir().unwrap();
        let (store, space) = (Store::new(data.path()), Hash([1; 32]));
        let add = || {
            let mut intake = Intake::new(&store, &Audience::Space(space)).unwrap();
            store.link(space, intake.take(&b"sound"[..], None).unwrap().hash).unwrap().unwrap()
        };
        let path = add();
        fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o600)).unwrap();
        fs::write(&path, b"bad").unwrap();
        assert_eq!(store.link(space, Hash::of(b"sound")).unwrap(), None);
        assert!(!path.exists() && store.room.used() == 0);
        assert_eq!(fs::read(add()).unwrap(), b"sound");
        // Only the link is replaced.
        fs::remove_file(&path).unwrap();
        fs::write(&path, b"bad").unwrap();
        store.link(space, Hash::of(b"sound")).unwrap();
        assert_eq!(fs::read(path).unwrap(), b"sound");
    }
}
