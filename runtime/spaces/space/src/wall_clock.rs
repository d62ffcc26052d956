//! The wall clock by which a space stamps commands, judges tickets and removes what is old.

use parking_lot::Mutex;
use rustix::time::{ClockId, clock_gettime};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use synod_api::clock::unix_micros;
use synod_core::member::Clock;
use synod_core::retention::{MIN_AGE, Retention};
use synod_core::time::Time;

/// Drives a [`Clock`]. Times are in microseconds since 1970.
#[derive(Debug)]
pub(crate) struct WallClock {
    clock: Mutex<Clock>,
    log_time: AtomicU64,
}

/// Unlike the monotonic clock, this goes on while the machine sleeps.
fn since_boot() -> Time {
    Time::ZERO + Duration::try_from(clock_gettime(ClockId::Boottime)).unwrap_or_default()
}

impl WallClock {
    pub(crate) fn new() -> Self {
        let clock = Mutex::new(Clock::new(since_boot(), unix_micros()));
        Self { clock, log_time: AtomicU64::new(0) }
    }

    fn with<T>(&self, read: impl FnOnce(&mut Clock, Time, u64, u64) -> T) -> T {
        let mut clock = self.clock.lock();
        read(&mut clock, since_boot(), unix_micros(), self.log_time.load(Ordering::Relaxed))
    }

    pub(crate) fn set_log_time(&self, time: u64) {
        self.log_time.store(time, Ordering::Relaxed);
    }

    pub(crate) fn hear(&self, member: u64, time: u64) {
        self.with(|clock, now, _, _| clock.hear(now, member, time));
    }

    pub(crate) fn believe(&self) {
        self.with(|clock, now, own, _| clock.believe(now, own));
    }

    pub(crate) fn time(&self) -> u64 {
        self.with(Clock::time)
    }

    pub(crate) fn sure_time(&self, retention: Retention) -> Option<u64> {
        let age = if let Retention::Age(age) = retention { age } else { MIN_AGE };
        self.with(|clock, now, own, log| clock.sure_time(now, own, log, age))
    }
}
