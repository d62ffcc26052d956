//! Finds entries by their keys and by their times. It follows from the stored entries, and is not stored itself.

use super::notes::{Ended, Head};
use super::workflows::{Errand, workflow_in};
use super::{SCHEDULES, is_held};
use crate::kb::{Indicator, Position};
use std::collections::{BTreeMap, BTreeSet};
use synod_term::{shape, spelling};

/// When entries are due, and their numbers. A number is never used again.
pub type Queue = BTreeSet<(u64, i64)>;

type Hash = [u8; 16];
/// Orders the activities with one key: the hash of that, whether no attempt has failed, and the number. A retry has a new number,
/// and must stay in front.
type Turn = (Hash, bool, i64);

/// The index of a space's entries.
#[derive(Clone, Debug, Default)]
pub struct Agenda {
    owners: BTreeMap<String, Owned>,
    changes: u64,
}

#[derive(Clone, Debug, Default)]
struct Owned {
    /// By the hashes of their keys and of their [variants](Head::variant).
    numbers: BTreeMap<(Hash, Hash), i64>,
    queues: BTreeMap<Option<Indicator>, Queue>,
    /// The due times of the activities that take turns and have not ended.
    turns: BTreeMap<Turn, u64>,
    /// Those of them that wait for another one with their key. They are in no other queue.
    behind: Queue,
    /// The activities that wait for the handlers of their results, by the positions of these.
    ended: BTreeMap<Position, (i64, Ended)>,
    /// The entries that are waits of workflows, as [`slot`] gives them.
    of_workflows: Queue,
    /// The highest number so far.
    last: i64,
}

/// The entries of one owner at a glance. It changes whenever they do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Summary {
    /// How many there are.
    pub len: usize,
    /// How many of them are no waits of workflows.
    pub plain: usize,
    /// When the first is due; `u64::MAX` if all have ended.
    pub due: u64,
    /// How many of them are an [`Errand::Until`], and the number of the last.
    pub conditions: (usize, i64),
    last: i64,
}

impl Agenda {
    /// Returns queues with all entries of an owner that have not ended.
    pub fn queues(&self, owner: &str) -> impl Iterator<Item = &Queue> + use<'_> {
        self.owners.get(owner).into_iter().flat_map(Owned::all_queues)
    }

    /// The same without the activities that wait for another one with their key. All schedules share a queue, and so do the
    /// activities whose keys have the same functor, or none.
    pub fn ready_queues(&self, owner: &str) -> impl Iterator<Item = &Queue> + use<'_> {
        self.owners.get(owner).into_iter().flat_map(|it| it.queues.values())
    }

    /// Returns the numbers of an agent's activities that have ended, by the positions of their results.
    pub fn ended(&self, owner: &str) -> impl Iterator<Item = (i64, Ended)> + use<'_> {
        self.owners.get(owner).into_iter().flat_map(|it| it.ended.values().copied())
    }

    /// Returns an agent's errands of one kind. They are among its queues, too.
    pub fn errands(&self, owner: &str, kind: Errand) -> Option<&Queue> {
        self.owners.get(owner)?.queues.get(&Some(kind.queue()))
    }

    /// Returns an owner's entries without the waits of workflows: the first `max` of each queue, and of those that have ended.
    pub fn plain(&self, owner: &str, max: usize) -> Vec<(u64, i64)> {
        let Some(it) = self.owners.get(owner) else { return Vec::new() };
        let max = max.min(it.numbers.len().saturating_sub(it.of_workflows.len()));
        let due = it.all_queues().flat_map(|queue| queue.difference(&it.of_workflows).take(max));
        let ended = it.ended.values().map(|(number, _)| (u64::MAX, *number));
        due.copied().chain(ended.filter(|slot| !it.of_workflows.contains(slot)).take(max)).collect()
    }

    /// Returns the number of the activity whose result is at a position.
    pub(crate) fn ended_at(&self, owner: &str, at: Position) -> Option<i64> {
        Some(self.owners.get(owner)?.ended.get(&at)?.0)
    }

    /// Returns the number of an entry with a key, which is encoded as it is stored: of activities, that whose turn it is.
    pub fn number_of(&self, owner: &str, key: &[u8]) -> Option<i64> {
        let first = self.owners.get(owner)?.first_turn(hash(key));
        first.map(|(_, number)| number).or_else(|| self.numbers_of(owner, key).next())
    }

    /// Returns the numbers of all entries with such a key.
    pub fn numbers_of(&self, owner: &str, key: &[u8]) -> impl Iterator<Item = i64> + use<'_> {
        let key = hash(key);
        let all =
            self.owners.get(owner).map(|it| it.numbers.range((key, [0; 16])..=(key, [!0; 16])));
        all.into_iter().flatten().map(|(_, number)| *number)
    }

    /// Returns the number that a stored entry has now: a retry or a further occurrence has another one.
    pub fn number_like(&self, stored: &[u8]) -> Option<i64> {
        let head = Head::of(stored)?;
        self.number_of_variant(head.owner, head.key, head.variant())
    }

    pub(crate) fn number_of_variant(&self, owner: &str, key: &[u8], variant: &[u8]) -> Option<i64> {
        self.owners.get(owner)?.numbers.get(&(hash(key), hash(variant))).copied()
    }

    /// Returns a summary for each owner that has pending entries.
    pub fn summaries(&self) -> BTreeMap<String, Summary> {
        let of = |(owner, it): (&String, &Owned)| {
            let due = it.queues.values().filter_map(Queue::first).min().map_or(u64::MAX, |it| it.0);
            let (len, plain) =
                (it.numbers.len(), it.numbers.len().saturating_sub(it.of_workflows.len()));
            let until = it.queues.get(&Some(Errand::Until.queue()));
            let conditions =
                until.and_then(|all| Some((all.len(), all.last()?.1))).unwrap_or_default();
            (owner.clone(), Summary { len, plain, due, conditions, last: it.last })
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
        let key = hash(head.key);
        owned.numbers.insert((key, hash(head.variant())), number);
        if let Some(ended) = head.ended {
            owned.ended.insert(ended.at, (number, ended));
        } else if head.takes_turns() {
            let (slot, before) = ((head.due, number), owned.first_turn(key));
            owned.turns.insert((key, head.due == 0, number), head.due);
            owned.behind.insert(slot);
            if owned.first_turn(key) == Some(slot) {
                let queue = owned.queues.entry(kind(&head)).or_default();
                owned.behind.extend(before.filter(|it| queue.remove(it)));
                owned.advance(key, &head);
            }
        } else {
            owned.queues.entry(kind(&head)).or_default().insert((head.due, number));
        }
        owned.of_workflows.extend(workflow_in(head.key).map(|_| slot(&head, number)));
        owned.last = number;
        self.changes += 1;
    }

    pub(crate) fn remove(&mut self, number: i64, stored: &[u8]) {
        let Some(head) = Head::of(stored) else { return };
        let (Some(owned), kind) = (self.owners.get_mut(head.owner), kind(&head)) else { return };
        let key = hash(head.key);
        owned.numbers.remove(&(key, hash(head.variant())));
        if owned.turns.remove(&(key, head.due == 0, number)).is_some() {
            owned.behind.remove(&(head.due, number));
            owned.advance(key, &head);
        }
        owned.of_workflows.remove(&slot(&head, number));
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

impl Owned {
    fn all_queues(&self) -> impl Iterator<Item = &Queue> {
        self.queues.values().chain(Some(&self.behind).filter(|it| !it.is_empty()))
    }

    /// Returns the due time and the number of the activity with a key whose turn it is.
    fn first_turn(&self, key: Hash) -> Option<(u64, i64)> {
        let mut all = self.turns.range((key, false, i64::MIN)..=(key, true, i64::MAX));
        all.next().map(|((.., number), due)| (*due, *number))
    }

    /// Puts that activity into its queue.
    fn advance(&mut self, key: Hash, head: &Head<'_>) {
        if let Some(slot) = self.first_turn(key).filter(|it| self.behind.remove(it)) {
            self.queues.entry(kind(head)).or_default().insert(slot);
        }
    }
}

fn slot(head: &Head<'_>, number: i64) -> (u64, i64) {
    (if head.ended.is_some() { u64::MAX } else { head.due }, number)
}

fn kind(head: &Head<'_>) -> Option<Indicator> {
    let is_apart = head.owner != SCHEDULES && shape::functor(head.key).is_some();
    let named = workflow_in(head.key).map_or(head.key, |[.., what]| what);
    is_apart.then(|| Indicator::of(named)).flatten()
}

fn hash(key: &[u8]) -> Hash {
    if key.is_empty() {
        return Hash::default();
    }
    blake3::hash(&spelling::normal(key)).as_bytes().first_chunk().copied().unwrap_or_default()
}
