//! An agent's timers. They belong to the node, so they survive the engine.
//!
//! A timer stays behind the events that were committed before it was due. This node may not have heard of them yet, so
//! the leader is asked where the log ends. Until the agent is there the timer stays armed, and their handlers can cancel it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use synod_core::time::Time;
use synod_term::spelling::normal;

/// Timers of one agent, at most.
pub(crate) const MAX_TIMERS: usize = 65_536;
/// The shortest period of a timer that repeats.
const MIN_PERIOD: Duration = Duration::from_millis(1);

/// Timers by the time at which they are due.
#[derive(Debug, Default)]
pub(crate) struct Timers {
    by_time: BTreeMap<(Time, u64), Timer>,
    /// When they are due, by their term, whether they repeat, and their id.
    by_term: BTreeMap<(Arc<[u8]>, bool, u64), Time>,
    next_id: u64,
    /// A time at which some were due, and where the log ended then, once that is known.
    waiting: Option<(Time, Option<u64>)>,
}

#[derive(Debug)]
struct Timer {
    /// The normal form of `spelled`.
    term: Arc<[u8]>,
    spelled: Vec<u8>,
    every: Option<Duration>,
}

impl Timers {
    /// Starts a timer. A repeating one replaces another with the same term. Returns false if there are too many.
    pub(crate) fn arm(&mut self, now: Time, after: Duration, every: bool, term: Vec<u8>) -> bool {
        let (term, spelled) = (Arc::from(&*normal(&term)), term);
        if every {
            self.remove(&term, true);
        }
        if self.by_time.len() >= MAX_TIMERS {
            return false;
        }
        let every = every.then_some(after.max(MIN_PERIOD));
        self.insert(now + every.unwrap_or(after), Timer { term, spelled, every });
        true
    }

    /// Cancels all timers with this term.
    pub(crate) fn cancel(&mut self, term: &[u8]) {
        let term = Arc::from(&*normal(term));
        self.remove(&term, false);
        self.remove(&term, true);
    }

    /// Returns when the next timer is due, unless some wait for the log.
    pub(crate) fn next(&self) -> Option<Time> {
        self.by_time.keys().next().map(|(at, _)| *at).filter(|_| self.waiting.is_none())
    }

    /// Returns whether timers have become due, and wait for [`Timers::set_log_end`].
    pub(crate) fn expire(&mut self, now: Time) -> bool {
        let is_due = self.next().is_some_and(|at| at <= now);
        self.waiting = if is_due { Some((now, None)) } else { self.waiting };
        is_due
    }

    /// Whether some are due, and wait for the log.
    pub(crate) fn are_waiting(&self) -> bool {
        self.waiting.is_some()
    }

    pub(crate) fn set_log_end(&mut self, at: Time, index: u64) {
        if self.waiting == Some((at, None)) {
            self.waiting = Some((at, Some(index)));
        }
    }

    /// Returns the terms of the timers that are due for an agent that has handled all up to an index.
    pub(crate) fn take(&mut self, handled: u64, now: Time) -> Vec<Vec<u8>> {
        let reached = self.waiting.take_if(|(_, end)| end.is_some_and(|end| end <= handled));
        reached.map_or_else(Vec::new, |(until, _)| self.due(until, now))
    }

    /// Returns the terms of the timers that were due by `until`, and schedules repeating ones again.
    fn due(&mut self, until: Time, now: Time) -> Vec<Vec<u8>> {
        let mut due = Vec::new();
        while let Some(entry) = self.by_time.first_entry() {
            let (at, id) = *entry.key();
            if at > until {
                break;
            }
            let timer = entry.remove();
            self.by_term.remove(&(Arc::clone(&timer.term), timer.every.is_some(), id));
            due.push(timer.spelled.clone());
            if let Some(period) = timer.every {
                // Periods that were missed are skipped, and the later ones stay in step with the first.
                let missed = now.since(at).as_nanos() / period.as_nanos();
                let missed = u32::try_from(missed).unwrap_or(u32::MAX).saturating_add(1);
                self.insert(at + period.saturating_mul(missed), timer);
            }
        }
        due
    }

    fn insert(&mut self, at: Time, timer: Timer) {
        self.next_id += 1;
        self.by_term.insert((Arc::clone(&timer.term), timer.every.is_some(), self.next_id), at);
        self.by_time.insert((at, self.next_id), timer);
    }

    /// Removes the timers of a term that repeat, or those that do not.
    fn remove(&mut self, term: &Arc<[u8]>, repeats: bool) {
        let key = |id| (Arc::clone(term), repeats, id);
        while let Some((&(_, _, id), &at)) = self.by_term.range(key(0)..=key(u64::MAX)).next() {
            self.by_term.remove(&key(id));
            self.by_time.remove(&(at, id));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn due(timers: &mut Timers, now: Time) -> Vec<Vec<u8>> {
        timers.due(now, now)
    }

    #[test]
    fn a_timer_is_due_once_and_a_repeating_one_stays_in_step() {
        let (mut timers, start) = (Timers::default(), Time::ZERO);
        timers.arm(start, SECOND, false, b"once".to_vec());
        timers.arm(start, SECOND, true, b"tick".to_vec());
        assert!(due(&mut timers, start).is_empty());
        assert_eq!(due(&mut timers, start + SECOND).len(), 2);
        assert_eq!(timers.next(), Some(start + 2 * SECOND));
        // Three periods late: one tick, and the next in step.
        assert_eq!(due(&mut timers, start + SECOND * 9 / 2), [b"tick".to_vec()]);
        assert_eq!(timers.next(), Some(start + 5 * SECOND));
    }

    #[test]
    fn a_repeating_timer_takes_the_place_of_its_like() {
        let (mut timers, start) = (Timers::default(), Time::ZERO);
        timers.arm(start, SECOND, true, b"tick".to_vec());
        timers.arm(start, 3 * SECOND, true, b"tick".to_vec());
        assert!(due(&mut timers, start + 2 * SECOND).is_empty());
        assert_eq!(due(&mut timers, start + 3 * SECOND).len(), 1);
    }

    #[test]
    fn as_many_as_there_may_be_are_replaced_and_cancelled_and_leave_nothing() {
        let (mut timers, start) = (Timers::default(), Time::ZERO);
        let term = |n: usize| n.to_be_bytes().to_vec();
        assert!((0..MAX_TIMERS).all(|n| timers.arm(start, SECOND, n > 0, term(n))));
        assert!(!timers.arm(start, SECOND, true, term(0)), "it replaces none that is due once");
        assert!(timers.arm(start, 2 * SECOND, true, term(1)));
        assert_eq!(due(&mut timers, start + SECOND).len(), MAX_TIMERS - 1);
        (1..MAX_TIMERS).for_each(|n| timers.cancel(&term(n)));
        assert!(timers.next().is_none() && timers.by_term.is_empty());
    }

    #[test]
    fn cancelling_ends_all_of_a_term() {
        let (mut timers, start) = (Timers::default(), Time::ZERO);
        timers.arm(start, SECOND, true, b"a".to_vec());
        timers.arm(start, SECOND, false, b"a".to_vec());
        timers.arm(start, SECOND, false, b"b".to_vec());
        timers.cancel(b"a");
        assert_eq!(due(&mut timers, start + SECOND), [b"b".to_vec()]);
    }
}
