//! Finds entries by their keys and by their times. It follows from the stored entries, and is not stored itself.

use super::SCHEDULES;
use super::notes::{Head, Instruction};
use crate::kb::Indicator;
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
    /// The highest number so far.
    last: i64,
}

/// The entries of one owner at a glance. It changes whenever they do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Summary {
    /// How many there are.
    pub len: usize,
    /// When the first is due.
    pub due: u64,
    last: i64,
}

impl Agenda {
    /// Returns an owner's queues. All schedules share one, and so do the activities whose keys have the same functor, or none.
    pub fn queues(&self, owner: &str) -> impl Iterator<Item = &Queue> + use<'_> {
        self.owners.get(owner).into_iter().flat_map(|it| it.queues.values())
    }

    /// Returns the number of the entry with a key, which is encoded as it is stored.
    pub fn number_of(&self, owner: &str, key: &[u8]) -> Option<i64> {
        self.owners.get(owner)?.numbers.get(&hash(key)).copied()
    }

    /// Returns a summary for each owner that has entries.
    pub fn summaries(&self) -> BTreeMap<String, Summary> {
        let of = |(owner, it): (&String, &Owned)| {
            let (due, _) = *it.queues.values().filter_map(Queue::first).min()?;
            Some((owner.clone(), Summary { len: it.numbers.len(), due, last: it.last }))
        };
        self.owners.iter().filter_map(of).collect()
    }

    /// How often this index has changed.
    pub fn changes(&self) -> u64 {
        self.changes
    }

    pub(crate) fn insert(&mut self, number: i64, stored: &[u8]) {
        let Some(Instruction::Plan(head)) = Instruction::of(stored) else { return };
        let owned = self.owners.entry(head.owner.to_owned()).or_default();
        owned.numbers.insert(hash(head.key), number);
        owned.queues.entry(kind(&head)).or_default().insert((head.due, number));
        owned.last = number;
        self.changes += 1;
    }

    pub(crate) fn remove(&mut self, number: i64, stored: &[u8]) {
        let Some(Instruction::Plan(head)) = Instruction::of(stored) else { return };
        let (Some(owned), kind) = (self.owners.get_mut(head.owner), kind(&head)) else { return };
        owned.numbers.remove(&hash(head.key));
        let queue = owned.queues.get_mut(&kind);
        if queue.is_some_and(|it| it.remove(&(head.due, number)) && it.is_empty()) {
            owned.queues.remove(&kind);
        }
        if owned.queues.is_empty() {
            self.owners.remove(head.owner);
        }
        self.changes += 1;
    }
}

fn kind(head: &Head<'_>) -> Option<Indicator> {
    let is_apart = head.owner != SCHEDULES && shape::functor(head.key).is_some();
    is_apart.then(|| Indicator::of(head.key)).flatten()
}

fn hash(key: &[u8]) -> [u8; 16] {
    blake3::hash(&spelling::normal(key)).as_bytes().first_chunk().copied().unwrap_or_default()
}
