//! Reading the store when the node starts, and removing what a crash has left.

use super::partial::Record;
use super::{Entry, OUTBOARD, Store, discard, id_of};
use crate::manifest;
use crate::pieces::Content;
use crate::types::{Audience, Hash, Kind};
use std::collections::BTreeSet;
use std::fs;
use std::sync::atomic::Ordering::Relaxed;
use synod_api::{Code, ErrorBody};
use synod_store::json::paths_in;

impl Store {
    pub(crate) fn load(&self) -> Result<(), ErrorBody> {
        self.room.load()?;
        let (mut index, mut is_damaged) = (self.index.lock(), false);
        let entries = paths_in(&self.root.join("entries"));
        for path in entries.filter(|path| path.extension().is_some_and(|is| is == "json")) {
            let read = fs::read(&path).ok().and_then(|json| serde_json::from_slice(&json).ok());
            let Some(mut entry): Option<Entry> = read else {
                tracing::warn!(
                    "{} is damaged: remove it, and share that file again",
                    path.display()
                );
                is_damaged = true;
                continue;
            };
            let offer = &entry.offer;
            if offer.kind == Kind::Folder {
                let members = self.read_manifest(offer);
                is_damaged |= members.as_ref().is_err_and(|e| e.code == Code::Damaged);
                let members = members.ok();
                entry.members = members.map(|all| manifest::contents(&all).into_iter().collect());
            }
            for hash in entry.members.iter().flatten().map(|(hash, _)| *hash).chain([offer.hash]) {
                index.acquire(&offer.audience, hash);
            }
            index.entries.insert(id_of(offer), entry);
        }
        let mut needed = BTreeSet::new();
        for (key, stored) in &mut index.stored {
            let (path, hash) = (self.path(key), key.1);
            let size = fs::metadata(&path).ok().map(|found| found.len());
            let whole = size.filter(|&size| {
                !Content { hash, size }.has_outboard() || path.with_extension(OUTBOARD).exists()
            });
            stored.is_whole = whole.is_some();
            stored.bytes = whole.or_else(|| Some(Record::read(&path, hash)?.bytes())).unwrap_or(0);
            self.room.add(stored.bytes);
            if let (Audience::Space(space), true) = (&key.0, stored.is_whole) {
                needed.insert(self.link_path(*space, hash));
            }
            needed.insert(path);
        }
        self.is_used.store(!index.entries.is_empty(), Relaxed);
        paths_in(&self.root.join("tmp")).for_each(|path| discard(&path));
        // What a damaged entry or manifest has named may be the only copy.
        if !is_damaged {
            let folders = paths_in(&self.root).chain(paths_in(&self.data.join("blobs")));
            let folders = folders.filter(|folder| !folder.ends_with("entries"));
            for path in folders.flat_map(|folder| paths_in(&folder)) {
                let is_ours = path.file_stem().and_then(|it| Hash::parse(it.as_encoded_bytes()));
                if is_ours.is_some() && !needed.contains(&path.with_extension("")) {
                    discard(&path);
                }
            }
        }
        Ok(())
    }
}
