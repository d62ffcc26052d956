//! A file of which pieces have come, and the record of them.
//!
//! ```text
//! HASH.pieces = the size of the file in 8 bytes, big-endian; then a bit for each piece, the lowest first
//! ```
//!
//! The record is replaced after the pieces that it names are synced, so it is never ahead of the disk.

use super::{Key, PARTIAL, Store, discard, disk_error};
use crate::pieces::{Content, MAX_FILE_BYTES, PIECE_BYTES, Verified};
use crate::types::{Audience, Hash};
use parking_lot::Mutex;
use std::fs::{self, File};
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use synod_api::ErrorBody;
use synod_store::folder::replace_file;
use tokio::sync::OwnedMutexGuard;

/// Which pieces of a file are there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    content: Content,
    bits: Vec<u8>,
}

impl Record {
    fn new(content: Content) -> Self {
        Self { content, bits: vec![0; content.pieces().div_ceil(8) as usize] }
    }

    fn decode(hash: Hash, bytes: &[u8]) -> Option<Self> {
        let (size, bits) = bytes.split_first_chunk()?;
        let content = Content { hash, size: u64::from_be_bytes(*size) };
        let fits =
            content.size <= MAX_FILE_BYTES && bits.len() as u64 == content.pieces().div_ceil(8);
        fits.then(|| Self { content, bits: bits.to_vec() })
    }

    fn encode(&self) -> Vec<u8> {
        [&self.content.size.to_be_bytes()[..], &self.bits].concat()
    }

    /// Reads the record of the bytes that belong at a path, if the files that it describes are there.
    pub(super) fn read(path: &Path, hash: Hash) -> Option<Self> {
        let [record, data, outboard] = PARTIAL.map(|extension| path.with_extension(extension));
        Self::decode(hash, &fs::read(record).ok()?).filter(|_| data.exists() && outboard.exists())
    }

    pub(crate) fn has(&self, piece: u64) -> bool {
        self.bits.get((piece / 8) as usize).is_some_and(|byte| byte & (1 << (piece % 8)) != 0)
    }

    fn set(&mut self, piece: u64) {
        if let Some(byte) = self.bits.get_mut((piece / 8) as usize) {
            *byte |= 1 << (piece % 8);
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        let there = (0..self.content.pieces()).filter(|piece| self.has(*piece));
        there.map(|piece| self.content.piece_bytes(piece)).sum()
    }
}

/// A file that is being fetched.
#[derive(Debug)]
pub(crate) struct Partial {
    store: Arc<Store>,
    key: Key,
    pub(crate) content: Content,
    /// Of the record, the data and the outboard.
    paths: [PathBuf; 3],
    data: File,
    outboard: File,
    record: Mutex<Record>,
    /// The record on the disk. Held while that is written.
    saved: Mutex<Record>,
    /// Others wait until the last write to it has ended, which may be after its fetch.
    _turn: OwnedMutexGuard<()>,
}

impl Partial {
    /// Opens what is there of a content that an entry names, or begins it. `None` if it is proven to have another size.
    pub(crate) fn open(
        store: Arc<Store>,
        audience: &Audience,
        content: Content,
        turn: OwnedMutexGuard<()>,
    ) -> Result<Option<Self>, ErrorBody> {
        store.prepare(&store.folder(audience))?;
        let key = (audience.clone(), content.hash);
        let path = store.path(&key);
        let paths = PARTIAL.map(|extension| path.with_extension(extension));
        let record = match Record::read(&path, content.hash) {
            Some(record) if record.content == content => record,
            Some(record) if record.has(record.content.pieces() - 1) => return Ok(None),
            _ => {
                paths.iter().for_each(|path| discard(path));
                Record::new(content)
            }
        };
        if let Some(stored) = store.index.lock().stored.get_mut(&key).filter(|it| !it.is_whole) {
            store.room.give_back(std::mem::replace(&mut stored.bytes, record.bytes()));
            store.room.add(stored.bytes);
        }
        let open = |path: &Path| {
            let opened = File::options().write(true).create(true).truncate(false).open(path);
            opened.map_err(|e| disk_error(path, &e))
        };
        let (data, outboard) = (open(&paths[1])?, open(&paths[2])?);
        let (saved, record) = (Mutex::new(record.clone()), Mutex::new(record));
        Ok(Some(Self { store, key, content, paths, data, outboard, record, saved, _turn: turn }))
    }

    pub(crate) fn record(&self) -> Record {
        self.record.lock().clone()
    }

    /// Writes a piece. Returns false if it was there.
    pub(crate) fn put(&self, piece: u64, verified: &Verified) -> Result<bool, ErrorBody> {
        if self.record.lock().has(piece) {
            return Ok(false);
        }
        let bytes = self.content.piece_bytes(piece);
        self.store.room.check(bytes)?;
        self.write(piece, verified).map_err(|e| disk_error(&self.store.root, &e))?;
        let mut record = self.record.lock();
        if record.has(piece) {
            return Ok(false);
        }
        record.set(piece);
        drop(record);
        let mut index = self.store.index.lock();
        if let Some(stored) = index.stored.get_mut(&self.key).filter(|stored| !stored.is_whole) {
            stored.bytes += bytes;
            self.store.room.add(bytes);
        }
        Ok(true)
    }

    fn write(&self, piece: u64, verified: &Verified) -> io::Result<()> {
        let groups = verified.groups.iter().filter(|group| !group.is_empty());
        let mut slices: Vec<_> = groups.map(|group| IoSlice::new(group)).collect();
        let (mut rest, mut offset) = (&mut slices[..], piece * PIECE_BYTES);
        while !rest.is_empty() {
            let written =
                rustix::io::retry_on_intr(|| rustix::io::pwritev(&self.data, rest, offset))?;
            if written == 0 {
                return Err(io::ErrorKind::WriteZero.into());
            }
            IoSlice::advance_slices(&mut rest, written);
            offset += written as u64;
        }
        self.content.save_proof(verified, self.outboard.try_clone()?)
    }

    /// Checks that the pieces that are missing have room.
    pub(crate) fn check_room(&self) -> Result<(), ErrorBody> {
        let (stored, _) = self.store.stored(&self.key.0, self.key.1);
        self.store.room.check(self.content.size.saturating_sub(stored))
    }

    fn sync(&self) -> io::Result<()> {
        self.data.sync_data()?;
        if self.content.has_outboard() { self.outboard.sync_data() } else { Ok(()) }
    }

    /// Makes the pieces that are there survive a crash.
    pub(crate) fn save(&self) -> Result<(), ErrorBody> {
        let mut saved = self.saved.lock();
        let record = self.record();
        if record != *saved {
            let written = self.sync().and_then(|()| replace_file(&self.paths[0], &record.encode()));
            written.map_err(|e| disk_error(&self.store.root, &e))?;
            *saved = record;
        }
        Ok(())
    }

    /// Puts the file in its place, when all pieces are there.
    pub(crate) fn finish(&self) -> Result<(), ErrorBody> {
        let mut saved = self.saved.lock();
        let [_, data, outboard] = &self.paths;
        let settle = |()| self.store.settle(&self.key, self.content, [data, outboard]);
        self.sync().and_then(settle).map_err(|e| disk_error(&self.store.root, &e))?;
        *saved = self.record();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_record_is_read_as_written_and_not_if_it_is_cut(
            size in 1..100 * PIECE_BYTES,
            pieces in prop::collection::btree_set(0..100u64, 0..20),
        ) {
            let content = Content { hash: Hash::of(b""), size };
            let mut record = Record::new(content);
            let pieces = pieces.into_iter().filter(|piece| *piece < content.pieces());
            let bytes = pieces.inspect(|piece| record.set(*piece)).map(|piece| content.piece_bytes(piece));
            prop_assert_eq!(bytes.sum::<u64>(), record.bytes());
            let encoded = record.encode();
            prop_assert_eq!(Record::decode(content.hash, &encoded), Some(record));
            prop_assert_eq!(Record::decode(content.hash, &encoded[..encoded.len() - 1]), None);
        }

        #[test]
        fn any_bytes_are_read_without_a_panic(bytes in prop::collection::vec(any::<u8>(), 0..12)) {
            drop(Record::decode(Hash::of(b""), &bytes));
        }
    }
}
