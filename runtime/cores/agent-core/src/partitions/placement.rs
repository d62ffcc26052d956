//! Which partitions a node takes. Nobody assigns them: only a node itself knows that it has the program, the events and the
//! room. It takes its share of the free ones, and those of nodes that have at least two more than itself.

use crate::filter::Filter;
use crate::tenure::Program;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use synod_core::apply::{Partitioning, State};
use synod_core::kb::Position;
use synod_core::time::Time;

/// How long a free partition is left to the node whose turn it is.
const TURN_TIME: Duration = Duration::from_secs(2);
/// How long a node that lacks events of a free partition leaves it to the others.
const GAP_DELAY: Duration = Duration::from_secs(10);
/// The partitions that a node starts at a time. Meanwhile others show up, and take theirs.
const MAX_STARTING: usize = 4;

/// A partition, or the main engine, in the state of its space.
#[derive(Clone, Debug)]
pub struct Seat {
    /// The node that holds it.
    pub holder: Option<String>,
    /// Its epoch.
    pub epoch: u64,
    /// The first position that it has not handled.
    pub cursor: Position,
}

/// What a space says of all partitions of an agent.
#[derive(Clone, Debug, Default)]
pub struct Seats {
    /// The main engine, and then the partitions.
    pub all: Vec<Seat>,
    pub(super) partitioning: Partitioning,
    pub(super) filter: Filter,
    program: [u8; 32],
    is_shared: bool,
}

impl Seats {
    /// Reads them on a node. One that `is_alone` takes no other for a member, such as those of an imported space.
    pub fn of(state: &State, agent: &str, node: &str, is_alone: bool) -> Self {
        let Some(whole) = state.agents().get(agent) else { return Self::default() };
        let members = state.membership().members();
        let counts =
            |it: &String| it == node || !is_alone && members.values().any(|of| of.node == *it);
        let all = state.parts_of(agent).map(|it| Seat {
            holder: it.holder.clone().filter(counts),
            epoch: it.epoch,
            cursor: it.cursor,
        });
        let (partitioning, is_shared) =
            (whole.partitioning.clone(), !is_alone && members.len() > 1);
        let filter = Filter::of_claim(agent, &whole.declared);
        Self { all: all.collect(), partitioning, filter, program: whole.program, is_shared }
    }

    /// Returns the partitions with their numbers.
    pub fn partitions(&self) -> impl Iterator<Item = (u32, &Seat)> {
        (0..).zip(&self.all).skip(1)
    }

    /// Whether a node may start partitions. `begun` is as for [`Placement::wanted`].
    fn are_open(&self, node: &str, begun: u64) -> bool {
        self.epoch_on(node, 0).map_or(self.partitioning.is_open, |epoch| epoch == begun)
    }

    /// Returns the number of partitions without a holder that a node may start.
    pub fn vacant(&self, node: &str, begun: u64) -> usize {
        let is_open = self.are_open(node, begun);
        self.partitions().filter(|(_, seat)| is_open && seat.holder.is_none()).count()
    }

    /// Returns the epoch in which a node holds a partition, if it does.
    pub fn epoch_on(&self, node: &str, partition: u32) -> Option<u64> {
        let seat = self.all.get(partition as usize)?;
        (seat.holder.as_deref() == Some(node)).then_some(seat.epoch)
    }

    /// Whether a program is the agent's, in all of its files.
    pub fn are_for(&self, program: &Program) -> bool {
        self.program == program.hash && program.has_layout(&self.partitioning.layout)
    }
}

/// One node's decisions about one agent.
#[derive(Debug, Default)]
pub struct Placement {
    /// Since when it has known a partition to be free after an epoch.
    free_since: BTreeMap<(u32, u64), Time>,
    /// The last claim of another node, and when it was seen. While others take partitions, none is taken with a gap.
    last_claim: (u64, Time),
}

impl Placement {
    /// Returns the partitions that a node with the agent's program is to start. `here` has those that it has started, and
    /// `begun` the last epoch in which its main engine has got to the log: `on(start)` and old letters come before events.
    pub fn wanted(
        &mut self,
        now: Time,
        seats: &Seats,
        (node, here, begun): (&str, &BTreeSet<u32>, u64),
        has_changes_from: impl Fn(u64) -> bool,
    ) -> Vec<u32> {
        let known = std::mem::take(&mut self.free_since);
        if !seats.are_open(node, begun) {
            return Vec::new();
        }
        let has_events =
            |n: &u32| !seats.is_shared || has_changes_from(seats.all[*n as usize].cursor.index);
        let mut held = BTreeMap::from([(node, Vec::new())]);
        let mut free = Vec::new();
        for (n, seat) in seats.partitions() {
            match seat.holder.as_deref() {
                _ if here.contains(&n) => held.entry(node).or_default().push(n),
                // What this node held before it was started again stays its own.
                Some(holder) if holder != node || has_events(&n) => {
                    held.entry(holder).or_default().push(n)
                }
                _ => free.push((n, seat.epoch)),
            }
        }
        let of_others =
            seats.all.iter().filter(|it| it.holder.as_ref().is_some_and(|it| it != node));
        if let Some(epoch) = of_others.map(|it| it.epoch).max().filter(|it| *it > self.last_claim.0)
        {
            self.last_claim = (epoch, now);
        }
        // All holders come to the same turns. A node that holds nothing is known only to itself.
        for (n, epoch) in free {
            let since = known.get(&(n, epoch)).copied().unwrap_or(now);
            self.free_since.insert((n, epoch), since);
            let is_overdue = match has_events(&n) {
                true => now >= since + TURN_TIME,
                false => now >= since.max(self.last_claim.1) + GAP_DELAY,
            };
            let takers = held.iter_mut().filter(|(it, _)| match **it == node {
                true => is_overdue || has_events(&n),
                false => !is_overdue,
            });
            takers.min_by_key(|(_, all)| all.len()).into_iter().for_each(|(_, all)| all.push(n));
        }
        let mut own = held.remove(node).unwrap_or_default();
        loop {
            let richer = held.iter().filter(|(_, all)| all.len() > own.len() + 1);
            let offered = richer.flat_map(|(of, all)| all.iter().map(|n| (*of, all.len(), *n)));
            let offered =
                offered.filter(|(of, _, n)| seats.epoch_on(of, *n).is_some() && has_events(n));
            let Some((of, _, n)) =
                offered.min_by_key(|(_, load, n)| (Reverse(*load), taste(node, *n)))
            else {
                break;
            };
            held.entry(of).or_default().retain(|it| *it != n);
            own.push(n);
        }
        let starting = here.iter().filter(|n| seats.epoch_on(node, **n).is_none()).count();
        own.retain(|n| !here.contains(n));
        own.sort_by_cached_key(|n| (seats.all[*n as usize].holder.is_some(), taste(node, *n)));
        own.truncate(MAX_STARTING.saturating_sub(starting));
        own
    }
}

/// Keeps nodes that come at the same time from reaching for the same partitions.
fn taste(node: &str, partition: u32) -> [u8; 32] {
    blake3::Hasher::new().update(node.as_bytes()).update(&partition.to_le_bytes()).finalize().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_lacks_events_takes_only_what_nobody_wants() {
        let seat = |holder: Option<&str>| Seat {
            holder: holder.map(str::to_owned),
            epoch: 1,
            cursor: Position::default(),
        };
        let all = [Some("a"), Some("a"), Some("a"), Some("a"), None].map(seat).into();
        let mut seats = Seats { all, is_shared: true, ..Seats::default() };
        seats.partitioning.is_open = true;
        let (mut placement, here) = (Placement::default(), BTreeSet::new());
        let mut wanted = |seats: &Seats, ms| {
            placement.wanted(Time::from_millis(ms), seats, ("b", &here, 0), |_| false)
        };
        assert!(wanted(&seats, 0).is_empty());
        seats.all[3].epoch = 2;
        assert!(wanted(&seats, 11_000).is_empty());
        assert_eq!(wanted(&seats, 21_000), [4]);
    }
}
