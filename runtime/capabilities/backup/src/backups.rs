//! The state of backups in a running node.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Backups that may be under way at once.
pub(crate) const MAX_BACKUPS: usize = 2;

/// The backups that a node sends.
#[derive(Debug)]
pub(crate) struct Backups {
    /// The data folder.
    pub(crate) data: PathBuf,
    /// Held by each backup that is under way.
    pub(crate) slots: Arc<Semaphore>,
}

impl Backups {
    pub(super) fn new(data: &Path) -> Self {
        Self { data: data.to_owned(), slots: Arc::new(Semaphore::new(MAX_BACKUPS)) }
    }
}
