//! What a leader knows about the other members.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use synod_core::order::Progress;

/// What a leader knows about another member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemberProgress {
    /// The number of log entries that it lacks.
    pub lag: u64,
    /// Whether it has sent a message during the last election timeout.
    pub active: bool,
    /// How long ago its last message arrived.
    pub silent: Duration,
    /// For how long it has answered, and has stored none of the entries that it lacks.
    pub stalled: Duration,
}

/// The progress of all members, by Raft id.
#[derive(Debug, Default)]
pub(super) struct Tracker(BTreeMap<u64, Tracked>);

#[derive(Debug)]
struct Tracked {
    progress: MemberProgress,
    matched: u64,
    stalled_since: Option<Instant>,
}

impl Tracker {
    /// Stores what a leader whose log ends at `last` knows. `progress` is empty on other members.
    pub(super) fn update(
        &mut self,
        now: Instant,
        progress: &[Progress],
        last: u64,
        silent: impl Fn(u64) -> Duration,
    ) {
        let track = |&Progress { id, matched, active }: &Progress| {
            let lag = last.saturating_sub(matched);
            let unmoved = self.0.get(&id).filter(|before| before.matched == matched);
            let since = unmoved.and_then(|before| before.stalled_since).unwrap_or(now);
            let stalled_since = (lag > 0 && active).then_some(since);
            let stalled = stalled_since.map_or(Duration::ZERO, |since| now - since);
            let progress = MemberProgress { lag, active, silent: silent(id), stalled };
            (id, Tracked { progress, matched, stalled_since })
        };
        self.0 = progress.iter().map(track).collect();
    }

    pub(super) fn members(&self) -> BTreeMap<u64, MemberProgress> {
        self.0.iter().map(|(id, tracked)| (*id, tracked.progress)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_stalled_while_it_answers_and_stores_nothing_that_it_lacks() {
        let (mut tracker, start) = (Tracker::default(), Instant::now());
        let mut stalled = |second, matched, last, active| {
            let now = start + Duration::from_secs(second);
            tracker.update(now, &[Progress { id: 2, matched, active }], last, |_| Duration::ZERO);
            tracker.members()[&2].stalled.as_secs()
        };
        assert_eq!(stalled(0, 5, 5, true), 0);
        assert_eq!(stalled(60, 5, 6, true), 0, "the time without writes does not count");
        assert_eq!(stalled(70, 5, 9, true), 10);
        assert_eq!(stalled(71, 6, 9, true), 0);
        assert_eq!(stalled(80, 6, 9, false), 0);
        assert_eq!(stalled(90, 6, 9, true), 0, "nor does the time that it was away");
        assert_eq!(stalled(93, 6, 9, true), 3);
    }
}
