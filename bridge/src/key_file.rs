//! Files with secret keys, which nobody but their owner may read.

use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// The most that is read of such a file.
const MAX_BYTES: u64 = 64 << 10;

/// Why the file of a key could not be read or created.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum KeyError {
    /// The file cannot be read or created.
    #[error("{}: {source}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// Users other than the owner may read the key.
    #[error("{}: its mode is {mode:04o}, so others may read the key: chmod 600 {}", path.display(), path.display())]
    Mode {
        /// The file.
        path: PathBuf,
        /// Its mode.
        mode: u32,
    },
    /// The file is malformed.
    #[error("{}: {why}", path.display())]
    Content {
        /// The file.
        path: PathBuf,
        /// The cause, and what to do.
        why: String,
    },
}

/// Reads an open file, and has `parse` make a key of its text or say why it is none.
pub(crate) fn read<T>(
    path: &Path,
    file: File,
    parse: impl FnOnce(&str) -> Result<T, String>,
) -> Result<T, KeyError> {
    let io = |source| KeyError::Io { path: path.into(), source };
    let mode = file.metadata().map_err(io)?.mode() & 0o7777;
    if mode & 0o077 != 0 {
        return Err(KeyError::Mode { path: path.into(), mode });
    }
    let mut bytes = Vec::new();
    file.take(MAX_BYTES).read_to_end(&mut bytes).map_err(io)?;
    parse(&encoding_rs::UTF_8.decode(&bytes).0)
        .map_err(|why| KeyError::Content { path: path.into(), why })
}
