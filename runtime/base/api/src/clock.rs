//! The wall clock, as the API and the log count it.

use std::time::{Duration, SystemTime};

/// Returns the time since 1970 (UTC), which is zero on a clock that is set before that.
pub fn unix_time() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}

/// Returns the microseconds since 1970 (UTC).
pub fn unix_micros() -> u64 {
    u64::try_from(unix_time().as_micros()).unwrap_or(u64::MAX)
}
