//! The limit on the rate at which a node sends. Pure: times are arguments.

use std::time::Duration;

/// The lowest limit in bits a second. Below it, peers would take this node for one that stalls.
pub(crate) const MIN_RATE: u64 = 1_000_000;
/// How much unused time may be made up for, since timers are late.
const BURST: Duration = Duration::from_millis(20);

/// The time up to which sending is booked.
#[derive(Debug, Default)]
pub(crate) struct Pace(Duration);

impl Pace {
    /// Books bytes at a rate in bits a second. Returns how long to wait before they are sent.
    pub(crate) fn book(&mut self, now: Duration, bytes: usize, rate: u64) -> Duration {
        let time = Duration::from_nanos(bytes as u64 * 8_000_000_000 / rate.max(MIN_RATE));
        self.0 = self.0.max(now.saturating_sub(BURST)) + time;
        self.0.saturating_sub(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_timers_cost_nothing_and_idle_time_is_not_saved_up() {
        let (mut pace, start) = (Pace::default(), Duration::from_secs(60));
        let mut now = start;
        for _ in 0..1000 {
            now += pace.book(now, 12_500, 100_000_000) + Duration::from_micros(700);
        }
        assert!((975..=1000).contains(&(now - start).as_millis()), "{now:?}");
    }
}
