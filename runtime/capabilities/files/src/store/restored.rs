//! Taking in the blobs that a restore has left in the folder of a space.

use super::{Intake, Store, discard, disk_error};
use crate::types::{Audience, Hash};
use std::fs::{self, File};
use std::path::Path;
use synod_api::ErrorBody;
use synod_capability::RESTORED_BLOBS;
use synod_store::folder::genesis_id;
use synod_store::json::paths_in;

impl Store {
    /// Does so for all spaces. What fails stays where it is, and is tried again and reported when its space is open.
    pub(crate) fn take_all_restored(&self) {
        paths_in(&self.data.join("spaces")).for_each(|space| drop(self.take_from(&space)));
    }

    /// Whether the space of this name has any.
    pub(crate) fn has_restored(&self, space: &str) -> bool {
        self.data.join("spaces").join(space).join(RESTORED_BLOBS).is_dir()
    }

    /// Does so for the space of this name.
    pub(crate) fn take_restored(&self, space: &str) -> Result<(), ErrorBody> {
        self.take_from(&self.data.join("spaces").join(space))
    }

    fn take_from(&self, space: &Path) -> Result<(), ErrorBody> {
        let folder = space.join(RESTORED_BLOBS);
        if !folder.is_dir() {
            return Ok(());
        }
        let (_turn, id) = (self.restoring.lock(), Hash(genesis_id(space)?));
        let audience = Audience::Space(id);
        for path in paths_in(&folder) {
            let mut intake = Intake::new(self, &audience)?;
            let file = File::open(&path).map_err(|e| disk_error(&path, &e))?;
            let hash = intake.take(file, None)?.hash;
            self.sync(&audience)?;
            self.link(id, hash)?;
            discard(&path);
        }
        drop(fs::remove_dir(folder));
        Ok(())
    }
}
