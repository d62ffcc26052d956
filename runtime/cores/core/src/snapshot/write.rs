//! Writing of snapshots, chunk by chunk.

use super::{MAX_CHUNK, MAX_MEMBERS, Meta, SnapshotError, format};
use crate::log::disk::{Disk, File};
use std::path::{Path, PathBuf};

/// The size of the write buffer, in bytes.
const BUFFER_BYTES: usize = 256 << 10;

/// A snapshot that is being written to a temporary file. Errors do not affect existing snapshots;
/// [`sweep`](super::sweep) or the next attempt removes the temporary file.
#[derive(Debug)]
pub struct Writer<D: Disk> {
    disk: D,
    dir: PathBuf,
    index: u64,
    file: D::File,
    /// The number of bytes written.
    written: u64,
    /// Bytes that remain to be written.
    buffer: Vec<u8>,
    digest: blake3::Hasher,
    chunks: u64,
}

impl<D: Disk> Writer<D> {
    /// Begins a snapshot in `dir`, which must exist.
    pub fn create(disk: &D, dir: &Path, meta: &Meta) -> Result<Self, SnapshotError> {
        check_length("members", meta.members.len(), MAX_MEMBERS)?;
        let file = disk.create(&dir.join(format::partial_name(meta.index)))?;
        Ok(Self {
            disk: disk.clone(),
            dir: dir.to_path_buf(),
            index: meta.index,
            file,
            written: 0,
            buffer: format::header(meta),
            digest: blake3::Hasher::new(),
            chunks: 0,
        })
    }

    /// Appends a chunk of a section. It may be empty.
    pub fn chunk(&mut self, section: u64, items: &[u8]) -> Result<(), SnapshotError> {
        check_length("a chunk", items.len(), MAX_CHUNK)?;
        format::chunk(&mut self.buffer, self.index, self.written, section, items);
        self.chunks += 1;
        if self.buffer.len() >= BUFFER_BYTES { self.flush() } else { Ok(()) }
    }

    /// The length so far, in bytes.
    pub fn bytes(&self) -> u64 {
        self.written + self.buffer.len() as u64
    }

    /// Syncs the snapshot, gives it its final name, and returns its path.
    pub fn finish(mut self) -> Result<PathBuf, SnapshotError> {
        self.flush()?;
        let digest = *self.digest.finalize().as_bytes();
        format::footer(&mut self.buffer, self.index, self.written, self.chunks, &digest);
        self.flush()?;
        self.file.sync_data()?;
        let path = self.dir.join(format::file_name(self.index));
        self.disk.rename(&self.dir.join(format::partial_name(self.index)), &path)?;
        self.disk.sync_dir(&self.dir)?;
        Ok(path)
    }

    /// Removes the unfinished snapshot.
    pub fn abandon(self) -> Result<(), SnapshotError> {
        Ok(self.disk.remove(&self.dir.join(format::partial_name(self.index)))?)
    }

    fn flush(&mut self) -> Result<(), SnapshotError> {
        self.digest.update(&self.buffer);
        self.file.write_at(self.written, &self.buffer)?;
        self.written += self.buffer.len() as u64;
        self.buffer.clear();
        Ok(())
    }
}

/// Returns the bytes of a whole file with chunks of these sections.
pub fn encode<'a>(meta: &Meta, chunks: impl Iterator<Item = (u64, &'a [u8])>) -> Vec<u8> {
    let (mut bytes, mut count) = (format::header(meta), 0);
    for (section, items) in chunks {
        format::chunk(&mut bytes, meta.index, 0, section, items);
        count += 1;
    }
    let digest = blake3::hash(&bytes);
    format::footer(&mut bytes, meta.index, 0, count, digest.as_bytes());
    bytes
}

fn check_length(of: &'static str, len: usize, bound: usize) -> Result<(), SnapshotError> {
    if len > bound { Err(SnapshotError::TooLong { of, len, bound }) } else { Ok(()) }
}
