//! The time of a space, from clocks of which one may be wrong.
//!
//! A time that is ahead does lasting harm: it stays in the log, and retention deletes by it. One that is behind only
//! delays. So clocks that agree win, and in doubt the earliest does that the log does not contradict. A node that hears
//! no other compares its wall clock with the time that has passed.

use crate::group::STATUS_LIFETIME;
use crate::time::Time;
use std::collections::BTreeMap;
use std::time::Duration;

/// How far clocks that agree may differ, in microseconds. Those of others are heard with a delay.
const TOLERANCE: u64 = 60_000_000;
/// How long a clock that no other confirms has to run without a jump before it is believed.
const SETTLING_TIME: Duration = Duration::from_secs(15 * 60);

/// What a wall clock showed at a moment, in microseconds since 1970.
#[derive(Clone, Copy, Debug)]
struct Reading(Time, u64);

impl Reading {
    fn at(self, now: Time) -> u64 {
        (Time(self.1) + now.since(self.0)).as_micros()
    }
}

fn agree(one: u64, other: u64) -> bool {
    one.abs_diff(other) <= TOLERANCE
}

/// Decides what time it is. `now` has to go on while the machine sleeps; `own` is this node's wall clock, and `log` the
/// time of the last command.
#[derive(Clone, Debug)]
pub struct Clock {
    /// This node's clock when it was last read, and when it was last believed.
    last: Reading,
    believed: Reading,
    /// When it last jumped.
    steady_since: Time,
    others: BTreeMap<u64, Reading>,
}

impl Clock {
    /// Creates the clock of a node that has just started.
    pub fn new(now: Time, own: u64) -> Self {
        let first = Reading(now, own);
        Self { last: first, believed: first, steady_since: now, others: BTreeMap::new() }
    }

    /// Notes what the clock of another voter shows.
    pub fn hear(&mut self, now: Time, member: u64, clock: u64) {
        self.others.retain(|_, heard| now.since(heard.0) < STATUS_LIFETIME);
        self.others.insert(member, Reading(now, clock));
    }

    /// Believes this node's clock although it has jumped, because a person says so.
    pub fn believe(&mut self, now: Time, own: u64) {
        self.believed = Reading(now, own);
    }

    /// The time for commands and tickets.
    pub fn time(&mut self, now: Time, own: u64, log: u64) -> u64 {
        self.decide(now, own, log).0
    }

    /// The time, if it is sure enough to delete what is older than `age`.
    pub fn sure_time(&mut self, now: Time, own: u64, log: u64, age: Duration) -> Option<u64> {
        let (time, is_confirmed) = self.decide(now, own, log);
        // What is from before the jump has at least the age that has passed since.
        let needed = age.saturating_sub(Duration::from_micros(TOLERANCE)).min(SETTLING_TIME);
        let is_steady = now.since(self.steady_since) >= needed;
        if is_confirmed { Some(time) } else { is_steady.then_some(time.min(own)) }
    }

    /// Returns the time, and whether several clocks show it.
    fn decide(&mut self, now: Time, own: u64, log: u64) -> (u64, bool) {
        if !agree(std::mem::replace(&mut self.last, Reading(now, own)).at(now), own) {
            self.steady_since = now;
        }
        let heard = self.others.values().filter(|heard| now.since(heard.0) < STATUS_LIFETIME);
        let others = heard.map(|heard| heard.at(now));
        let votes = |time: u64| others.clone().chain([own]).filter(|it| agree(*it, time)).count();
        let is_possible = |time: &u64| time.saturating_add(TOLERANCE) >= log;
        let expected = self.believed.at(now);
        let has_settled = now.since(self.steady_since) >= SETTLING_TIME;
        if agree(expected, own) || votes(own) > 1 || has_settled || !is_possible(&expected) {
            self.believed = self.last;
        }
        // Of equals this takes the last.
        let best = others.clone().chain([own]).max_by_key(|time| votes(*time)).unwrap_or(own);
        if votes(best) > 1 {
            return (best, true);
        }
        let earliest = others.chain([own, self.believed.at(now)]).filter(is_possible).min();
        (earliest.unwrap_or(own), false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000;
    const YEAR: u64 = 365 * 86_400 * SECOND;
    const RIGHT: u64 = 50 * YEAR;
    const MONTH: Duration = Duration::from_secs(30 * 86_400);

    fn started(own: u64, others: &[u64]) -> Clock {
        let mut clock = Clock::new(Time::ZERO, own);
        (1..).zip(others).for_each(|(member, other)| clock.hear(Time::ZERO, member, *other));
        clock
    }

    #[test]
    fn one_wrong_clock_among_several_changes_nothing() {
        for wrong in [0, RIGHT - YEAR, RIGHT + 2 * TOLERANCE, RIGHT + YEAR, u64::MAX] {
            for (count, place) in
                (2..=7).flat_map(|count| (0..count).map(move |place| (count, place)))
            {
                let mut all = vec![RIGHT; count];
                all[place] = wrong;
                let mut clock = started(all[0], &all[1..]);
                assert_eq!(clock.time(Time::ZERO, all[0], RIGHT - SECOND), RIGHT, "{all:?}");
                let sure = clock.sure_time(Time::ZERO, all[0], RIGHT - SECOND, MONTH);
                assert_eq!(sure, (count > 2).then_some(RIGHT), "{all:?}");
            }
        }
    }

    #[test]
    fn a_clock_alone_is_believed_after_a_jump_when_it_has_settled_or_a_person_says_so() {
        let (mut clock, ahead) = (started(RIGHT, &[]), RIGHT + YEAR);
        assert_eq!(clock.time(Time(5), ahead + 5, RIGHT), RIGHT + 5);
        assert_eq!(clock.time(Time(6), 0, RIGHT), RIGHT + 6);
        assert_eq!(clock.time(Time(7), ahead + 7, RIGHT), RIGHT + 7);
        let later = Time(7) + SETTLING_TIME;
        assert_eq!(clock.clone().time(later, ahead + later.0, RIGHT), ahead + later.0);
        clock.believe(Time(8), ahead + 8);
        assert_eq!(clock.time(Time(9), ahead + 9, RIGHT), ahead + 9);
    }

    #[test]
    fn a_clock_that_was_wrong_from_the_start_deletes_nothing_and_is_set_right_at_once() {
        for wrong in [0, RIGHT + YEAR] {
            let mut clock = started(wrong, &[]);
            assert_eq!(clock.sure_time(Time(1), wrong, RIGHT, MONTH), None);
            assert_eq!(clock.time(Time(2), RIGHT, RIGHT), RIGHT);
            let later = Time(2) + SETTLING_TIME;
            assert_eq!(
                clock.sure_time(later, RIGHT + later.0, RIGHT, MONTH),
                Some(RIGHT + later.0)
            );
        }
    }
}
