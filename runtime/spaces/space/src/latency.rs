//! How long writes take, as a histogram.

use parking_lot::Mutex;
use std::time::{Duration, Instant};
use synod_api::WriteTimes;
use synod_api::histogram::Histogram;
use synod_core::time::SLOW_COMMIT;

/// The upper bounds of the histogram's classes, in microseconds. Further writes are in none.
static BOUNDS: [u64; 12] = [
    500, 1000, 2500, 5000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 10_000_000,
];

/// For how long a write shows that there is a quorum.
const RECENT: Duration = Duration::from_millis(500);

/// The times of the writes that this node has proposed.
#[derive(Debug)]
pub(super) struct Latency {
    times: Histogram,
    /// The least time of the recent writes, and when the last has ended.
    least: Mutex<Option<(Duration, Instant)>>,
}

impl Default for Latency {
    fn default() -> Self {
        Self { times: Histogram::new(&BOUNDS), least: Mutex::default() }
    }
}

impl Latency {
    /// Adds a write.
    pub(super) fn add(&self, time: Duration) {
        self.times.add(time, 1);
        let mut least = self.least.lock();
        // It rises slowly, since a few large writes or a busy moment say nothing of the distance.
        let before = least.map_or(Duration::ZERO, |(least, _)| least).max(SLOW_COMMIT / 10);
        *least = Some((time.min(before + before / 8), Instant::now()));
    }

    /// How long a commit takes, if that is slow and one has just succeeded.
    pub(super) fn slow(&self) -> Option<Duration> {
        let (least, at) = (*self.least.lock())?;
        (least >= SLOW_COMMIT && at.elapsed() < RECENT).then_some(least)
    }

    /// Returns the number of writes up to each bound.
    pub(super) fn times(&self) -> WriteTimes {
        WriteTimes {
            up_to: self.times.up_to(),
            count: self.times.count(),
            seconds: self.times.seconds(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_class_counts_all_that_were_as_fast() {
        let latency = Latency::default();
        for millis in [0, 1, 3, 3, 700, 20_000] {
            latency.add(Duration::from_millis(millis));
        }
        let WriteTimes { up_to, count, seconds } = latency.times();
        assert_eq!(up_to[..4], [(0.0005, 1), (0.001, 2), (0.0025, 2), (0.005, 4)]);
        assert_eq!(up_to.last(), Some(&(10.0, 5)), "one took longer than any bound");
        assert_eq!(count, 6);
        assert!((seconds - 20.707).abs() < 1e-9);
    }
}
