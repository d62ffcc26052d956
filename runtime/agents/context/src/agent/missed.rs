//! The number of commands that retention has removed before an agent handled them. It is kept in the agent's folder, since
//! the facts lack what came of them after a restart or a restore, too.

use std::path::Path;
use synod_store::folder::replace_file;

/// The name of the file in an agent's folder.
pub const FILE: &str = "missed";

/// Reads the number; 0 if there is none.
pub fn load(folder: &Path) -> u64 {
    let text = std::fs::read_to_string(folder.join(FILE)).unwrap_or_default();
    text.trim().parse().unwrap_or(0)
}

/// Stores the number. Blocks briefly.
pub fn save(folder: &Path, commands: u64) {
    let file = folder.join(FILE);
    if let Err(e) = replace_file(&file, format!("{commands}\n").as_bytes()) {
        tracing::warn!("{}: {e}", file.display());
    }
}

/// Removes the number, if there is one.
pub fn clear(folder: &Path) {
    drop(std::fs::remove_file(folder.join(FILE)));
}
