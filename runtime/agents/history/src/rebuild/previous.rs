//! The way back from a swap: what a rebuild's folder keeps of the agent from before.

use super::loaded_files::LoadedFiles;
use std::path::Path;
use synod_api::{Code, ErrorBody, error};
use synod_programs::definition::Definition;
use synod_store::folder::{write_bare_json, write_json};

/// The file in a rebuild's folder with the definition of the agent from before.
pub(super) const PREVIOUS_FILE: &str = "previous.json";
/// The file beside it with the files that its program had loaded.
pub(super) const PREVIOUS_FILES: &str = "previous-files.json";

/// Keeps the definition of an agent from before in a rebuild's folder, with the files that its program had loaded.
pub(super) fn save_previous(
    folder: &Path,
    previous: &Definition,
    files: &LoadedFiles,
) -> Result<(), ErrorBody> {
    write_bare_json(&folder.join(PREVIOUS_FILES), files)
        .map_err(|e| error(Code::Disk, e.to_string()))?;
    write_json(&folder.join(PREVIOUS_FILE), previous)
        .map(drop)
        .map_err(|e| error(Code::Disk, e.to_string()))
}

/// Whether a rebuild's folder has the definition of an agent from before.
pub(super) fn has_previous(folder: &Path) -> bool {
    folder.join(PREVIOUS_FILE).exists()
}

/// Removes the definition of an agent from before.
pub(super) fn forget_previous(folder: &Path) {
    // There may be none.
    drop(std::fs::remove_file(folder.join(PREVIOUS_FILE)));
}
