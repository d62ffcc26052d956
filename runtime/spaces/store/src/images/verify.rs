//! Opens and verifies tables and images. This writes nothing, and needs no node.

use crate::mapped::map;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use synod_core::apply::Restore;
use synod_core::kb::{Alarm, Table, TableError};
use synod_core::snapshot::{Snapshot, SnapshotError};

/// A table or an image that cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{} {flaw}", path.display())]
pub struct UnusableFile {
    /// The file.
    pub path: PathBuf,
    /// What is wrong with it.
    pub flaw: FileFlaw,
}

/// Why a table or an image cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum FileFlaw {
    /// It is not there.
    #[error("is missing")]
    Missing,
    /// It is not what was written.
    #[error("is damaged")]
    Damaged,
    /// Another version of Synod has written it.
    #[error("is of another version of Synod")]
    OtherVersion,
    /// Opening or reading it has failed.
    #[error("cannot be read: {0}")]
    Unreadable(io::Error),
}

impl UnusableFile {
    pub(super) fn new(path: &Path, flaw: FileFlaw) -> Self {
        Self { path: path.to_owned(), flaw }
    }

    fn of_io(path: &Path, e: io::Error) -> Self {
        let is_missing = e.kind() == io::ErrorKind::NotFound;
        Self::new(path, if is_missing { FileFlaw::Missing } else { FileFlaw::Unreadable(e) })
    }

    /// Whether the file is to blame. A process may also lack memory or file descriptors.
    pub(super) fn is_damage(&self) -> bool {
        match &self.flaw {
            FileFlaw::Missing | FileFlaw::Damaged => true,
            FileFlaw::OtherVersion => false,
            FileFlaw::Unreadable(e) => {
                !matches!(e.raw_os_error(), Some(libc::EMFILE | libc::ENFILE | libc::ENOMEM))
            }
        }
    }
}

/// Verifies all files in a folder of tables, and that the tables of its images are there. A node may be running on it.
pub(super) fn verify_folder(folder: &Path) -> Result<(), UnusableFile> {
    for path in paths(folder) {
        let verified = verify_file(&path).and_then(|tables| {
            let mut tables = tables.into_iter().map(|it| folder.join(Table::file_name(it)));
            let missing = tables.find(|table| !table.exists());
            missing.map_or(Ok(()), |table| Err(UnusableFile::new(&table, FileFlaw::Missing)))
        });
        // A node removes an image before its tables.
        if verified.as_ref().is_err_and(UnusableFile::is_damage) && path.exists() {
            return verified;
        }
    }
    Ok(())
}

/// Verifies one file, and returns the numbers of the tables that it names.
pub(super) fn verify_file(path: &Path) -> Result<Vec<u64>, UnusableFile> {
    if path.extension().is_some_and(|it| it == "image" || it == "base") {
        let image = open_image(path)?;
        return Ok(image.chunks().iter().filter_map(|it| Restore::table_of(&it.items)).collect());
    }
    let number = path.file_name().and_then(|name| name.to_str()?.strip_suffix(".table"));
    if let Some(number) = number.and_then(|digits| u64::from_str_radix(digits, 16).ok()) {
        open_table(path, number, Box::new(|| {}))?;
    }
    Ok(Vec::new())
}

/// Opens a table, and verifies all of it.
pub(super) fn open_table(path: &Path, number: u64, alarm: Alarm) -> Result<Table, UnusableFile> {
    let bytes = map(path).map_err(|e| UnusableFile::of_io(path, e))?;
    match Table::open(number, bytes, alarm) {
        Ok(table) if table.is_intact() => Ok(table),
        Err(TableError::OtherVersion) => Err(UnusableFile::new(path, FileFlaw::OtherVersion)),
        Ok(_) | Err(TableError::Damaged) => Err(UnusableFile::new(path, FileFlaw::Damaged)),
    }
}

/// Reads an image into memory, and verifies it.
pub(super) fn open_image(path: &Path) -> Result<Snapshot, UnusableFile> {
    let bytes = fs::read(path).map_err(|e| UnusableFile::of_io(path, e))?;
    Snapshot::open(bytes.into(), path, None).map_err(|e| match e {
        SnapshotError::OtherVersion { .. } => UnusableFile::new(path, FileFlaw::OtherVersion),
        _ => UnusableFile::new(path, FileFlaw::Damaged),
    })
}

/// The files of a folder; none if it is missing.
pub(super) fn paths(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}
