//! The size of the window: what the path carries in its own round trip and [`MAX_QUEUE`]. Pure: times are arguments.

use std::time::{Duration, Instant};

/// How long bytes may wait in queues: a small part of an election timeout, and more than the jitter of a busy host.
const MAX_QUEUE: Duration = Duration::from_millis(100);
/// A wait that counts as no queue at all.
const NO_QUEUE: Duration = Duration::from_millis(25);
/// Enough packets for TCP to notice a loss without a timeout.
const MIN_BYTES: usize = 8 << 10;
/// The size while nothing is known of the path: about that of TCP's first window.
const FIRST_BYTES: usize = 16 << 10;
const MAX_BYTES: usize = 256 << 20;
/// How long a measurement holds. Paths change.
const LIFETIME: Duration = Duration::from_secs(10);

/// The circumstances of a mark.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) sent: Instant,
    /// The bytes before it that had no receipt.
    pub(super) ahead: usize,
    /// Whether all of these were written into a window of the least size.
    pub(super) is_drained: bool,
}

#[derive(Debug)]
pub(super) struct Sizing {
    size: usize,
    /// When a good part of the window was last in use.
    used_at: Instant,
    /// The round trip without queues, and when it was last seen.
    base: Duration,
    base_at: Instant,
    /// Whether the queues are being emptied to measure `base` anew.
    is_draining: bool,
    /// When the current round began, and its shortest round trip. It ends with the receipt of a mark sent since then.
    round_began: Instant,
    round_best: Duration,
    /// The bytes that have got prompt receipts since a moment ago, and that moment.
    carried: usize,
    carried_since: Instant,
}

impl Sizing {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            size: FIRST_BYTES,
            used_at: now,
            base: Duration::MAX,
            base_at: now,
            is_draining: false,
            round_began: now,
            round_best: Duration::MAX,
            carried: 0,
            carried_since: now,
        }
    }

    pub(super) fn size(&self) -> usize {
        if self.is_draining { MIN_BYTES } else { self.size }
    }

    pub(super) fn is_narrow(&self) -> bool {
        self.size() == MIN_BYTES
    }

    /// Forgets a size that has not been tried for long.
    pub(super) fn expire(&mut self, now: Instant) {
        if now > self.used_at + LIFETIME {
            (self.size, self.used_at) = (self.size.min(FIRST_BYTES), now);
        }
    }

    /// Learns from the receipt for so many bytes.
    pub(super) fn add(&mut self, sample: Sample, bytes: usize, now: Instant) {
        let took = now - sample.sent;
        self.update_base(sample, took, now);
        if sample.ahead >= self.size / 4 {
            self.used_at = now;
        }
        let aim = self.base + MAX_QUEUE;
        let scaled = |bytes: usize, took: Duration| {
            (bytes as f64 * aim.div_duration_f64(took).clamp(0.5, 2.0)) as usize
        };
        if took < aim {
            let has_queue = took > self.base + NO_QUEUE;
            let fitting = if has_queue {
                scaled(sample.ahead, took)
            } else {
                (2 * sample.ahead).max(self.count_carried(bytes, now))
            };
            self.size = self.size.max(fitting).min(MAX_BYTES);
        }
        // A lost packet delays some receipts, a queue all of them.
        self.round_best = self.round_best.min(took);
        if sample.sent >= self.round_began {
            if self.round_best > aim {
                self.size = scaled(self.size, self.round_best).max(MIN_BYTES);
            }
            (self.round_began, self.round_best) = (now, Duration::MAX);
        }
    }

    /// Returns what the path has carried within [`NO_QUEUE`]. Where receipts come faster than the sender writes, little is
    /// ever in flight, and a window of that size would cost a mark every few kilobytes.
    fn count_carried(&mut self, bytes: usize, now: Instant) -> usize {
        if now > self.carried_since + NO_QUEUE {
            (self.carried, self.carried_since) = (0, now);
        }
        self.carried += bytes;
        self.carried
    }

    /// A delay that remains with next to nothing in flight is the path's, or that of other senders. Yielding to such a
    /// delay would only starve this connection.
    fn update_base(&mut self, sample: Sample, took: Duration, now: Instant) {
        let is_alone = sample.is_drained || sample.ahead <= MIN_BYTES;
        let is_old = now > self.base_at + LIFETIME;
        if took < self.base || (is_alone && (is_old || self.is_narrow())) {
            self.base = took;
        }
        let is_confirmed = took <= self.base + NO_QUEUE;
        if is_confirmed {
            self.base_at = now;
        }
        self.is_draining = is_old && !is_confirmed;
    }
}
