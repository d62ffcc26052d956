//! The clock of a space.

use std::sync::OnceLock;
use std::time::Instant;
use synod_core::time::Time;

/// The time of the state machines: microseconds since the process opened its first space. All spaces share it, so that
/// their ticks coincide.
pub(super) fn now() -> Time {
    static ORIGIN: OnceLock<Instant> = OnceLock::new();
    let elapsed = ORIGIN.get_or_init(Instant::now).elapsed();
    Time::from_micros(u64::try_from(elapsed.as_micros()).unwrap_or(u64::MAX))
}
