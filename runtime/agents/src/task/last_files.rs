//! The hash of the files with which an agent was last through with its letters here. The log knows only that of the program's own text, and
//! a mend may be in a file that it loads.

use super::Task;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use synod_prolog::frame::SourceFile;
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
    /// Whether other files are noted than the program's, or that its letters are due.
    pub(super) async fn has_other_files(&self) -> bool {
        let (path, files) = (self.last_files(), Arc::clone(&self.claimed.files));
        let differs = move || std::fs::read(path).is_ok_and(|before| before != hash(&files));
        spawn_blocking(differs).await.unwrap_or(false)
    }

    /// Notes that the program has had its letters.
    pub(super) async fn note_files(&self) {
        let files = Arc::clone(&self.claimed.files);
        self.note(move || hash(&files)).await;
    }

    /// Notes that the program is to have its letters, also if the node ends before it is through with them.
    pub(super) async fn note_letters_due(&self) {
        self.note(Vec::new).await;
    }

    async fn note(&self, contents: impl FnOnce() -> Vec<u8> + Send + 'static) {
        let path = self.last_files();
        let write = move || {
            let contents = contents();
            if std::fs::read(&path).is_ok_and(|before| before == contents) {
                return;
            }
            if let Err(e) = replace_file(&path, &contents) {
                tracing::warn!("{} cannot be written: {e}", path.display());
            }
        };
        drop(spawn_blocking(write).await);
    }

    fn last_files(&self) -> PathBuf {
        self.context.folders.of(&self.definition.name).join(FILE)
    }
}

fn hash(files: &[SourceFile]) -> Vec<u8> {
    let mut hasher = blake3::Hasher::new();
    files.iter().for_each(|file| _ = hasher.update(&file.bytes));
    hasher.finalize().to_hex().as_bytes().to_vec()
}
