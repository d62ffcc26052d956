//! Which voter publishes heads for a space's observers, and when.
//!
//! One voter publishes after each batch: the one with the lowest id among the connected voters that do not lead. The
//! other followers publish once a second, in case that one has failed. The leader publishes only if no other voter is
//! connected. Without observers nobody publishes.

use super::head::Place;
use crate::time::Time;
use std::time::Duration;

/// The shortest time between two heads of one voter. What is applied meanwhile is published together.
const MIN_INTERVAL: Duration = Duration::from_millis(10);
/// The longest time between two heads of one voter.
pub const IDLE: Duration = Duration::from_secs(1);

/// A voter's part in publishing heads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Duty {
    /// It publishes nothing.
    None,
    /// It publishes once a second.
    StandsBy,
    /// It publishes after each batch.
    Publishes,
}

/// Returns the part of `me`. Each voter comes with whether it is connected to this node.
pub fn duty(me: u64, leader: Option<u64>, voters: impl IntoIterator<Item = (u64, bool)>) -> Duty {
    let (mut is_voter, mut first, mut others) = (false, None, false);
    for (id, is_connected) in voters {
        is_voter |= id == me;
        if !(is_connected || id == me) || leader == Some(id) {
            continue;
        }
        others |= id != me;
        first = Some(first.map_or(id, |first: u64| first.min(id)));
    }
    match (is_voter, leader == Some(me)) {
        (false, _) => Duty::None,
        (true, true) if others => Duty::None,
        (true, true) => Duty::Publishes,
        (true, false) if first == Some(me) => Duty::Publishes,
        (true, false) => Duty::StandsBy,
    }
}

/// When a voter publishes its next head.
#[derive(Clone, Debug, Default)]
pub struct HeadSchedule {
    /// The time and the position of the last head.
    last: Option<(Time, Place)>,
}

impl HeadSchedule {
    /// Returns the time at which the next head is due, if any. `index` is that of the last applied command.
    pub fn due(&self, duty: Duty, index: u64) -> Option<Time> {
        let Some((when, place)) = &self.last else {
            return (duty != Duty::None).then_some(Time::ZERO);
        };
        match duty {
            Duty::None => None,
            Duty::Publishes if index > place.chain.index => Some(*when + MIN_INTERVAL),
            Duty::Publishes | Duty::StandsBy => Some(*when + IDLE),
        }
    }

    /// The position of the last head. Observers that follow need the entries after it.
    pub fn last(&self) -> Option<&Place> {
        self.last.as_ref().map(|(_, place)| place)
    }

    /// Records that a head was published.
    pub fn published(&mut self, now: Time, place: Place) {
        self.last = Some((now, place));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::apply::Chain;
    use crate::log::Position;

    fn place(index: u64) -> Place {
        let chain = Chain { index, time: 0, hash: [0; 32] };
        Place { at: Position { term: 1, index }, chain }
    }

    #[test]
    fn one_voter_publishes_each_batch_and_not_the_leader_if_another_is_connected() {
        let of = |me, leader, connected: &[u64]| {
            let voters = [1, 2, 3].map(|id| (id, connected.contains(&id)));
            duty(me, leader, voters)
        };
        let all = [1, 2, 3];
        assert_eq!(of(1, Some(1), &all), Duty::None);
        assert_eq!(of(2, Some(1), &all), Duty::Publishes);
        assert_eq!(of(3, Some(1), &all), Duty::StandsBy);
        assert_eq!(of(3, Some(1), &[1]), Duty::Publishes, "the second is not connected");
        assert_eq!(of(1, Some(1), &[]), Duty::Publishes, "no other is connected");
        assert_eq!(of(2, None, &[1, 3]), Duty::StandsBy, "without a leader the first publishes");
        assert_eq!(of(4, Some(1), &all), Duty::None, "it is no voter");
        assert_eq!(duty(1, Some(1), [(1, true)]), Duty::Publishes);
    }

    #[test]
    fn batches_are_published_together_and_a_head_comes_every_second() {
        let mut schedule = HeadSchedule::default();
        assert_eq!(schedule.due(Duty::None, 5), None);
        assert_eq!(schedule.due(Duty::Publishes, 5), Some(Time::ZERO));
        let now = Time::from_millis(100);
        schedule.published(now, place(5));
        assert_eq!(schedule.last(), Some(&place(5)));
        assert_eq!(schedule.due(Duty::Publishes, 6), Some(now + MIN_INTERVAL));
        assert_eq!(schedule.due(Duty::Publishes, 5), Some(now + IDLE));
        assert_eq!(schedule.due(Duty::StandsBy, 6), Some(now + IDLE));
        assert_eq!(schedule.due(Duty::None, 6), None);
    }
}
