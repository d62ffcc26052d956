//! Time as an argument: the core reads no clock.

use std::fmt;
use std::ops::Add;
use std::time::Duration;

/// From this time for a commit on, it pays to avoid waiting for one.
pub const SLOW_COMMIT: Duration = Duration::from_millis(5);

/// A point in time, in microseconds since an origin that the caller has chosen. Points with different origins must not
/// be compared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Time(pub u64);

impl Time {
    /// The origin.
    pub const ZERO: Self = Self(0);

    /// The point this many microseconds after the origin.
    pub const fn from_micros(micros: u64) -> Self {
        Self(micros)
    }

    /// The point this many milliseconds after the origin.
    pub const fn from_millis(millis: u64) -> Self {
        Self(millis.saturating_mul(1_000))
    }

    /// Microseconds since the origin.
    pub const fn as_micros(self) -> u64 {
        self.0
    }

    /// The time elapsed since `earlier`; zero if that is later.
    pub const fn since(self, earlier: Self) -> Duration {
        Duration::from_micros(self.0.saturating_sub(earlier.0))
    }

    /// The next point that is a multiple of `step` after the origin; `None` if `step` is zero.
    pub fn next_multiple(self, step: Duration) -> Option<Self> {
        let step = u64::try_from(step.as_micros()).unwrap_or(u64::MAX);
        let steps = self.0.checked_div(step)?.saturating_add(1);
        Some(Self(steps.saturating_mul(step)))
    }
}

impl Add<Duration> for Time {
    type Output = Self;

    /// Saturates at the largest value.
    fn add(self, duration: Duration) -> Self {
        let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        Self(self.0.saturating_add(micros))
    }
}

/// Seconds, with as many decimals as necessary.
impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", Duration::from_micros(self.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_steps_are_counted_from_the_origin() {
        let step = Duration::from_millis(100);
        let next = |millis| Time::from_millis(millis).next_multiple(step);
        assert_eq!(next(0), Some(Time::from_millis(100)));
        assert_eq!(next(99), Some(Time::from_millis(100)));
        assert_eq!(next(100), Some(Time::from_millis(200)));
        assert_eq!(Time(u64::MAX).next_multiple(step), Some(Time(u64::MAX)));
        assert_eq!(Time::ZERO.next_multiple(Duration::ZERO), None);
    }

    #[test]
    fn time_goes_forward_and_stops_at_its_end() {
        let start = Time::from_millis(3);
        assert_eq!(start + Duration::from_micros(5), Time(3_005));
        assert_eq!(start + Duration::MAX, Time(u64::MAX));
        assert_eq!((start + Duration::from_secs(2)).since(start), Duration::from_secs(2));
        assert_eq!(start.since(start + Duration::from_secs(2)), Duration::ZERO);
    }
}
