//! The space of requests that name none. It is stored before the node's spaces change, so that it does not change with them.

use super::{Folder, FolderError, damaged, write_json};
use crate::json;
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::{fs, io};

/// The file in the data folder.
pub const DEFAULT_SPACE: &str = "default-space.json";

#[derive(Serialize, Deserialize)]
struct Stored {
    space: String,
}

/// Reads the default space of a data folder, if one is stored.
pub fn stored_default(root: &Path) -> Result<Option<String>, FolderError> {
    let path = root.join(DEFAULT_SPACE);
    match fs::read(&path).map(|bytes| json::decode(&bytes)) {
        Ok(Ok(Stored { space })) => Ok(Some(space)),
        Ok(Err(e)) => Err(damaged(&path, &e, "use --space, or `synod space default NAME`")),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(e) => Err(FolderError::Io(path, e)),
    }
}

impl Folder {
    /// Stores the default space.
    pub fn store_default(&self, space: &str) -> Result<(), FolderError> {
        write_json(&self.root.join(DEFAULT_SPACE), &Stored { space: space.to_owned() }).map(drop)
    }
}
