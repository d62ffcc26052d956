//! The last index of each space that the command line has seen. It holds for one history of the space only.

use std::fs;
use std::path::{Path, PathBuf};
use synod_api::hex::hex;

/// The file with that index, for a space's id in hexadecimal. It is named after the id, since names can be reused.
pub fn last_index_file(data: &Path, id: &str) -> PathBuf {
    data.join("cli").join(format!("{id}.index"))
}

/// Reads such a file. 0 if it is not there, or damaged.
pub fn read_last_index(file: &Path) -> u64 {
    fs::read_to_string(file).ok().and_then(|text| text.trim().parse().ok()).unwrap_or(0)
}

/// Those files in a data folder.
#[derive(Debug)]
pub struct LastIndexes {
    data: PathBuf,
}

impl LastIndexes {
    pub(super) fn of(root: &Path) -> Self {
        Self { data: root.to_path_buf() }
    }

    /// The last index of a space that the command line has seen, or 0.
    pub fn get(&self, id: &[u8; 32]) -> u64 {
        read_last_index(&last_index_file(&self.data, &hex(id)))
    }

    /// Has the command line forget it, since the space may continue from an earlier index.
    pub fn forget(&self, id: &[u8; 32]) {
        // Mostly there is none.
        drop(fs::remove_file(last_index_file(&self.data, &hex(id))));
    }
}
