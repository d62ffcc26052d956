//! Reading backups: one file, or the newest in a folder with the earlier ones that it continues.

use super::error::ArchiveError;
use super::format::{
    self, BackupId, END_BYTES, HEAD, HEADER_BYTES, HeaderFlaw, Kind, MAX_INDEX, PIECE, TAIL,
};
use super::index::{FileEntry, Index};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use synod_api::hex::hex;

/// How the names of files in a folder of backups end.
pub const SUFFIX: &str = ".synod";

/// One file of a backup.
#[derive(Debug)]
pub struct Volume {
    /// Its path.
    pub path: PathBuf,
    /// Its length in bytes.
    pub bytes: u64,
    /// What it contains.
    pub index: Index,
    id: BackupId,
    file: File,
}

/// A part of a file in a backup.
#[derive(Clone, Debug)]
pub(crate) struct Extent {
    /// Where it begins in the file that was backed up.
    pub(crate) begins: u64,
    len: u32,
    volume: Arc<Volume>,
    /// The offset of the piece.
    offset: u64,
}

/// A file in a backup.
#[derive(Clone, Debug)]
pub(crate) struct Stored {
    pub(crate) len: u64,
    pub(crate) extents: Arc<[Extent]>,
}

/// A backup with all that it contains.
#[derive(Clone, Debug)]
pub struct Archive {
    /// Its files, from the one that is restored back to the first.
    pub volumes: Vec<Arc<Volume>>,
    pub(crate) files: Arc<BTreeMap<String, Stored>>,
}

impl Volume {
    /// Opens a file and reads its index. The pieces are checked when they are read.
    pub fn open(path: &Path) -> Result<Self, ArchiveError> {
        let io = |e| ArchiveError::Io(path.to_owned(), e);
        let file = File::open(path).map_err(io)?;
        let found = file.metadata().map_err(io)?;
        if !found.is_file() {
            return Err(ArchiveError::Foreign(path.to_owned()));
        }
        let bytes = found.len();
        let header = read(&file, 0, HEADER_BYTES.min(bytes) as usize).map_err(io)?;
        let id = format::read_header(&header).map_err(|flaw| match flaw {
            HeaderFlaw::Foreign => ArchiveError::Foreign(path.to_owned()),
            HeaderFlaw::Version(version) => ArchiveError::Version(path.to_owned(), version),
            HeaderFlaw::Damaged => ArchiveError::Damaged(path.to_owned(), 0),
        })?;
        let cut = || ArchiveError::Cut(path.to_owned());
        let ends = bytes.checked_sub(END_BYTES).filter(|ends| *ends > HEADER_BYTES);
        let ends = ends.ok_or_else(cut)?;
        let end = read(&file, ends, END_BYTES as usize).map_err(io)?;
        let content = format::content(&end, Kind::End, &id, ends).ok_or_else(cut)?;
        let begins = end[content].iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte));
        let len = ends.checked_sub(begins).and_then(|len| usize::try_from(len).ok());
        let len = len.filter(|len| *len <= MAX_INDEX + HEAD + TAIL).ok_or_else(cut)?;
        let item = read(&file, begins, len).map_err(io)?;
        let content = format::content(&item, Kind::Index, &id, begins);
        let content = content.ok_or_else(|| ArchiveError::Damaged(path.to_owned(), begins))?;
        let index = serde_json::from_slice(&item[content])
            .map_err(|e| ArchiveError::Index(path.to_owned(), e.to_string()))?;
        Ok(Self { path: path.to_owned(), bytes, index, id, file })
    }

    /// Reads a piece into a buffer, and returns where its content is.
    fn piece(
        &self,
        offset: u64,
        len: u32,
        buffer: &mut Vec<u8>,
    ) -> Result<std::ops::Range<usize>, ArchiveError> {
        let damaged = || ArchiveError::Damaged(self.path.clone(), offset);
        let len = len as usize;
        if len > PIECE {
            return Err(damaged());
        }
        buffer.resize(HEAD + len + TAIL, 0);
        match self.file.read_exact_at(buffer, offset) {
            Err(e) if e.kind() == io::ErrorKind::UnexpectedEof => return Err(damaged()),
            read => read.map_err(|e| ArchiveError::Io(self.path.clone(), e))?,
        }
        format::content(buffer, Kind::Piece, &self.id, offset).ok_or_else(damaged)
    }

    /// Reads all pieces to check them. `progress` is called with the number of bytes so far.
    pub fn check(&self, mut progress: impl FnMut(u64)) -> Result<(), ArchiveError> {
        let mut buffer = Vec::new();
        for &(offset, len) in self.index.files.iter().flat_map(|file| &file.pieces) {
            self.piece(offset, len, &mut buffer)?;
            progress(offset);
        }
        Ok(())
    }
}

impl Extent {
    /// Where it ends in the file that was backed up.
    pub(crate) fn ends(&self) -> u64 {
        self.begins + u64::from(self.len)
    }

    /// Reads it into a buffer, and returns where its content is.
    pub(crate) fn read(
        &self,
        buffer: &mut Vec<u8>,
    ) -> Result<std::ops::Range<usize>, ArchiveError> {
        self.volume.piece(self.offset, self.len, buffer)
    }
}

impl Archive {
    /// Opens a backup: a file, or the newest one in a folder.
    pub fn open(path: &Path) -> Result<Self, ArchiveError> {
        let file = match path.is_dir() {
            true => files(path)?.pop().ok_or_else(|| ArchiveError::Empty(path.to_owned()))?,
            false => path.to_owned(),
        };
        let mut volumes = vec![Arc::new(Volume::open(&file)?)];
        let mut others = None;
        while let Some(newest) = volumes.last()
            && let Some(previous) = &newest.index.previous
        {
            let others = match &mut others {
                Some(others) => others,
                none => none.insert(ids(&file)?),
            };
            // Removed, so that a circle ends.
            let path = others.remove(previous);
            let path = path.ok_or_else(|| ArchiveError::Missing(newest.path.clone()))?;
            volumes.push(Arc::new(Volume::open(&path)?));
        }
        let mut files = BTreeMap::new();
        for volume in volumes.iter().rev() {
            files = resolve(volume, &files)?;
        }
        Ok(Self { volumes, files: Arc::new(files) })
    }

    /// What it contains.
    pub fn index(&self) -> &Index {
        &self.volumes[0].index
    }

    /// The file that was opened, without the earlier ones.
    pub fn path(&self) -> &Path {
        &self.volumes[0].path
    }

    /// Returns a small file as a whole.
    pub fn read(&self, path: &str) -> Result<Option<Vec<u8>>, ArchiveError> {
        let Some(stored) = self.files.get(path) else { return Ok(None) };
        let (mut all, mut buffer) = (Vec::new(), Vec::new());
        for extent in &*stored.extents {
            let content = extent.read(&mut buffer)?;
            all.extend_from_slice(&buffer[content]);
        }
        Ok(Some(all))
    }

    /// The paths of all files below a folder, such as `agents/`.
    pub fn below<'a>(&'a self, folder: &'a str) -> impl Iterator<Item = &'a str> {
        self.files.keys().map(String::as_str).filter(move |path| path.starts_with(folder))
    }
}

/// Finds the parts of all files of a backup, given those of the one before.
fn resolve(
    volume: &Arc<Volume>,
    before: &BTreeMap<String, Stored>,
) -> Result<BTreeMap<String, Stored>, ArchiveError> {
    let wrong = |file: &FileEntry| {
        ArchiveError::Index(volume.path.clone(), format!("{} has gaps", file.path))
    };
    let mut files = BTreeMap::new();
    for file in &volume.index.files {
        let mut extents = Vec::new();
        if file.kept > 0 {
            let known = before.get(&file.path).filter(|known| known.len == file.kept);
            extents.extend_from_slice(&known.ok_or_else(|| wrong(file))?.extents);
        }
        let mut begins = file.kept;
        for &(offset, len) in &file.pieces {
            extents.push(Extent { begins, len, volume: Arc::clone(volume), offset });
            begins += u64::from(len);
        }
        if begins != file.len {
            return Err(wrong(file));
        }
        files.insert(file.path.clone(), Stored { len: file.len, extents: extents.into() });
    }
    Ok(files)
}

/// Returns the backups in a folder, from the oldest to the newest.
pub fn files(folder: &Path) -> Result<Vec<PathBuf>, ArchiveError> {
    let io = |e| ArchiveError::Io(folder.to_owned(), e);
    let entries = fs::read_dir(folder).map_err(io)?.collect::<Result<Vec<_>, _>>().map_err(io)?;
    let paths = entries.into_iter().map(|entry| entry.path());
    let is_one = |path: &PathBuf| path.to_str().is_some_and(|path| path.ends_with(SUFFIX));
    let mut paths: Vec<_> = paths.filter(is_one).collect();
    paths.sort();
    Ok(paths)
}

/// Returns the folder that a file is in.
pub(crate) fn folder_of(file: &Path) -> &Path {
    file.parent().filter(|folder| *folder != Path::new("")).unwrap_or(Path::new("."))
}

/// Returns the paths of the backups beside a file, by id.
fn ids(file: &Path) -> Result<BTreeMap<String, PathBuf>, ArchiveError> {
    let folder = folder_of(file);
    let mut ids = BTreeMap::new();
    for path in files(folder)? {
        let header = File::open(&path).and_then(|file| read(&file, 0, HEADER_BYTES as usize));
        if let Ok(id) = header.map(|header| format::read_header(&header))
            && let Ok(id) = id
        {
            ids.insert(hex(&id), path);
        }
    }
    Ok(ids)
}

fn read(file: &File, offset: u64, len: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; len];
    file.read_exact_at(&mut bytes, offset)?;
    Ok(bytes)
}
