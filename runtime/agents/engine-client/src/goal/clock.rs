//! The time of the state machine for goals, which does not follow the wall clock.

use std::sync::LazyLock;
use std::time::Duration;
use synod_core::time::Time;
use tokio::time::Instant;

static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Returns the present time.
pub fn now() -> Time {
    Time::ZERO + ORIGIN.elapsed()
}

/// Converts a time of the state machine for a timer.
pub fn instant_of(time: Time) -> Instant {
    *ORIGIN + Duration::from_micros(time.as_micros())
}
