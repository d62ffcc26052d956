//! The interface through which the core accesses files.
//!
//! A disk guarantees this:
//!
//! - Written bytes are safe from a crash once [`File::sync_data`] has returned. Before that, any part of them may be
//!   lost, in any order.
//! - Names that were created, renamed or removed are safe once [`Disk::sync_dir`] of their folder has returned. A
//!   rename is atomic.
//! - If `sync_data` or `sync_dir` fails, nothing is known about what is safe. The process must end and read everything
//!   again; it must not retry.
//!
//! `synod-store` implements this for real disks, and the simulator for one that loses and tears writes. Paths are
//! relative to the root of the disk, which is the empty path.

use std::path::{Path, PathBuf};

/// A folder tree.
pub trait Disk: Clone + Send {
    /// An open file.
    type File: File;

    /// Opens an existing file for reading and writing.
    fn open(&self, path: &Path) -> Result<Self::File, DiskError>;

    /// Opens an existing file for reading.
    fn open_read(&self, path: &Path) -> Result<Self::File, DiskError>;

    /// Creates a file for reading and writing, or truncates an existing one.
    fn create(&self, path: &Path) -> Result<Self::File, DiskError>;

    /// Renames a file, and replaces any file with the new name.
    fn rename(&self, from: &Path, to: &Path) -> Result<(), DiskError>;

    /// Removes a file.
    fn remove(&self, path: &Path) -> Result<(), DiskError>;

    /// Creates a folder, unless it exists.
    fn create_dir(&self, path: &Path) -> Result<(), DiskError>;

    /// Makes the names in a folder safe from a crash.
    fn sync_dir(&self, path: &Path) -> Result<(), DiskError>;

    /// The names in a folder, sorted. Bytes that are not UTF-8 are replaced.
    fn list(&self, path: &Path) -> Result<Vec<String>, DiskError>;

    /// The free space, in bytes.
    fn free_space(&self) -> Result<u64, DiskError>;
}

/// An open file. It has no cursor; every call specifies an offset.
pub trait File: Send + Sync {
    /// Reads into `buffer` from `offset` on. Returns fewer bytes than requested only at the end of the file.
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<usize, DiskError>;

    /// Writes all `bytes` at `offset`, and extends the file if necessary. After an error, any part of them may have
    /// been written.
    fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), DiskError>;

    /// The length of the file, in bytes.
    fn len(&self) -> Result<u64, DiskError>;

    /// Whether the file is empty.
    fn is_empty(&self) -> Result<bool, DiskError> {
        Ok(self.len()? == 0)
    }

    /// Truncates the file to `len` bytes.
    fn truncate(&self, len: u64) -> Result<(), DiskError>;

    /// Makes everything that was written to the file safe from a crash, including its length.
    fn sync_data(&self) -> Result<(), DiskError>;
}

/// An error of a disk.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot {operation} {}: {why}", path.display())]
pub struct DiskError {
    /// The operation, as it reads after "cannot".
    pub operation: &'static str,
    /// The file or folder, as the user knows it.
    pub path: PathBuf,
    /// The reason.
    pub why: Why,
}

/// The reasons for errors that callers distinguish.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Why {
    /// The disk or the quota is full.
    #[error("no space is left on the disk")]
    Full,
    /// There is no such file or folder.
    #[error("there is no such file or folder")]
    NotFound,
    /// Permissions are missing, or the file system is read-only.
    #[error("permission denied")]
    Permission,
    /// Any other reason, in the words of the operating system.
    #[error("{0}")]
    Other(String),
}
