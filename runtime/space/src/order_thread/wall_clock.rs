//! The wall clock by which a member stamps commands and removes old ones.

use crate::clock;
use crate::links::Links;
use crate::shared::Shared;
use std::cell::Cell;
use std::time::Duration;
use synod_api::clock::unix_micros;
use synod_core::apply::MemberRole;
use synod_core::member::VotersClock;

/// How often the clocks of the other voters are looked up.
const COMPARE_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, Default)]
pub(crate) struct WallClock(Cell<Option<VotersClock>>);

impl WallClock {
    /// Microseconds since 1970.
    pub(crate) fn now(&self, shared: &Shared, links: &dyn Links) -> u64 {
        let now = clock::now();
        let recent = self.0.get().filter(|voters| voters.age(now) < COMPARE_INTERVAL);
        let voters = recent.unwrap_or_else(|| {
            let membership = shared.membership();
            let voters = membership.members().values().filter(|it| it.part == MemberRole::Voter);
            let others = voters.clone().filter_map(|voter| links.clock_of(&voter.peer)).collect();
            VotersClock::new(now, others, voters.count())
        });
        self.0.set(Some(voters));
        voters.correct(unix_micros(), now)
    }
}
