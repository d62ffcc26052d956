//! Whether a thread that waits for a message polls for it, or sleeps until it is woken.
//!
//! Waking a thread takes 5 µs if its processor is awake, and 20 to 70 µs if that is idle, especially on a virtual
//! machine. A write on a group of three nodes wakes several threads one after the other. So while small writes follow
//! each other closely, a thread polls for the next message. As with Linux's haltpoll, polling stops when other threads
//! have work, or if it has not paid off recently. So an idle node sleeps, and so does one whose writes are
//! further apart.

use std::time::Duration;
use synod_core::time::Time;

/// The default of how long a thread polls after a step of a write.
pub const BUSY_POLL: Duration = Duration::from_millis(1);
/// The number of consecutive steps that came too late, after which polling stops.
const MAX_MISSES: u8 = 4;
/// The size of a write, in bytes, above which polling is not worthwhile, because many clients write at once.
const MAX_SMALL_WRITE: usize = 4 << 10;

/// Decides when to poll.
#[derive(Debug)]
pub(super) struct Polling {
    window: Duration,
    /// When the last step of a small write was done.
    last: Option<Time>,
    misses: u8,
}

impl Polling {
    /// Polls for up to `window` after each step of a write; never, if it is zero.
    pub(super) fn new(window: Duration) -> Self {
        Self { window, last: None, misses: MAX_MISSES }
    }

    /// Records a step of a write: entries of this size were written or committed.
    pub(super) fn record(&mut self, now: Time, bytes: usize) {
        let is_soon = self.last.is_some_and(|last| now.since(last) <= self.window);
        self.misses = if is_soon { 0 } else { self.misses.saturating_add(1).min(MAX_MISSES) };
        self.last = (bytes <= MAX_SMALL_WRITE).then_some(now);
    }

    /// Returns for how long to poll from now on, if at all.
    pub(super) fn remaining(&self, now: Time) -> Option<Duration> {
        if self.window.is_zero() || self.misses == MAX_MISSES {
            return None;
        }
        let remaining = self.window.saturating_sub(now.since(self.last?));
        (!remaining.is_zero()).then_some(remaining)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WINDOW: Duration = Duration::from_micros(1000);

    fn at(micros: u64) -> Time {
        Time::from_micros(micros)
    }

    #[test]
    fn what_comes_soon_is_looked_for_from_then_on() {
        let mut polling = Polling::new(WINDOW);
        assert_eq!(polling.remaining(at(0)), None);
        polling.record(at(0), 300);
        assert_eq!(polling.remaining(at(1)), None, "one step says nothing about the next");
        polling.record(at(900), 300);
        assert_eq!(polling.remaining(at(1000)), Some(Duration::from_micros(900)));
        assert_eq!(polling.remaining(at(1899)), Some(Duration::from_micros(1)));
        assert_eq!(polling.remaining(at(1900)), None, "it did not come");
    }

    #[test]
    fn what_comes_too_late_some_times_in_a_row_is_looked_for_no_more() {
        let mut polling = Polling::new(WINDOW);
        polling.record(at(0), 1);
        polling.record(at(1), 1);
        for late in 1..u64::from(MAX_MISSES) {
            polling.record(at(late * 10_000), 1);
            assert!(polling.remaining(at(late * 10_000)).is_some(), "{late}");
        }
        polling.record(at(100_000), 1);
        assert_eq!(polling.remaining(at(100_000)), None);
        polling.record(at(100_500), 1);
        assert!(polling.remaining(at(100_500)).is_some(), "it pays off again");
    }

    #[test]
    fn nothing_is_looked_for_among_many_or_where_people_say_so() {
        let mut polling = Polling::new(WINDOW);
        (0..3).for_each(|n| polling.record(at(n), MAX_SMALL_WRITE));
        assert!(polling.remaining(at(3)).is_some());
        polling.record(at(4), MAX_SMALL_WRITE + 1);
        assert_eq!(polling.remaining(at(4)), None);
        let mut never = Polling::new(Duration::ZERO);
        (0..3).for_each(|_| never.record(at(0), 1));
        assert_eq!(never.remaining(at(0)), None);
    }
}
