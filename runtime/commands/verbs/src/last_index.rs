//! The last index of a space that a command has seen, stored in `DATA/cli`.
//!
//! Later queries wait for that index, so that users read their own writes, whichever node answers. If the file cannot
//! be read or written, nothing fails: the next query does not wait. The node removes the file when the space may
//! continue from an earlier index.

use std::io;
use std::path::PathBuf;
use synod_api::SpaceInfo;
use synod_cli::Global;
use synod_store::folder::{last_index_file, read_last_index};

/// The last seen index of a space.
#[derive(Debug)]
pub(crate) struct LastIndex {
    /// None for a node elsewhere.
    path: Option<PathBuf>,
    index: u64,
}

impl LastIndex {
    /// Loads the index.
    pub(crate) fn load(global: &Global, space: &SpaceInfo) -> Self {
        match global.has_several_nodes() {
            true => Self { path: None, index: space.index },
            false => Self::of_id(global, &space.id),
        }
    }

    pub(crate) fn of_id(global: &Global, id: &str) -> Self {
        let path = global.data().ok().map(|data| last_index_file(&data, id));
        let index = path.as_deref().map_or(0, read_last_index);
        Self { path, index }
    }

    /// Returns the index, or 0.
    pub(crate) fn get(&self) -> u64 {
        self.index
    }

    /// Stores an index if it is later.
    pub(crate) fn update(&mut self, index: u64) {
        if index > self.index {
            self.index = index;
            drop(self.write());
        }
    }

    /// Stores the index of an answer, unless that is stale: the cause may be that this disk hangs, and a process that
    /// writes to it then can neither end nor be killed.
    pub(crate) fn update_by_read(&mut self, index: u64, is_stale: bool) {
        if !is_stale {
            self.update(index);
        }
    }

    /// Writes a temporary file and renames it, since another command may read the file at the same time.
    fn write(&self) -> io::Result<()> {
        let Some(path) = &self.path else { return Ok(()) };
        if let Some(folder) = path.parent() {
            std::fs::create_dir_all(folder)?;
        }
        let temporary = path.with_extension(format!("{}.new", std::process::id()));
        let written = std::fs::write(&temporary, self.index.to_string());
        let written = written.and_then(|()| std::fs::rename(&temporary, path));
        if written.is_err() {
            // On a full disk an empty file remains.
            drop(std::fs::remove_file(&temporary));
        }
        written
    }
}
