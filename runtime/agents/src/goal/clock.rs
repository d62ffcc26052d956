//! The time of the state machine for goals, which does not follow the wall clock.

use std::sync::LazyLock;
use std::time::Duration;
use synod_core::time::Time;
use tokio::time::Instant;

static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

pub(crate) fn now() -> Time {
    Time::ZERO + ORIGIN.elapsed()
}

pub(crate) fn instant_of(time: Time) -> Instant {
    *ORIGIN + Duration::from_micros(time.as_micros())
}
