//! Finds entries by their keys and by their times. It follows from the stored entries, and is not stored itself.

use super::notes::{Ended, Head};
use super::workflows::workflow_in;
use super::{SCHEDULES, is_held};
use crate::kb::{Indicator, Position};
use std::collections::{BTreeMap, BTreeSet};
use synod_term::{shape, spelling};

/// When entries are due, and their numbers. A number is never used again.
pub type Queue = BTreeSet<(u64, i64)>;

/// The index of a space's entries.
#[derive(Clone, Debug, Default)]
pub struct Agenda {
    owners: BTreeMap<String, Owned>,
    changes: u64,
}

#[derive(Clone, Debug, Default)]
struct Owned {
    /// By the hashes of their keys.
    numbers: BTreeMap<[u8; 16], i64>,
    queues: BTreeMap<Option<Indicator>, Queue>,
    /// The activities that wait for the handlers of their results, by the positions of these.
    ended: BTreeMap<Position, (i64, Ended)>,
    /// The highest number so far.
    last: i64,
}

/// The entries of one owner at a glance. It changes whenever they do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Summary {
    /// How many there are.
    pub len: usize,
    /// When the first is due; `u64::MAX` if all have ended.
    pub due: u64,
    last: i64,
}

impl Agenda {
    /// Returns an owner's queues. All schedules share one, and so do the activities whose keys have the same functor, or none.
    pub fn queues(&self, owner: &str) -> impl Iterator<Item = &Queue> + use<'_> {
        self.owners.get(owner).into_iter().flat_map(|it| it.queues.values())
    }

    /// Returns the numbers of an agent's activities that have ended, by the positions of their results.
    pub fn ended(&self, owner: &str) -> impl Iterator<Item = (i64, Ended)> + use<'_> {
        self.owners.get(owner).into_iter().flat_map(|it| it.ended.values().copied())
    }

    /// Returns the number of the activity whose result is at a position.
    pub(crate) fn ended_at(&self, owner: &str, at: Position) -> Option<i64> {
        Some(self.owners.get(owner)?.ended.get(&at)?.0)
    }

    /// Returns the number of the entry with a key, which is encoded as it is stored.
    pub fn number_of(&self, owner: &str, key: &[u8]) -> Option<i64> {
        self.owners.get(owner)?.numbers.get(&hash(key)).copied()
    }

    /// Returns a summary for each owner that has pending entries.
    pub fn summaries(&self) -> BTreeMap<String, Summary> {
        let of = |(owner, it): (&String, &Owned)| {
            let due = it.queues.values().filter_map(Queue::first).min().map_or(u64::MAX, |it| it.0);
            (owner.clone(), Summary { len: it.numbers.len(), due, last: it.last })
        };
        self.owners.iter().filter(|(owner, _)| !is_held(owner)).map(of).collect()
    }

    /// How often this index has changed.
    pub fn changes(&self) -> u64 {
        self.changes
    }

    pub(crate) fn insert(&mut self, number: i64, stored: &[u8]) {
        let Some(head) = Head::of(stored) else { return };
        let owned = self.owners.entry(head.owner.to_owned()).or_default();
        owned.numbers.insert(hash(head.key), number);
        if let Some(ended) = head.ended {
            owned.ended.insert(ended.at, (number, ended));
        } else {
            owned.queues.entry(kind(&head)).or_default().insert((head.due, number));
        }
        owned.last = number;
        self.changes += 1;
    }

    pub(crate) fn remove(&mut self, number: i64, stored: &[u8]) {
        let Some(head) = Head::of(stored) else { return };
        let (Some(owned), kind) = (self.owners.get_mut(head.owner), kind(&head)) else { return };
        owned.numbers.remove(&hash(head.key));
        let queue = owned.queues.get_mut(&kind);
        if queue.is_some_and(|it| it.remove(&(head.due, number)) && it.is_empty()) {
            owned.queues.remove(&kind);
        }
        if let Some(ended) = head.ended {
            owned.ended.remove(&ended.at);
        }
        if owned.numbers.is_empty() {
            self.owners.remove(head.owner);
        }
        self.changes += 1;
    }
}

fn kind(head: &Head<'_>) -> Option<Indicator> {
    let is_apart = head.owner != SCHEDULES && shape::functor(head.key).is_some();
    let named = workflow_in(head.key).map_or(head.key, |[.., what]| what);
    is_apart.then(|| Indicator::of(named)).flatten()
}

fn hash(key: &[u8]) -> [u8; 16] {
    blake3::hash(&spelling::normal(key)).as_bytes().first_chunk().copied().unwrap_or_default()
}
