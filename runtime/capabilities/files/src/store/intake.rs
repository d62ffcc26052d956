//! Copying files into the store.

use super::{Key, OUTBOARD, Store, discard, disk_error};
use crate::pieces::{Content, MAX_FILE_BYTES};
use crate::types::Audience;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, ErrorKind, Read, Seek, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use synod_api::{Code, ErrorBody, error};

/// The bytes that are copied between two checks of the room.
const STEP_BYTES: u64 = 1 << 20;
const BUFFER_BYTES: usize = 256 << 10;

/// Files that are copied in for an audience. Those that no entry has when it is dropped are removed.
#[derive(Debug)]
pub(crate) struct Intake<'a> {
    store: &'a Store,
    audience: Audience,
    taken: Vec<Key>,
}

/// A file that is being copied, and the room that it has taken.
struct Draft<'a> {
    store: &'a Store,
    path: PathBuf,
    bytes: u64,
}

impl Drop for Draft<'_> {
    fn drop(&mut self) {
        discard(&self.path);
        discard(&self.path.with_extension(OUTBOARD));
        self.store.room.give_back(self.bytes);
    }
}

fn create(path: &Path) -> io::Result<File> {
    File::options().read(true).write(true).create_new(true).open(path)
}

impl<'a> Intake<'a> {
    pub(crate) fn new(store: &'a Store, audience: &Audience) -> Result<Self, ErrorBody> {
        store.prepare(&store.root.join("tmp"))?;
        store.prepare(&store.folder(audience))?;
        Ok(Self { store, audience: audience.clone(), taken: Vec::new() })
    }

    /// Copies all of a source, which has to have the size if that is given. From a file the kernel copies, or shares
    /// the blocks.
    pub(crate) fn take(
        &mut self,
        mut source: impl Read,
        size: Option<u64>,
    ) -> Result<Content, ErrorBody> {
        static DRAFTS: AtomicU64 = AtomicU64::new(0);
        let store = self.store;
        store.room.check(size.unwrap_or(0))?;
        let path = store.root.join("tmp").join(DRAFTS.fetch_add(1, Relaxed).to_string());
        let failed = |e: io::Error| match e.kind() {
            ErrorKind::ConnectionAborted => error(Code::BadRequest, e.to_string()),
            _ => disk_error(&store.root, &e),
        };
        let mut draft = Draft { store, path, bytes: 0 };
        let file = create(&draft.path).map_err(failed)?;
        let mut writer = BufWriter::with_capacity(BUFFER_BYTES, file);
        loop {
            let copied = io::copy(&mut (&mut source).take(STEP_BYTES), &mut writer);
            let copied = copied.map_err(failed)?;
            if copied == 0 {
                break;
            }
            store.room.check(copied)?;
            store.room.add(copied);
            draft.bytes += copied;
            if draft.bytes > MAX_FILE_BYTES {
                return Err(error(Code::TooLarge, "the file exceeds the limit of 4 TiB: split it"));
            }
        }
        if let Some(size) = size.filter(|size| *size != draft.bytes) {
            let why = format!(
                "received {} bytes, but expected {size}: has the file changed?",
                draft.bytes
            );
            return Err(error(Code::BadRequest, why));
        }
        writer.flush().map_err(failed)?;
        let outboard = draft.path.with_extension(OUTBOARD);
        let content = hash(writer.get_mut(), draft.bytes, &outboard).map_err(failed)?;
        let key = (self.audience.clone(), content.hash);
        store.index.lock().acquire(&self.audience, content.hash);
        self.taken.push(key.clone());
        store.drop_if_damaged(&self.audience, content.hash)?;
        store.settle(&key, content, [&draft.path, &outboard]).map_err(failed)?;
        Ok(content)
    }
}

/// Hashes the copy, which cannot change as its source could, and syncs it and its outboard.
fn hash(file: &mut File, size: u64, outboard: &Path) -> io::Result<Content> {
    file.rewind()?;
    let mut outboard = create(outboard)?;
    let content =
        Content::hash(BufReader::with_capacity(BUFFER_BYTES, &*file), size, &mut outboard)?;
    if content.has_outboard() {
        outboard.sync_data()?;
    }
    file.sync_data()?;
    Ok(content)
}

impl Drop for Intake<'_> {
    fn drop(&mut self) {
        let mut index = self.store.index.lock();
        self.taken.iter().for_each(|key| self.store.release(&mut index, key));
    }
}
