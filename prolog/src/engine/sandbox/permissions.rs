//! What the sandbox lets a program do.

use std::path::PathBuf;

/// What a program may do.
#[derive(Clone, Debug)]
pub(super) struct Permissions {
    pub(super) readable: Vec<PathBuf>,
    pub(super) writable: Vec<PathBuf>,
    pub(super) net: bool,
}
