//! The wall clock of a member. The time of a log never goes back, so a leader whose clock is ahead would leave its time
//! on all later commands. A clock that is behind does no lasting harm.

use crate::time::Time;
use std::time::Duration;

/// How far a clock may be ahead of the others, in microseconds. Their times are heard with a delay.
const MAX_AHEAD: u64 = 60_000_000;

/// The latest time that a majority of the voters does not contradict, as of a moment.
#[derive(Clone, Copy, Debug, Default)]
pub struct VotersClock {
    at: Time,
    wall: Option<u64>,
}

impl VotersClock {
    /// `others` are the known clocks of the other voters at the moment `at`, in microseconds since 1970. `voters` counts
    /// all of them.
    pub fn new(at: Time, mut others: Vec<u64>, voters: usize) -> Self {
        others.sort_unstable();
        Self { at, wall: others.get(voters / 2).copied() }
    }

    /// The time since the clocks were compared.
    pub fn age(&self, now: Time) -> Duration {
        now.since(self.at)
    }

    /// Returns `own`, unless the clocks of a majority of the voters are far behind it: then the latest of those.
    pub fn correct(&self, own: u64, now: Time) -> u64 {
        let theirs = self.wall.map(|wall| (Time(wall) + self.age(now)).as_micros());
        theirs.filter(|theirs| own.saturating_sub(*theirs) > MAX_AHEAD).unwrap_or(own)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000;

    fn corrected(own: u64, others: &[u64], voters: usize) -> u64 {
        let others = others.iter().map(|seconds| seconds * SECOND).collect();
        VotersClock::new(Time::ZERO, others, voters).correct(own * SECOND, Time::ZERO) / SECOND
    }

    #[test]
    fn only_a_majority_corrects_a_clock_and_only_one_that_is_far_ahead() {
        assert_eq!(corrected(9000, &[1001, 1000], 3), 1001);
        assert_eq!(corrected(9000, &[1002, 9000, 0, 1000], 5), 1002);
        assert_eq!(corrected(1060, &[1000, 1000], 3), 1060);
        assert_eq!(corrected(1000, &[9000, 9000], 3), 1000);
        assert_eq!(corrected(1000, &[0, 1000], 3), 1000, "one voter has no battery");
        assert_eq!(corrected(1000, &[0], 3), 1000, "and the other is away");
        assert_eq!(corrected(1000, &[0], 2), 1000);
        assert_eq!(corrected(1000, &[], 1), 1000);
    }

    #[test]
    fn the_time_of_the_majority_goes_on() {
        let clock = VotersClock::new(Time(5), vec![100, 100], 3);
        assert_eq!(clock.correct(u64::MAX, Time(12)), 107);
    }
}
