//! The hash of the files that an agent with letters has last run with here. The log knows only that of the program's own text, and
//! a mend may be in a file that it loads.

use super::Task;
use std::path::Path;
use std::sync::Arc;
use synod_store::folder::replace_file;
use tokio::task::spawn_blocking;

/// In the agent's folder.
const FILE: &str = "last-files";

/// Forgets the files of an agent that gets its rebuild's program, which has made the letters itself.
pub(crate) fn forget(folder: &Path) {
    // There may be none.
    drop(std::fs::remove_file(folder.join(FILE)));
}

impl Task {
    /// Notes the files of the program. Returns whether others were noted before.
    pub(super) async fn note_files(&self) -> bool {
        let path = self.context.folder_of(&self.definition.name).join(FILE);
        let files = Arc::clone(&self.claimed.files);
        let note = move || {
            let mut hasher = blake3::Hasher::new();
            files.iter().for_each(|file| _ = hasher.update(&file.bytes));
            let (hash, before) = (hasher.finalize().to_hex(), std::fs::read(&path).ok());
            let is_same = before.as_deref() == Some(hash.as_bytes());
            // What is not noted would be taken for a mend at each start.
            !is_same && replace_file(&path, hash.as_bytes()).is_ok() && before.is_some()
        };
        spawn_blocking(note).await.unwrap_or(false)
    }
}
