//! How long a living peer may take to answer, by the recent receipts. Pure: times are arguments.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// The round trips that are remembered.
const MAX_KEPT: usize = 32;
/// A round trip counts for at most this many times the one before. One outage, or one pause of the peer, says nothing
/// about the link.
const MAX_RISE: u32 = 4;

#[derive(Debug, Default)]
pub(super) struct RoundTrips {
    kept: VecDeque<Duration>,
    /// When the last one ended, and how long it really took.
    last: Option<(Instant, Duration)>,
}

impl RoundTrips {
    pub(super) fn add(&mut self, sent: Instant, now: Instant) {
        if let Some((ended, took)) = self.last {
            // Marks that were on their way together have met the same delay.
            if sent < ended {
                return;
            }
            self.kept.push_front((now - sent).min(took * MAX_RISE));
            self.kept.truncate(MAX_KEPT);
        }
        self.last = Some((now, now - sent));
    }

    pub(super) fn longest(&self) -> Duration {
        self.kept.iter().max().copied().unwrap_or_default()
    }
}
