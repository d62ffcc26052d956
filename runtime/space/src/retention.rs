//! How much of its history a space keeps on this node: a setting in a text file in the space's folder.

use super::apply_thread::ApplyInput;
use super::{OpenSpaceError, Space, setting};
use synod_core::log::disk::DiskError;
use synod_core::member::Input;
use synod_core::retention::Retention;
use synod_store::FsDisk;
use synod_store::files::RETENTION;

/// Reads the setting.
pub(super) fn read(disk: &FsDisk) -> Result<Retention, OpenSpaceError> {
    let path = disk.root().join(RETENTION);
    let why = match setting::read(&path) {
        Ok(Some(value)) => match value.parse() {
            Ok(retention) => return Ok(retention),
            Err(e) => format!("{e}"),
        },
        Ok(None) => return Ok(Retention::Everything),
        Err(why) => why,
    };
    Err(OpenSpaceError::Retention { path, why })
}

impl Space {
    /// How much of the history is kept.
    pub fn retention(&self) -> Retention {
        self.inner.shared.retention()
    }

    /// Whether this node has the changes from an index on, in its log or in memory.
    pub fn has_changes_from(&self, index: u64) -> bool {
        self.inner.shared.first_index() <= index || self.feed().base() < index
    }

    /// Whether the log here has lost its beginning.
    pub fn is_log_cut(&self) -> bool {
        self.inner.shared.first_index() > 1
    }

    /// Changes how much is kept. What need not be kept any more is removed soon. Blocks.
    pub fn retain(&self, retention: Retention) -> Result<(), DiskError> {
        let shared = &self.inner.shared;
        setting::write(shared.disk(), RETENTION, retention)?;
        shared.set_retention(retention);
        self.remove_old();
        Ok(())
    }

    /// Keeps the commands from an index on, whatever the retention. Nothing is removed before this was called.
    pub fn keep_from(&self, index: u64) {
        if self.inner.shared.set_needed_from(index) {
            drop(self.inner.order.send(Input::Retain.into()));
        }
    }

    /// Has snapshots and log entries removed that need not be kept.
    pub(super) fn remove_old(&self) {
        drop(self.inner.apply.send(ApplyInput::SnapshotIfDue));
        drop(self.inner.order.send(Input::Retain.into()));
    }
}
