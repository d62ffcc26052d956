//! Whether reads of this node's own state may be stale. A member behind a slow link hears its leader and is far behind, and one
//! that was paused does not know it yet. So a read has the leader confirm the state if it has not done that lately.
//!
//! [`Freshness`] only keeps the times. The caller asks the leader when that is due, and reports how it went.

use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// How long a confirmation counts, and how long one is waited for.
pub(super) const FRESH_FOR: Duration = Duration::from_secs(2);

pub(super) struct Freshness(Mutex<Confirmed>);

struct Confirmed {
    /// The state has all that was acknowledged before then, or the space was opened then.
    at: Instant,
    /// When a confirmation was last waited for in vain, if none has come since.
    missed: Option<Instant>,
    is_new: bool,
}

impl Freshness {
    pub(super) fn new(now: Instant) -> Self {
        Self(Mutex::new(Confirmed { at: now, missed: None, is_new: true }))
    }

    /// Whether a read should have the state confirmed first.
    pub(super) fn is_due(&self, now: Instant) -> bool {
        let Confirmed { at, missed, is_new } = *self.0.lock();
        missed.map_or(is_new || now - at >= FRESH_FOR, |at| now - at >= FRESH_FOR)
    }

    /// Called when the leader has answered a request that was sent at this time.
    pub(super) fn confirm(&self, asked: Instant) {
        let mut confirmed = self.0.lock();
        *confirmed = Confirmed { at: asked.max(confirmed.at), missed: None, is_new: false };
    }

    /// Called when a confirmation was waited for in vain.
    pub(super) fn miss(&self, now: Instant) {
        self.0.lock().missed = Some(now);
    }

    /// The age of the last confirmation, if one was missed since.
    pub(super) fn unconfirmed_for(&self) -> Option<Duration> {
        let Confirmed { at, missed, .. } = *self.0.lock();
        missed.map(|_| at.elapsed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_confirmation_counts_for_a_while_and_a_late_answer_does_not_shorten_that() {
        let start = Instant::now();
        let freshness = Freshness::new(start);
        assert!(freshness.is_due(start), "a space that was just opened may be far behind");
        freshness.confirm(start + FRESH_FOR);
        freshness.confirm(start);
        assert!(!freshness.is_due(start + FRESH_FOR * 3 / 2));
        assert!(freshness.is_due(start + FRESH_FOR * 2));
    }

    #[test]
    fn after_a_miss_reads_are_stale_and_do_not_wait_again_at_once() {
        let start = Instant::now();
        let freshness = Freshness::new(start);
        freshness.miss(start);
        assert!(freshness.unconfirmed_for().is_some() && !freshness.is_due(start));
        assert!(freshness.is_due(start + FRESH_FOR));
        freshness.confirm(start);
        assert_eq!(freshness.unconfirmed_for(), None);
    }
}
