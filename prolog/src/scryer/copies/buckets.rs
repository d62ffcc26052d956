//! How the machine's index groups the facts of a whole copy: by numbers, by atoms, and by the name and arity of compounds.

use std::collections::HashMap;
use synod_core::kb::Predicate;
use synod_term::shape;

/// The most facts whose first arguments the machine's index cannot distinguish.
pub(super) const MAX_ALIKE: usize = 1024;
/// The same for strings and other lists, which are found faster in copies by key.
const MAX_LISTS: usize = 64;

/// The number of facts in each group.
#[derive(Debug, Default)]
pub(super) struct Buckets(HashMap<Bucket, usize>);

#[derive(Debug, Hash, PartialEq, Eq)]
enum Bucket {
    Atomic(Box<[u8]>),
    List,
    Compound(Box<str>, usize),
}

impl Buckets {
    /// Returns none unless the machine's index is as selective as the replica's. It does not know arguments that were
    /// declared as keys.
    pub(super) fn of(predicate: &Predicate) -> Option<Self> {
        if !predicate.declared().is_empty() {
            return None;
        }
        let mut buckets = Self::default();
        for (_, fact) in predicate.facts_after(None) {
            let bucket = Bucket::of(&fact.bytes)?;
            let most = if bucket == Bucket::List { MAX_LISTS } else { MAX_ALIKE };
            if buckets.add(bucket) > most {
                return None;
            }
        }
        Some(buckets)
    }

    /// Counts a new fact, and returns whether the copy can take it. Where there are two already, a call may be under way.
    /// That would answer with the new fact, repeat an old one, or never end.
    pub(super) fn follow(&mut self, fact: &[u8]) -> bool {
        Bucket::of(fact).is_some_and(|bucket| self.add(bucket) <= 2)
    }

    fn add(&mut self, bucket: Bucket) -> usize {
        *self.0.entry(bucket).and_modify(|count| *count += 1).or_insert(1)
    }
}

impl Bucket {
    fn of(fact: &[u8]) -> Option<Self> {
        let first = shape::argument(fact, 1).filter(|first| !shape::is_variable(first))?;
        let first = &*synod_term::spelling::normal(first);
        Some(match shape::functor(first) {
            Some((".", 2)) => Self::List,
            Some((name, arity)) => Self::Compound(name.into(), arity),
            None => Self::Atomic(first.into()),
        })
    }
}
