//! How much of its history a space keeps on this node. The node's own setting is a text file in the space's folder, and
//! the setting for all members is in the space's state.

use super::apply_thread::ApplyInput;
use super::{NotProposed, OpenSpaceError, Space, proposal_error, setting};
use futures_util::future::BoxFuture;
use synod_api::{Code, ErrorBody, error};
use synod_core::apply::State;
use synod_core::log::disk::DiskError;
use synod_core::member::Input;
use synod_core::registry::{Entry, Registry};
use synod_core::retention::{Retention, SETTING_KEY};
use synod_store::FsDisk;
use synod_store::files::RETENTION;

/// How often a change of the space's setting is tried while other changes come first.
const MAX_ATTEMPTS: usize = 8;

/// Reads the node's own setting.
pub(super) fn read(disk: &FsDisk) -> Result<Option<Retention>, OpenSpaceError> {
    let path = disk.root().join(RETENTION);
    let why = match setting::read(&path) {
        Ok(Some(value)) => match value.parse() {
            Ok(retention) => return Ok(Some(retention)),
            Err(e) => format!("{e}"),
        },
        Ok(None) => return Ok(None),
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

    /// The size of the log on disk, in bytes.
    pub fn log_bytes(&self) -> u64 {
        self.inner.shared.log_bytes()
    }

    /// Sets or removes this node's own setting. What need not be kept any more is removed soon. Blocks.
    pub fn retain(&self, retention: Option<Retention>) -> Result<(), DiskError> {
        let shared = &self.inner.shared;
        match retention {
            Some(retention) => setting::write(shared.disk(), RETENTION, retention)?,
            None => setting::remove(shared.disk(), RETENTION)?,
        }
        shared.retention.change(|it| it.own = retention);
        self.enforce_retention();
        Ok(())
    }

    /// Sets or removes the setting that all members follow. This also works below the disk's reserve.
    pub fn retain_on_all_members(
        &self,
        retention: Option<Retention>,
    ) -> BoxFuture<'_, Result<(), ErrorBody>> {
        Box::pin(async move {
            let text = retention.map(|it| it.to_string()).unwrap_or_default();
            for _ in 0..MAX_ATTEMPTS {
                let stored = |state: &State| Registry::Settings.entry(state.kb(), SETTING_KEY);
                let stored = self.read_state(stored).await;
                let stored = stored.ok_or_else(|| proposal_error(&NotProposed::Stopping))?;
                let (key, index) = (SETTING_KEY.to_owned(), stored.map_or(0, |it| it.index));
                if self
                    .register(Registry::Settings, vec![Entry { key, index, text: text.clone() }])
                    .await?
                {
                    return Ok(());
                }
            }
            Err(error(Code::Busy, "others are changing the retention of this space: try again"))
        })
    }

    /// Removes what the retention in force does not keep.
    pub(super) fn enforce_retention(&self) {
        let shared = &self.inner.shared;
        let (is_new, retention) = (shared.retention.take_change(), shared.retention());
        let is_exceeded = matches!(retention, Retention::Bytes(kept) if shared.log_bytes() > kept);
        if is_new && is_exceeded && shared.is_full() {
            // No writes come that would make a snapshot due, and the log is never cut at the newest one.
            let at_least = self.inner.feed.applied();
            drop(self.inner.apply.send(ApplyInput::Snapshot { at_least }));
        }
        if retention != Retention::Everything {
            self.remove_old();
        }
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
