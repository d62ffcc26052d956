//! Why a backup cannot be read.

use super::format::VERSION;
use std::io;
use std::path::PathBuf;
use synod_api::{Code, ErrorBody, error};

/// Why a backup cannot be read. Each message names the file and says what to do.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    /// The operating system reported an error.
    #[error("{}: {}", .0.display(), .1)]
    Io(PathBuf, io::Error),
    /// The file is something else.
    #[error(
        "{} is not a backup: name a file or a folder that `synod backup` has written",
        .0.display()
    )]
    Foreign(PathBuf),
    /// The format has another version.
    #[error("{} is a backup of format {}, and this Synod reads formats up to {VERSION}: use a newer Synod", .0.display(), .1)]
    Version(PathBuf, u32),
    /// The file has no valid end.
    #[error(
        "{} has no end: it was cut off, or damaged there; copy it again from where it was made, or use an earlier \
         backup", .0.display()
    )]
    Cut(PathBuf),
    /// An item in the file is damaged.
    #[error(
        "{} is damaged at byte {}: copy it again from where it was made, or use an earlier backup", .0.display(), .1
    )]
    Damaged(PathBuf, u64),
    /// The index is not as written, although its checksum fits.
    #[error("{} has an index that this Synod does not understand: {}", .0.display(), .1)]
    Index(PathBuf, String),
    /// An earlier backup is missing.
    #[error(
        "{} continues an earlier backup that is not in the same folder: put all files of the \
         folder back together",
        .0.display()
    )]
    Missing(PathBuf),
    /// A folder has no backups.
    #[error("there is no backup in {}", .0.display())]
    Empty(PathBuf),
}

impl ArchiveError {
    /// Whether the backup itself is at fault, and not the way to it.
    pub fn is_damage(&self) -> bool {
        !matches!(self, Self::Io(..) | Self::Empty(_))
    }

    /// Converts the error for the API.
    pub fn body(&self) -> ErrorBody {
        let code = match self {
            Self::Io(_, e) if e.kind() == io::ErrorKind::NotFound => Code::NotFound,
            Self::Io(..) => Code::Disk,
            Self::Empty(_) => Code::NotFound,
            Self::Foreign(_) | Self::Version(..) => Code::BadRequest,
            _ => Code::Damaged,
        };
        error(code, self.to_string())
    }
}
