//! Counts times in classes with fixed bounds, as Prometheus wants them. Counting takes no lock, so it may be on any hot
//! path. A reader may see a time in one figure before the others.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// A histogram of times.
#[derive(Debug)]
pub struct Histogram {
    bounds: &'static [u64],
    /// One for each bound, and one for the times beyond all.
    counts: Box<[AtomicU64]>,
    nanos: AtomicU64,
}

impl Histogram {
    /// `bounds` are the upper bounds of the classes in microseconds, in ascending order.
    pub fn new(bounds: &'static [u64]) -> Self {
        let counts = (0..=bounds.len()).map(|_| AtomicU64::new(0)).collect();
        Self { bounds, counts, nanos: AtomicU64::new(0) }
    }

    /// Counts a time that `count` things have taken.
    pub fn add(&self, time: Duration, count: u64) {
        let nanos = u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
        let class = self.bounds.partition_point(|bound| bound * 1000 < nanos);
        self.counts[class].fetch_add(count, Relaxed);
        self.nanos.fetch_add(nanos.saturating_mul(count), Relaxed);
    }

    /// Returns how many times were counted.
    pub fn count(&self) -> u64 {
        self.counts.iter().map(|it| it.load(Relaxed)).sum()
    }

    /// Returns their sum in seconds.
    pub fn seconds(&self) -> f64 {
        self.nanos.load(Relaxed) as f64 / 1e9
    }

    /// Returns each bound in seconds, with the number of times up to it.
    pub fn up_to(&self) -> Vec<(f64, u64)> {
        self.sums().map(|(bound, sum)| (bound as f64 / 1e6, sum)).collect()
    }

    /// Returns the least bound in microseconds that a part of the times keeps to, or else the last bound. `None` if nothing
    /// was counted.
    pub fn quantile(&self, part: f64) -> Option<u64> {
        let count = Some(self.count()).filter(|it| *it > 0)?;
        let rank = ((count as f64 * part).ceil() as u64).max(1);
        let found = self.sums().find(|(_, sum)| *sum >= rank);
        found.map(|(bound, _)| bound).or(self.bounds.last().copied())
    }

    fn sums(&self) -> impl Iterator<Item = (u64, u64)> {
        self.bounds.iter().zip(&self.counts).scan(0, |sum, (bound, count)| {
            *sum += count.load(Relaxed);
            Some((*bound, *sum))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_class_includes_its_bound_and_all_that_were_faster() {
        let times = Histogram::new(&[1000, 5000]);
        assert_eq!(times.quantile(0.5), None);
        for (micros, count) in [(1000, 2), (1001, 1), (9000, 1)] {
            times.add(Duration::from_micros(micros), count);
        }
        assert_eq!((times.up_to(), times.count()), (vec![(0.001, 2), (0.005, 3)], 4));
        assert_eq!(times.seconds(), 0.012001);
        assert_eq!([0.5, 0.75, 1.0].map(|it| times.quantile(it)), [1000, 5000, 5000].map(Some));
    }
}
