//! Which parts of a test affect each other, so that `explore/2` can skip the orders of those that do not.
//!
//! An *actor* is a sequence of inputs, or something that is pending at the beginning, with all that follows from it. Actors count
//! as independent until one has written what another has read. Then they form a *group*, and the search begins again.

use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};

/// The actor that the conditions are. It takes no steps, so it represents no group that has another member.
pub(super) const CONDITIONS: usize = usize::MAX;

/// What a step can read or write.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Thing {
    /// A key of facts, as transactions have them.
    Facts(u64),
    /// The encoded key of a schedule, a timer, an activity or `once_outside/2`.
    Named(Vec<u8>),
    Agenda,
    Clock,
    Effects,
    Ids,
}

#[derive(Debug, Default)]
pub(super) struct Uses {
    pub(super) reads: BTreeSet<Thing>,
    pub(super) writes: BTreeSet<Thing>,
}

impl Uses {
    pub(super) fn change(&mut self, thing: Thing) {
        self.reads.insert(thing.clone());
        self.writes.insert(thing);
    }
}

#[derive(Debug, Default)]
pub(super) struct Actors {
    /// Leads to the lowest actor of a group.
    joined: BTreeMap<usize, usize>,
    /// The readers and the writers.
    users: BTreeMap<Thing, [BTreeSet<usize>; 2]>,
    authors: BTreeMap<Bytes, usize>,
    /// Whether groups have been joined since this was last reset.
    pub(super) has_joined: bool,
}

impl Actors {
    pub(super) fn group(&self, actor: usize) -> usize {
        std::iter::successors(Some(actor), |it| self.joined.get(it).copied())
            .last()
            .unwrap_or(actor)
    }

    pub(super) fn join(&mut self, one: usize, other: usize) {
        let (one, other) = (self.group(one), self.group(other));
        if one != other {
            self.joined.insert(one.max(other), one.min(other));
            self.has_joined |= one.max(other) != CONDITIONS;
        }
    }

    pub(super) fn note(&mut self, actor: usize, Uses { reads, writes }: Uses) {
        for (side, things) in [reads, writes].into_iter().enumerate() {
            for thing in things {
                let users = self.users.entry(thing).or_default();
                if users[side].insert(actor) && !users[1 - side].is_empty() {
                    users[1 - side].clone().into_iter().for_each(|other| self.join(actor, other));
                }
            }
        }
    }

    /// Nothing tells equal facts apart, so their authors have to be one group.
    pub(super) fn note_author(&mut self, actor: usize, fact: Bytes) {
        let first = *self.authors.entry(fact).or_insert(actor);
        self.join(first, actor);
    }

    pub(super) fn group_of_fact(&self, fact: &Bytes) -> Option<usize> {
        self.authors.get(fact).map(|it| self.group(*it))
    }
}

/// Returns up to `most` orders of facts in which those of each group keep theirs, and whether these are all.
pub(super) fn interleavings(facts: &[(usize, Bytes)], most: usize) -> (Vec<Vec<Bytes>>, bool) {
    let mut groups: Vec<usize> = facts.iter().map(|it| it.0).collect();
    let ordered = |groups: &[usize]| {
        let mut left: BTreeMap<usize, Vec<&Bytes>> = BTreeMap::new();
        facts.iter().rev().for_each(|(group, fact)| left.entry(*group).or_default().push(fact));
        groups.iter().filter_map(|it| left.get_mut(it)?.pop().cloned()).collect()
    };
    // From the last order in the alphabet, which is least like the one in which the search adds them.
    groups.sort_unstable_by(|a, b| b.cmp(a));
    let mut all = Vec::new();
    while all.len() < most {
        all.push(ordered(&groups));
        let Some(n) = groups.windows(2).rposition(|it| it[0] > it[1]) else { return (all, true) };
        let lower = groups.iter().rposition(|it| *it < groups[n]).unwrap_or(n);
        groups.swap(n, lower);
        groups[n + 1..].reverse();
    }
    (all, false)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn uses(reads: &[u64], writes: &[u64]) -> Uses {
        let things = |keys: &[u64]| keys.iter().copied().map(Thing::Facts).collect();
        Uses { reads: things(reads), writes: things(writes) }
    }

    #[test]
    fn only_a_read_of_what_another_writes_joins_actors() {
        let mut actors = Actors::default();
        actors.note(1, uses(&[7, 1], &[8, 1]));
        actors.note(2, uses(&[7, 2], &[8, 2]));
        actors.note(CONDITIONS, uses(&[1], &[]));
        assert_eq!((actors.group(2), actors.has_joined), (2, false));
        actors.note(CONDITIONS, uses(&[2], &[]));
        assert_eq!((actors.group(2), actors.has_joined), (1, true));
    }

    #[test]
    fn the_facts_of_a_group_keep_their_order() {
        let facts = [(1, "a"), (1, "b"), (2, "x")].map(|(group, it)| (group, Bytes::from(it)));
        let (all, is_whole) = interleavings(&facts, 3);
        let all: Vec<_> = all.iter().map(|it| String::from_utf8(it.concat()).unwrap()).collect();
        assert_eq!((all.join(" ").as_str(), is_whole), ("xab axb abx", true));
        assert!(!interleavings(&facts, 2).1);
    }
}
