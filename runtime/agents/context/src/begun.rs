//! When the start of an agent began. A new agent handles the events from then on, although it is claimed only after its
//! program has loaded.

use parking_lot::Mutex;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_api::RunRequest;
use synod_space::Space;

/// The beginning of a `run` or `deploy`, as a place in a log.
#[derive(Clone, Copy, Debug)]
pub struct Begun {
    /// The commands up to this index were committed earlier.
    pub after: u64,
    /// The moment, if later commands may have been committed earlier too, because this node had not applied them yet.
    pub at: Option<Instant>,
}

impl Begun {
    /// A start that began exactly after an index.
    pub fn after(index: u64) -> Self {
        Self { after: index, at: None }
    }

    /// A start that a request asks for now.
    pub fn of(space: &Space, run: &RunRequest) -> Self {
        let (now, elapsed) = (Instant::now(), Duration::from_millis(run.elapsed_ms.unwrap_or(0)));
        let at = now.checked_sub(elapsed).unwrap_or(now);
        let (opened_at, opened_index) = space.opened();
        let after = if at < opened_at { opened_index } else { space.feed().applied() };
        Self { after, at: Some(at) }
    }
}

/// Converts a moment to the time of the log, which is the leader's. All times are in microseconds.
///
/// The leader has stamped a command with `stamp` between `proposed` and `seen` after the moment. That limits how far its
/// clock can be from this node's, which showed `own` at the moment.
pub fn log_time(own: u64, stamp: u64, proposed: Duration, seen: Duration) -> u64 {
    let before = |elapsed: Duration| stamp.saturating_sub(elapsed.as_micros() as u64);
    own.max(before(seen)).min(before(proposed))
}

/// An agent that is being started or deployed on this node. Senders that wait for a reply wait for it while this exists.
#[derive(Debug)]
pub struct Expected {
    name: String,
    /// The id of its space, if that is known yet.
    space: Option<[u8; 32]>,
    /// It handles no event up to this index.
    after: u64,
}

/// The agents that this node expects.
#[derive(Debug, Default)]
pub struct ExpectedAgents(Mutex<Vec<Weak<Expected>>>);

impl ExpectedAgents {
    /// Has senders wait for an agent's handlers of the events after an index, until the result is dropped.
    pub fn add(&self, name: &str, space: Option<&Space>, after: u64) -> Arc<Expected> {
        let expected =
            Arc::new(Expected { name: name.to_owned(), space: space.map(Space::id), after });
        let mut all = self.0.lock();
        all.retain(|it| it.strong_count() > 0);
        all.push(Arc::downgrade(&expected));
        expected
    }

    /// Returns the name of each agent of a space, and the index after which it begins.
    pub fn of(&self, space: &Space) -> Vec<(String, u64)> {
        let all = self.0.lock();
        let live = all.iter().filter_map(Weak::upgrade);
        let here = live.filter(|it| it.space.is_none_or(|id| id == space.id()));
        here.map(|it| (it.name.clone(), it.after)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_clock_errs_by_no_more_than_a_commit_takes() {
        let (proposed, seen) = (Duration::from_micros(500), Duration::from_micros(520));
        // The moment was at 1,000 by the leader's clock, and the command was stamped 510 later.
        let converted = |own| log_time(own, 1510, proposed, seen);
        assert_eq!([converted(1000), converted(3), converted(90_000)], [1000, 990, 1010]);
    }
}
