//! How much of its history a space keeps on this node. The node's own setting is a text file in the space's folder, and
//! the setting for all members is in the space's state.
//!
//! [`Retainer`] removes nothing itself: it tells the two threads when to look. The node must say by
//! [`Retainer::keep_from`] what its agents still need.

use super::apply_thread::ApplyInput;
use super::feed::Feed;
use super::mailbox::Sender;
use super::order_thread::OrderInput;
use super::shared::Shared;
use super::{OpenSpaceError, setting};
use std::sync::Arc;
use synod_core::log::disk::DiskError;
use synod_core::member::Input;
use synod_core::retention::Retention;
use synod_store::FsDisk;
use synod_store::files::RETENTION;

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

/// Keeps a space's history on this node within its retention.
pub struct Retainer {
    shared: Arc<Shared>,
    feed: Arc<Feed>,
    order: Sender<OrderInput>,
    apply: Sender<ApplyInput>,
}

impl Retainer {
    pub(super) fn new(
        shared: Arc<Shared>,
        feed: Arc<Feed>,
        order: Sender<OrderInput>,
        apply: Sender<ApplyInput>,
    ) -> Self {
        Self { shared, feed, order, apply }
    }

    /// How much of the history is kept.
    pub fn in_force(&self) -> Retention {
        self.shared.retention()
    }

    /// Whether this node has the changes from an index on, in its log or in memory.
    pub fn has_changes_from(&self, index: u64) -> bool {
        self.shared.first_index() <= index || self.feed.base() < index
    }

    /// Whether the log here has lost its beginning.
    pub fn is_log_cut(&self) -> bool {
        self.shared.first_index() > 1
    }

    /// The size of the log on disk, in bytes.
    pub fn log_bytes(&self) -> u64 {
        self.shared.log_bytes()
    }

    /// Sets or removes this node's own setting. What need not be kept any more is removed soon. Blocks.
    pub fn set_own(&self, retention: Option<Retention>) -> Result<(), DiskError> {
        let shared = &self.shared;
        match retention {
            Some(retention) => setting::write(shared.disk(), RETENTION, retention)?,
            None => setting::remove(shared.disk(), RETENTION)?,
        }
        shared.retention.change(|it| it.own = retention);
        self.enforce();
        Ok(())
    }

    /// Removes what the retention in force does not keep.
    pub(super) fn enforce(&self) {
        let shared = &self.shared;
        let (is_new, retention) = (shared.retention.take_change(), shared.retention());
        let is_exceeded = matches!(retention, Retention::Bytes(kept) if shared.log_bytes() > kept);
        if is_new && is_exceeded && shared.is_full() {
            // No writes come that would make a snapshot due, and the log is never cut at the newest one.
            let at_least = self.feed.applied();
            drop(self.apply.send(ApplyInput::Snapshot { at_least }));
        }
        if retention != Retention::Everything {
            self.remove_old();
        }
    }

    /// Keeps the commands from an index on, whatever the retention. Nothing is removed before this was called.
    pub fn keep_from(&self, index: u64) {
        if self.shared.set_needed_from(index) {
            drop(self.order.send(Input::Retain.into()));
        }
    }

    /// Has snapshots and log entries removed that need not be kept.
    fn remove_old(&self) {
        drop(self.apply.send(ApplyInput::SnapshotIfDue));
        drop(self.order.send(Input::Retain.into()));
    }
}
