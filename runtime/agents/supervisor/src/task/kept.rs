//! Hashes that an agent's folder keeps for its next start, in hexadecimal digits.

use std::path::{Path, PathBuf};
use synod_api::hex::{fixed, hex};
use synod_store::folder::replace_file;

/// Of the last of this node's programs that has been the agent's in the log, whether it ran or stood by here.
pub(super) const SHARED_PROGRAM: &str = "shared-program";
/// Of the files with which the agent was last through with its letters here; empty while they are due. The log knows only that
/// of the program's own text, and a mend may be in a file that it loads.
pub(super) const LAST_FILES: &str = "last-files";

/// Returns `None` if there is no such file.
pub(super) fn read(path: &Path) -> Option<Option<[u8; 32]>> {
    std::fs::read_to_string(path).ok().map(|text| fixed(text.trim()))
}

pub(super) async fn write(path: PathBuf, hash: Option<[u8; 32]>) {
    let write = move || {
        let text = hash.map_or_else(String::new, |hash| hex(&hash));
        if read(&path) != Some(hash)
            && let Err(e) = replace_file(&path, text.as_bytes())
        {
            tracing::warn!("{} cannot be written: {e}", path.display());
        }
    };
    drop(tokio::task::spawn_blocking(write).await);
}

/// Forgets the files of an agent that gets its rebuild's program, which has made the letters itself.
pub fn forget_files(folder: &Path) {
    // There may be none.
    drop(std::fs::remove_file(folder.join(LAST_FILES)));
}
