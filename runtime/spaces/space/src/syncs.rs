//! How long the log's disk has taken lately.

use parking_lot::Mutex;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// The most writes that count, and the fewest that say anything: a few large ones make no disk slow.
const MAX_WRITES: usize = 15;
const MIN_WRITES: usize = 7;
const MAX_AGE: Duration = Duration::from_secs(300);

/// When the last writes began, and how long they took.
#[derive(Debug, Default)]
pub(super) struct Syncs(Mutex<VecDeque<(Instant, Duration)>>);

impl Syncs {
    /// Adds a write that has just ended.
    pub(super) fn add(&self, since: Instant) {
        let mut last = self.0.lock();
        last.truncate(MAX_WRITES - 1);
        last.push_front((since, since.elapsed()));
    }

    pub(super) fn median(&self) -> Option<Duration> {
        let mut times: Vec<_> =
            self.0.lock().iter().filter(|it| it.0.elapsed() < MAX_AGE).map(|it| it.1).collect();
        times.sort_unstable();
        (times.len() >= MIN_WRITES).then(|| times[times.len() / 2])
    }
}
