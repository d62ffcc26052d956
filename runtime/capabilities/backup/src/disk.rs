//! A backup as a disk, so that logs and snapshots in it are read by the code that reads those of a node.

use super::archive::{Archive, Stored};
use super::error::ArchiveError;
use super::index::keys_path;
use parking_lot::Mutex;
use std::ops::Range;
use std::path::{Path, PathBuf};
use synod_api::hex::fixed;
use synod_core::log::disk::{Disk, DiskError, File, Why};
use synod_core::log::{self, OpenError};
use synod_core::snapshot::{self, SnapshotError};
use synod_core::subject::Subjects;

/// A folder in a backup, which can only be read.
#[derive(Clone, Debug)]
pub struct ArchiveDisk {
    archive: Archive,
    /// With a `/` at its end.
    root: String,
    /// The first file to list, if not all are wanted: a log may begin with any of its segments.
    first: Option<String>,
}

/// A file in a backup.
#[derive(Debug)]
pub struct ArchiveFile {
    stored: Stored,
    path: PathBuf,
    /// The piece that was read last.
    piece: Mutex<Piece>,
}

#[derive(Debug, Default)]
struct Piece {
    number: Option<usize>,
    buffer: Vec<u8>,
    content: Range<usize>,
}

impl ArchiveDisk {
    /// Returns the disk whose paths are relative to this folder.
    pub fn new(archive: &Archive, root: &str) -> Self {
        Self { archive: archive.clone(), root: format!("{root}/"), first: None }
    }

    fn read_only<T>(&self, operation: &'static str) -> Result<T, DiskError> {
        let path = self.archive.path().to_owned();
        Err(DiskError { operation, path, why: Why::Permission })
    }
}

impl Archive {
    /// Reads the logs, the snapshots and the keys of all spaces to check them; if `is_new`, only the files that this backup has
    /// added something to.
    pub fn check_logs(&self, is_new: bool) -> Result<(), ContentError> {
        for space in &self.index().spaces {
            let (root, id) = (format!("spaces/{}", space.name), fixed(&space.id));
            let keys = keys_path(&space.name);
            if self.read(&keys)?.is_some_and(|content| Subjects::decode(&content).is_err()) {
                return Err(ContentError::Keys(keys));
            }
            let mut disk = ArchiveDisk::new(self, &root);
            for folder in ["log", "snapshots"] {
                let below = format!("{root}/{folder}/");
                let files = self.index().files.iter().filter(|file| file.path.starts_with(&below));
                let first = files.filter(|file| !is_new || !file.pieces.is_empty());
                let Some(first) = first.map(|file| &file.path).min() else { continue };
                disk.first = Some(first.clone());
                if folder == "log" {
                    let (recovered, _, reader) = log::inspect(&disk, Path::new(folder), id)?;
                    if let Some(cut) = recovered.cut {
                        return Err(ContentError::Cut(cut.to_string()));
                    }
                    let snapshots = format!("{root}/snapshots/");
                    if !is_new && reader.first_index() > 1 && self.below(&snapshots).count() == 0 {
                        return Err(ContentError::NoSnapshot(space.name.clone()));
                    }
                    // In a log, zeros at the end are no damage. But a backup has only what was written.
                    let read = reader.files().pop().map(|file| (file.file, file.bytes));
                    let last = self.files.iter().rfind(|(path, _)| path.starts_with(&below));
                    if let Some((path, stored)) = last
                        && read != Some((path[below.len()..].into(), stored.len))
                    {
                        let why =
                            format!("{path} has zeros at its end, where records were written");
                        return Err(ContentError::Cut(why));
                    }
                    continue;
                }
                for (_, path) in snapshot::list(&disk, Path::new(folder))? {
                    snapshot::Reader::open(&disk, &path, id)?.check()?;
                }
            }
        }
        Ok(())
    }
}

/// Why a space in a backup is not valid.
#[derive(Debug, thiserror::Error)]
pub enum ContentError {
    /// The log was damaged when it was backed up.
    #[error(transparent)]
    Log(#[from] OpenError),
    /// The end of the log was damaged.
    #[error("{0}")]
    Cut(String),
    /// A snapshot was damaged when it was backed up.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// The log does not begin with the space, and no snapshot was there.
    #[error(
        "the space {0} has neither its whole log nor the snapshot before it: use another backup"
    )]
    NoSnapshot(String),
    /// The keys were damaged when they were backed up.
    #[error("{0} was damaged when it was backed up: use another backup")]
    Keys(String),
    /// The backup cannot be read.
    #[error(transparent)]
    Archive(#[from] ArchiveError),
}

impl Disk for ArchiveDisk {
    type File = ArchiveFile;

    fn open(&self, path: &Path) -> Result<ArchiveFile, DiskError> {
        self.open_read(path)
    }

    fn open_read(&self, path: &Path) -> Result<ArchiveFile, DiskError> {
        let name = format!("{}{}", self.root, path.display());
        match self.archive.files.get(&name) {
            Some(stored) => Ok(ArchiveFile {
                stored: stored.clone(),
                path: self.archive.path().join(name),
                piece: Mutex::default(),
            }),
            None => {
                let path = self.archive.path().join(name);
                Err(DiskError { operation: "open", path, why: Why::NotFound })
            }
        }
    }

    fn create(&self, _: &Path) -> Result<ArchiveFile, DiskError> {
        self.read_only("create a file in")
    }

    fn rename(&self, _: &Path, _: &Path) -> Result<(), DiskError> {
        self.read_only("rename a file in")
    }

    fn remove(&self, _: &Path) -> Result<(), DiskError> {
        self.read_only("remove a file from")
    }

    fn create_dir(&self, _: &Path) -> Result<(), DiskError> {
        self.read_only("create a folder in")
    }

    fn sync_dir(&self, _: &Path) -> Result<(), DiskError> {
        Ok(())
    }

    fn list(&self, path: &Path) -> Result<Vec<String>, DiskError> {
        let folder = format!("{}{}/", self.root, path.display());
        let first = self.first.as_deref().unwrap_or_default();
        let names = self.archive.below(&folder).filter(|name| *name >= first);
        let names = names.filter_map(|name| name.strip_prefix(&folder));
        Ok(names.filter(|name| !name.contains('/')).map(str::to_owned).collect())
    }

    fn free_space(&self) -> Result<u64, DiskError> {
        Ok(0)
    }
}

impl File for ArchiveFile {
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<usize, DiskError> {
        let mut read = 0;
        let mut piece = self.piece.lock();
        while read < buffer.len() {
            let at = offset + read as u64;
            let extents = &self.stored.extents;
            let number = extents.partition_point(|extent| extent.ends() <= at);
            let Some(extent) = extents.get(number) else { break };
            if piece.number != Some(number) {
                piece.number = None;
                let content = extent.read(&mut piece.buffer).map_err(|e| self.error(&e))?;
                (piece.number, piece.content) = (Some(number), content);
            }
            let content = &piece.buffer[piece.content.clone()];
            let rest = &content[usize::try_from(at - extent.begins).unwrap_or(usize::MAX)..];
            let len = rest.len().min(buffer.len() - read);
            buffer[read..read + len].copy_from_slice(&rest[..len]);
            read += len;
        }
        Ok(read)
    }

    fn write_at(&self, _: u64, _: &[u8]) -> Result<(), DiskError> {
        self.read_only("write")
    }

    fn len(&self) -> Result<u64, DiskError> {
        Ok(self.stored.len)
    }

    fn truncate(&self, _: u64) -> Result<(), DiskError> {
        self.read_only("cut")
    }

    fn sync_data(&self) -> Result<(), DiskError> {
        Ok(())
    }
}

impl ArchiveFile {
    fn error(&self, e: &ArchiveError) -> DiskError {
        DiskError { operation: "read", path: self.path.clone(), why: Why::Other(e.to_string()) }
    }

    fn read_only<T>(&self, operation: &'static str) -> Result<T, DiskError> {
        Err(DiskError { operation, path: self.path.clone(), why: Why::Permission })
    }
}
