//! Paths that are given to a node, which has another working folder than the verb.

use crate::Failure;
use std::path::Path;

/// Returns the absolute path of a file or folder that exists.
pub fn absolute(path: &Path) -> Result<String, Failure> {
    let absolute = path.canonicalize();
    let absolute =
        absolute.map_err(|error| Failure::error(format!("{}: {error}", path.display())))?;
    absolute
        .into_os_string()
        .into_string()
        .map_err(|path| Failure::error(format!("{}: the path is not UTF-8", path.display())))
}
