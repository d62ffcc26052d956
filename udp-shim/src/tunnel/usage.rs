//! When a source was in use, and so when it makes room for another one in a full table.

use std::time::Duration;

/// Any source that was idle for this long may be evicted.
pub(super) const EVICTION_IDLE: Duration = Duration::from_secs(30);
/// No source is evicted sooner, which bounds how fast sockets are opened and closed.
const MIN_EVICTION_IDLE: Duration = Duration::from_millis(100);

/// The first and the latest use of a source.
#[derive(Clone, Copy, Debug)]
pub(super) struct Usage {
    first: Duration,
    latest: Duration,
}

impl Usage {
    pub(super) fn new(now: Duration) -> Self {
        Self { first: now, latest: now }
    }

    pub(super) fn record(&mut self, now: Duration) {
        self.latest = self.latest.max(now);
    }

    pub(super) fn latest(self) -> Duration {
        self.latest
    }

    pub(super) fn idle(self, now: Duration) -> Duration {
        now.saturating_sub(self.latest)
    }

    /// When it has been idle for as long as it was in use. So the sockets that a program opens for one datagram each
    /// give way to one another, and not those that stay.
    pub(super) fn evictable_at(self) -> Duration {
        let span = self.latest.saturating_sub(self.first);
        self.latest + span.clamp(MIN_EVICTION_IDLE, EVICTION_IDLE)
    }
}
