//! The clocks of the process.

use std::time::{Duration, Instant, UNIX_EPOCH};

/// Returns the time since 1970.
pub(super) fn now() -> Duration {
    UNIX_EPOCH.elapsed().unwrap_or_default()
}

/// Returns the processor time of this thread, which does not depend on how busy the machine is.
pub(super) fn thread_time() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
    Duration::new(seconds, u32::try_from(time.tv_nsec).unwrap_or(0))
}

/// For so long a reading of the processor time serves.
const MAX_AGE: Duration = Duration::from_micros(500);

/// Tells the thread's processor time to short goals, for which the system call would be a twentieth of their time.
#[derive(Debug, Default)]
pub(super) struct RoughClock(Option<(Instant, Duration)>);

impl RoughClock {
    /// Returns no less than the time that the thread has had by `now`, and at most [`MAX_AGE`] more.
    pub(super) fn about(&mut self, now: Instant) -> Duration {
        match self.0 {
            Some((then, time)) if now - then < MAX_AGE => time + (now - then),
            _ => self.0.insert((now, thread_time())).1,
        }
    }
}
