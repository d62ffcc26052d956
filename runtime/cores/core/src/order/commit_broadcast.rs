//! When a leader informs its followers of a commit.
//!
//! By default, Raft does so at once by an empty append to each follower, which replies to it. Under load, the next
//! entries carry the same information a moment later. So the leader waits a little for them, unless a client of a
//! follower waits for the commit. The caller reports commits and sent entries, and broadcasts when it is told to.

use crate::time::Time;

/// The state of the next commit broadcast.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct CommitBroadcast {
    /// When to send it, if no entries are sent before.
    due: Option<Time>,
    /// Whether the commit of the next entries must be broadcast at once.
    is_requested: bool,
    /// The last index whose commit must be broadcast at once.
    requested: u64,
}

impl CommitBroadcast {
    /// Requests that the commit of the next entries is broadcast at once.
    pub(super) fn request(&mut self) {
        self.is_requested = true;
    }

    /// When the broadcast is due.
    pub(super) fn due(&self) -> Option<Time> {
        self.due
    }

    /// Notes that entries up to `last` were sent, and the commit index with them.
    pub(super) fn entries_sent(&mut self, last: u64) {
        self.due = None;
        if std::mem::take(&mut self.is_requested) {
            self.requested = last;
        }
    }

    /// Notes a commit of entries after `before`. Returns whether to broadcast it at once; else that is due by `latest`.
    pub(super) fn on_commit(&mut self, before: u64, latest: Time) -> bool {
        let is_requested = self.requested > before;
        self.due = if is_requested { None } else { self.due.or(Some(latest)) };
        is_requested
    }

    /// Returns whether to broadcast now.
    pub(super) fn take_due(&mut self, now: Time) -> bool {
        self.due.take_if(|due| *due <= now).is_some()
    }
}
