//! The time that an engine spends on finding the places of failures. Each search runs a handler or a goal again,
//! slowly, and a program that fails on every event would never get on. So there is a budget, which a search uses up and
//! time refills. The caller asks for the time that is left before a search, and reports afterwards what it has taken.

use super::Reply;
use crate::frame::Place;
use std::time::{Duration, Instant};
use synod_term::Term;

/// How long failed handlers or goals may be run again in a row. The node bears ten seconds of silence.
const BURST: Duration = Duration::from_secs(8);
/// What each such run of a handler counts for at least, and how many times as long it takes to earn that again.
pub(super) const MIN_COST: Duration = Duration::from_secs(1);
const REST: u32 = 20;

/// What the engine knows of its searches for places.
#[derive(Debug, Default)]
pub(super) struct Locating {
    /// Whether the node wants the places of failures.
    is_wanted: bool,
    /// When all time that was spent on them is earned again.
    rested_at: Option<Instant>,
    /// Where the last handler of a test has failed.
    tested: Option<Place>,
}

impl Locating {
    pub(super) fn set_wanted(&mut self, is_wanted: bool) {
        self.is_wanted = is_wanted;
    }

    pub(super) fn is_wanted(&self) -> bool {
        self.is_wanted
    }

    /// Returns the time that a search may take. `None` if too little is left.
    pub(super) fn time_left(&self, now: Instant) -> Option<Duration> {
        let left = BURST.saturating_sub((self.rested_from(now) - now) / REST);
        (left >= MIN_COST).then_some(left)
    }

    /// Whether so many handlers have failed lately that the next one gets no search.
    pub(super) fn is_exhausted(&self) -> bool {
        self.is_wanted && self.time_left(Instant::now()).is_none()
    }

    pub(super) fn spend(&mut self, began: Instant, taken: Duration) {
        self.rested_at = Some(self.rested_from(began) + taken * REST);
    }

    fn rested_from(&self, now: Instant) -> Instant {
        self.rested_at.unwrap_or(now).max(now)
    }

    pub(super) fn keep_tested(&mut self, place: Option<Place>) {
        self.tested = place;
    }

    /// Replies that place as `at(Text)`, if it was found.
    pub(super) fn tested_place(&mut self) -> Reply {
        let at = |place: Place| Term::structure("at", [Term::string(place.to_string())]);
        Reply::Term(self.tested.take().map_or(Term::EMPTY, at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_searches_use_the_budget_up_and_time_refills_it() {
        let (mut locating, now) = (Locating::default(), Instant::now());
        for _ in 0..BURST.as_secs() / MIN_COST.as_secs() {
            assert!(locating.time_left(now).is_some());
            locating.spend(now, MIN_COST);
        }
        assert_eq!(locating.time_left(now), None);
        assert_eq!(locating.time_left(now + MIN_COST * REST), Some(MIN_COST));
        assert_eq!(locating.time_left(now + BURST * REST * 2), Some(BURST));
    }
}
