//! Rates per second, as `status` shows them.

use parking_lot::Mutex;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// The minimum time over which a rate is computed, once so much is known.
const WINDOW: Duration = Duration::from_secs(5);
/// How often to pass counts to [`Meter::sample`].
pub const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
/// The time below which no rate is computed.
const MIN_TIME: Duration = Duration::from_millis(100);

/// Samples of a count during the last seconds.
#[derive(Debug, Default)]
pub struct Meter(Mutex<VecDeque<(Instant, u64)>>);

impl Meter {
    /// Adds a sample.
    pub fn sample(&self, now: Instant, count: u64) {
        let mut samples = self.0.lock();
        samples.push_back((now, count));
        // Keep one sample that is as old as the window.
        while samples.get(1).is_some_and(|(at, _)| now.duration_since(*at) >= WINDOW) {
            samples.pop_front();
        }
    }

    /// Returns the rate per second, rounded to a tenth; 0 as long as too little is known.
    pub fn rate(&self, now: Instant, count: u64) -> f64 {
        let samples = self.0.lock();
        let Some(&(since, before)) = samples.front() else { return 0.0 };
        let time = now.duration_since(since);
        if time < MIN_TIME {
            return 0.0;
        }
        let rate = count.saturating_sub(before) as f64 / time.as_secs_f64();
        (rate * 10.0).round() / 10.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_is_that_of_the_last_seconds() {
        let (meter, start) = (Meter::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        assert_eq!(meter.rate(start, 7), 0.0, "nothing is known yet");
        for second in 0..20 {
            // Ten a second for ten seconds, then none.
            meter.sample(at(second), 10 * second.min(10));
        }
        assert_eq!(meter.rate(at(19), 100), 0.0);
        assert_eq!(meter.0.lock().len(), 6, "no more is kept than is used");
        let meter = Meter::default();
        meter.sample(start, 0);
        meter.sample(at(1), 10);
        assert_eq!(meter.rate(at(2), 25), 12.5);
        assert_eq!(meter.rate(at(2), 0), 0.0, "a count that began anew");
    }
}
