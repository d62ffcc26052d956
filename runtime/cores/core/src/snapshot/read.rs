//! Reading of snapshots: chunk by chunk from a disk, or directly from a mapped file.

use super::format::{self, Content, Item, MAX_HEADER, MAX_ITEM};
use super::{Meta, SnapshotError};
use crate::log::SpaceId;
use crate::log::disk::{Disk, DiskError, File, Why};
use crate::log::record::{Flaw, HeaderFlaw};
use crate::log::scan::{Scan, Step};
use bytes::Bytes;
use std::path::{Path, PathBuf};
use synod_term::cbor;

/// A part of a state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chunk {
    /// The section that it belongs to.
    pub section: u64,
    /// The contents.
    pub items: Bytes,
}

/// A snapshot that is read chunk by chunk. An error is the last item, and invalidates all chunks before it.
#[derive(Debug)]
pub struct Reader<F> {
    scan: Scan<F>,
    path: PathBuf,
    meta: Meta,
    digest: blake3::Hasher,
    chunks: u64,
    done: bool,
}

/// A verified snapshot in memory; its chunks share the memory.
#[derive(Clone, Debug)]
pub struct Snapshot {
    /// The header.
    pub meta: Meta,
    chunks: Vec<Chunk>,
    /// The whole record of each chunk, with its offset in the file.
    records: Vec<(u64, Bytes)>,
}

/// The result of [`newest`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Newest {
    /// The path and header of the newest valid snapshot.
    pub whole: Option<(PathBuf, Meta)>,
    /// The errors of newer snapshots, which are damaged.
    pub passed_over: Vec<SnapshotError>,
}

impl<F: File> Reader<F> {
    /// Opens a snapshot. It must belong to `space`, if given.
    pub fn open<D: Disk<File = F>>(
        disk: &D,
        path: &Path,
        space: Option<SpaceId>,
    ) -> Result<Self, SnapshotError> {
        let file = disk.open_read(path)?;
        let end = file.len()?;
        // The checksum of the header includes the snapshot's index, which is in the header.
        let mut scan = Scan::new(file, 0, 0, end);
        scan.fill(MAX_HEADER)?;
        let (meta, len) = checked_header(scan.rest(), path, space)?;
        let mut digest = blake3::Hasher::new();
        digest.update(&scan.rest()[..len]);
        scan.pass(len);
        scan.set_number(meta.index);
        Ok(Self { scan, path: path.to_path_buf(), meta, digest, chunks: 0, done: false })
    }

    /// The header.
    pub fn meta(&self) -> &Meta {
        &self.meta
    }

    /// Reads the whole file to verify it.
    pub fn check(self) -> Result<Meta, SnapshotError> {
        let meta = self.meta.clone();
        for chunk in self {
            chunk?;
        }
        Ok(meta)
    }

    fn read(&mut self) -> Result<Option<Chunk>, SnapshotError> {
        let Item { content, len } = match self.scan.step(MAX_ITEM, format::parse)? {
            Step::Item(item) => item,
            Step::Flaw(flaw) => return Err(self.damaged(flaw)),
            Step::End => return Err(self.damaged(Flaw::Ends)),
        };
        match content {
            Content::Chunk { section, items } => {
                let items = self.scan.slice(items);
                self.digest.update(&self.scan.rest()[..len]);
                self.scan.pass(len);
                self.chunks += 1;
                Ok(Some(Chunk { section, items }))
            }
            Content::Footer { chunks, digest } => {
                if chunks != self.chunks || self.digest.finalize() != digest {
                    return Err(self.damaged(Flaw::Digest));
                }
                self.scan.pass(len);
                if self.scan.fill(1)? {
                    return Err(self.damaged(Flaw::NotCbor(cbor::ErrorKind::Trailing)));
                }
                Ok(None)
            }
        }
    }

    fn damaged(&self, what: Flaw) -> SnapshotError {
        SnapshotError::Damaged { file: self.path.clone(), offset: self.scan.offset(), what }
    }
}

impl<F: File> Iterator for Reader<F> {
    type Item = Result<Chunk, SnapshotError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.done {
            return None;
        }
        let chunk = self.read().transpose();
        self.done = !matches!(chunk, Some(Ok(_)));
        chunk
    }
}

impl Snapshot {
    /// Verifies a snapshot in memory. It must belong to `space`, if given; `path` is for error messages.
    /// `Bytes::from_owner` allows a mapped file without copying.
    pub fn open(bytes: Bytes, path: &Path, space: Option<SpaceId>) -> Result<Self, SnapshotError> {
        let (meta, mut at) = checked_header(&bytes, path, space)?;
        let damaged = |offset: usize, what| SnapshotError::Damaged {
            file: path.to_path_buf(),
            offset: offset as u64,
            what,
        };
        let (mut chunks, mut records) = (Vec::new(), Vec::new());
        loop {
            let item = format::parse(&bytes[at..], meta.index, at as u64);
            let Item { content, len } = item.map_err(|flaw| damaged(at, flaw))?;
            match content {
                Content::Chunk { section, items } => {
                    let items = bytes.slice(at + items.start..at + items.end);
                    chunks.push(Chunk { section, items });
                    records.push((at as u64, bytes.slice(at..at + len)));
                }
                Content::Footer { chunks: count, digest } => {
                    if count != chunks.len() as u64 || blake3::hash(&bytes[..at]) != digest {
                        return Err(damaged(at, Flaw::Digest));
                    }
                    if at + len < bytes.len() {
                        return Err(damaged(at + len, Flaw::NotCbor(cbor::ErrorKind::Trailing)));
                    }
                    return Ok(Self { meta, chunks, records });
                }
            }
            at += len;
        }
    }

    /// All chunks, in the order in which they were written.
    pub fn chunks(&self) -> &[Chunk] {
        &self.chunks
    }

    /// Copies the contents of all chunks, and verifies each copy. A mapped file can be damaged after it was opened.
    pub fn copies(&self) -> impl Iterator<Item = Result<Bytes, Flaw>> {
        self.records.iter().map(|(offset, record)| {
            let copy = Bytes::copy_from_slice(record);
            match format::parse(&copy, self.meta.index, *offset)?.content {
                Content::Chunk { items, .. } => Ok(copy.slice(items)),
                Content::Footer { .. } => Err(Flaw::NotARecord),
            }
        })
    }

    /// The chunks of a section, in the order in which they were written.
    pub fn section(&self, section: u64) -> impl Iterator<Item = &Bytes> {
        self.chunks.iter().filter(move |chunk| chunk.section == section).map(|chunk| &chunk.items)
    }
}

/// The snapshots in a folder, as indexes and paths, from newest to oldest. They are not verified.
pub fn list<D: Disk>(disk: &D, dir: &Path) -> Result<Vec<(u64, PathBuf)>, SnapshotError> {
    let names = match disk.list(dir) {
        Err(e) if e.why == Why::NotFound => Vec::new(),
        names => names?,
    };
    let found = names.iter().filter_map(|name| Some((format::index_of(name)?, dir.join(name))));
    let mut found: Vec<_> = found.collect();
    found.sort_unstable_by(|a, b| b.cmp(a));
    Ok(found)
}

/// Returns the newest valid snapshot of `space`, which is then safe from a crash. Damaged ones are skipped. One of
/// another version or space is an error, because the folder may then belong to somebody else.
pub fn newest<D: Disk>(disk: &D, dir: &Path, space: SpaceId) -> Result<Newest, SnapshotError> {
    let mut newest = Newest::default();
    let found = list(disk, dir)?;
    if !found.is_empty() {
        // If a process was killed between renaming and syncing, the file name could still be lost, but the log is
        // compacted after a start from this snapshot.
        disk.sync_dir(dir)?;
    }
    for (_, path) in found {
        match Reader::open(disk, &path, Some(space)).and_then(Reader::check) {
            Ok(meta) => {
                newest.whole = Some((path, meta));
                break;
            }
            Err(e @ SnapshotError::Damaged { .. }) => newest.passed_over.push(e),
            Err(e) => return Err(e),
        }
    }
    Ok(newest)
}

/// Removes all snapshots but the newest `keep`, and unfinished ones. Returns the number of removed files. Must not run
/// while a snapshot is being written.
pub fn sweep<D: Disk>(disk: &D, dir: &Path, keep: usize) -> Result<usize, SnapshotError> {
    let old = list(disk, dir)?.into_iter().skip(keep).map(|(_, path)| path);
    let names = disk.list(dir)?;
    let unfinished =
        names.iter().filter(|name| format::is_partial(name)).map(|name| dir.join(name));
    let mut removed = 0;
    for path in old.chain(unfinished) {
        remove(disk, &path)?;
        removed += 1;
    }
    if removed > 0 {
        disk.sync_dir(dir)?;
    }
    Ok(removed)
}

/// Removes a snapshot, unless somebody else has.
pub fn remove<D: Disk>(disk: &D, path: &Path) -> Result<(), DiskError> {
    match disk.remove(path) {
        Err(e) if e.why == Why::NotFound => Ok(()),
        removed => removed,
    }
}

/// Turns a received file into a snapshot of the same folder: verifies, syncs and renames it, and syncs the folder.
pub fn adopt<D: Disk>(
    disk: &D,
    dir: &Path,
    aside: &Path,
    space: SpaceId,
) -> Result<(PathBuf, Meta), SnapshotError> {
    let meta = Reader::open(disk, aside, Some(space))?.check()?;
    disk.open(aside)?.sync_data()?;
    let path = dir.join(format::file_name(meta.index));
    disk.rename(aside, &path)?;
    disk.sync_dir(dir)?;
    Ok((path, meta))
}

fn checked_header(
    bytes: &[u8],
    path: &Path,
    space: Option<SpaceId>,
) -> Result<(Meta, usize), SnapshotError> {
    let file = || path.to_path_buf();
    let (meta, len) = format::parse_header(bytes).map_err(|e| match e {
        HeaderFlaw::OtherVersion(version) => SnapshotError::OtherVersion { file: file(), version },
        HeaderFlaw::Flaw(what) => SnapshotError::Damaged { file: file(), offset: 0, what },
    })?;
    if space.is_some_and(|space| space != meta.space) {
        return Err(SnapshotError::OtherSpace { file: file(), found: meta.space });
    }
    Ok((meta, len))
}
