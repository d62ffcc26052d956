//! Copies by key: if a predicate cannot be copied whole, the facts of those first arguments that are looked up far more
//! often than they are written.

use super::clause::Kind;
use super::{Copies, FACTS_PER_LOOKUP, MAX_COPIED_FACTS, MAX_DOUBLINGS, Update, clause};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use synod_core::kb::{Indicator, Reads};
use synod_term::{Term, shape};

/// The most keys whose look-ups are counted. Beyond this all counts are halved, and keys without any are forgotten.
const MAX_COUNTED_KEYS: usize = 8192;
/// The most keys that are copied. A run counts as having read each of them.
const MAX_COPIED_KEYS: usize = 1000;
/// The most facts of a copied key. They are one clause.
pub(in crate::scryer) const MAX_KEY_FACTS: usize = 64;
/// The most bytes of these facts.
pub(in crate::scryer) const MAX_KEY_BYTES: usize = 16 << 10;
/// A key is copied after this fraction of the look-ups that a predicate needs.
const LOOKUP_DIVISOR: u64 = 8;
/// The most writes that a key's copy follows. Then new look-ups have to justify it, since calls of a copy are not
/// counted, and the machine never frees the clauses that were replaced.
const MAX_WRITES: u32 = 16;

/// An encoded first argument.
pub(in crate::scryer) type FirstArgument = Box<[u8]>;

/// The keys of all predicates.
#[derive(Debug, Default)]
pub(super) struct Keys {
    predicates: BTreeMap<Indicator, BTreeMap<FirstArgument, Key>>,
    /// The number of keys.
    counted: usize,
    /// Copied keys by age, the oldest first.
    copied: BTreeMap<u64, (Indicator, FirstArgument)>,
    next_age: u64,
    /// Keys that are to be copied, or whose copies may be outdated.
    stale: BTreeSet<(Indicator, FirstArgument)>,
    /// Copied keys that the running goal has written to.
    dirty: BTreeSet<(Indicator, FirstArgument)>,
    /// Reads of dropped copies, which the running goal may have called.
    dropped: Vec<KeyRead>,
}

#[derive(Debug, Default)]
struct Key {
    /// Look-ups since the last write.
    lookups: u64,
    doublings: u32,
    copy: Option<KeyCopy>,
}

#[derive(Debug)]
struct KeyCopy {
    age: u64,
    facts: Vec<Bytes>,
    writes: u32,
    read: KeyRead,
}

/// What a call with a certain key reads.
#[derive(Clone, Debug)]
pub(in crate::scryer) struct KeyRead {
    pub(in crate::scryer) indicator: Indicator,
    pub(in crate::scryer) goal: Bytes,
    pub(in crate::scryer) reads: Reads,
}

impl Copies {
    /// Counts a look-up by a key of a predicate that is not copied whole.
    pub(super) fn looked_up_key(&mut self, indicator: &Indicator, first: &Term) {
        if !clause::is_key(indicator, first) {
            return;
        }
        let Ok(encoded) = first.encode() else { return };
        let encoded: FirstArgument = encoded.into();
        if self.keys.key(indicator, &encoded).is_none() {
            self.keys.count(indicator, encoded.clone());
        }
        let min_lookups = (self.min_lookups / LOOKUP_DIVISOR).max(1);
        let Some(key) = self.keys.key(indicator, &encoded) else { return };
        key.lookups += 1;
        if key.copy.is_none() && key.lookups >= min_lookups << key.doublings {
            self.keys.stale.insert((indicator.clone(), encoded));
        }
    }

    /// Marks the key of a written fact as outdated, or all keys if the fact is unknown. Only the goal's own writes can
    /// be rolled back.
    pub(super) fn wrote_key(&mut self, indicator: &Indicator, fact: Option<&[u8]>, is_own: bool) {
        let Some(keys) = self.keys.predicates.get_mut(indicator) else { return };
        let Some(fact) = fact else {
            for (first, key) in keys {
                if key.copy.is_some() {
                    self.keys.stale.insert((indicator.clone(), first.clone()));
                    if is_own {
                        self.keys.dirty.insert((indicator.clone(), first.clone()));
                    }
                }
            }
            return;
        };
        let Some(first) = shape::argument(fact, 1) else { return };
        if !shape::is_ground(first) {
            self.drop_keys(indicator);
            return;
        }
        let first = &*synod_term::spelling::normal(first);
        let Some(key) = keys.get_mut(first) else { return };
        key.lookups = 0;
        if key.copy.is_some() {
            self.keys.stale.insert((indicator.clone(), first.into()));
            if is_own {
                self.keys.dirty.insert((indicator.clone(), first.into()));
            }
        }
    }

    /// Marks the keys that the running goal has written as outdated, because its writes were rolled back or have
    /// reached the replica.
    pub(super) fn reset_own_key_writes(&mut self) {
        self.keys.stale.append(&mut self.keys.dirty);
    }

    /// Takes the keys that need a call of [`Copies::set_key`].
    pub(in crate::scryer) fn take_stale(&mut self) -> BTreeSet<(Indicator, FirstArgument)> {
        std::mem::take(&mut self.keys.stale)
    }

    /// Sets the facts that the running goal is to see for a key; none if they cannot be copied.
    pub(in crate::scryer) fn set_key(
        &mut self,
        read: KeyRead,
        first: FirstArgument,
        facts: Option<Vec<Bytes>>,
    ) {
        let indicator = read.indicator.clone();
        if self.whole(&indicator).is_some() {
            // The predicate was copied whole after the look-up.
            return;
        }
        let Some(key) = self.keys.key(&indicator, &first) else { return };
        let lookups = key.lookups;
        let Some(copy) = &mut key.copy else {
            let is_worth = |facts: &Vec<Bytes>| lookups >= (facts.len() / FACTS_PER_LOOKUP) as u64;
            match facts.filter(is_worth) {
                Some(facts) if self.make_room(facts.len().max(1)) => {
                    self.copy_key(read, first, facts, 0);
                }
                _ => self.keys.raise_threshold(&indicator, &first),
            }
            return;
        };
        if facts.as_ref() == Some(&copy.facts) {
            return;
        }
        let writes = copy.writes + 1;
        self.drop_key(&indicator, &first);
        match facts {
            Some(facts) if writes <= MAX_WRITES && self.make_room(facts.len().max(1)) => {
                self.counters.keys_followed += 1;
                self.copy_key(read, first, facts, writes);
            }
            _ => self.keys.raise_threshold(&indicator, &first),
        }
    }

    /// Returns what calls of the copied keys read.
    pub(in crate::scryer) fn keys_read(&self) -> impl Iterator<Item = &KeyRead> {
        let key = |(indicator, first)| self.keys.predicates.get(indicator)?.get(first);
        let all = self.keys.copied.values().map(|(indicator, first)| (indicator, first));
        all.filter_map(key).filter_map(|key: &Key| Some(&key.copy.as_ref()?.read))
    }

    /// Takes the reads of dropped copies.
    pub(in crate::scryer) fn take_dropped(&mut self) -> Vec<KeyRead> {
        std::mem::take(&mut self.keys.dropped)
    }

    /// Drops all copies of a predicate's keys.
    pub(super) fn drop_keys(&mut self, indicator: &Indicator) {
        let of = |(_, (other, first)): (&u64, &(Indicator, FirstArgument))| {
            (other == indicator).then(|| first.clone())
        };
        let copied: Vec<FirstArgument> = self.keys.copied.iter().filter_map(of).collect();
        for first in copied {
            self.drop_key(indicator, &first);
            self.keys.raise_threshold(indicator, &first);
        }
    }

    /// Drops the oldest copies of keys until there is room for some facts. Keys that are still looked up are copied
    /// again later. Returns whether there is room.
    pub(super) fn make_room(&mut self, facts: usize) -> bool {
        while self.facts + facts > MAX_COPIED_FACTS || self.keys.copied.len() >= MAX_COPIED_KEYS {
            let Some((indicator, first)) = self.keys.copied.values().next().cloned() else {
                return false;
            };
            self.counters.keys_displaced += 1;
            self.drop_key(&indicator, &first);
            self.keys.raise_threshold(&indicator, &first);
        }
        true
    }

    fn copy_key(&mut self, read: KeyRead, first: FirstArgument, facts: Vec<Bytes>, writes: u32) {
        let indicator = read.indicator.clone();
        let Ok(term) = Term::decode(&first) else { return };
        let Some(clause) = clause::of(&indicator, &term, &facts) else { return };
        let kind = Kind::of(&term, facts.len());
        self.look_for_keys(&indicator);
        self.facts += facts.len().max(1);
        self.counters.keys_made += 1;
        let age = self.keys.next_age;
        self.keys.next_age += 1;
        self.keys.copied.insert(age, (indicator.clone(), first.clone()));
        if let Some(key) = self.keys.key(&indicator, &first) {
            key.copy = Some(KeyCopy { age, facts, writes, read });
        }
        self.updates.push(Update::Key { kind, clause });
    }

    fn drop_key(&mut self, indicator: &Indicator, first: &[u8]) {
        let copy = self.keys.key(indicator, first).and_then(|key| key.copy.take());
        let (Some(copy), Ok(term)) = (copy, Term::decode(first)) else { return };
        self.keys.copied.remove(&copy.age);
        self.facts -= copy.facts.len().max(1);
        self.keys.dropped.push(copy.read);
        let kind = Kind::of(&term, copy.facts.len());
        self.updates.push(Update::Unkey { kind, head: clause::head(indicator, &term, kind) });
    }

    /// Forgets a predicate's keys, whose clauses the machine removes together.
    pub(super) fn forget_keys(&mut self, indicator: &Indicator) {
        let Some(keys) = self.keys.predicates.get_mut(indicator) else { return };
        for copy in keys.values_mut().filter_map(|key| key.copy.take()) {
            self.keys.copied.remove(&copy.age);
            self.facts -= copy.facts.len().max(1);
            self.keys.dropped.push(copy.read);
        }
    }
}

impl Keys {
    fn key(&mut self, indicator: &Indicator, first: &[u8]) -> Option<&mut Key> {
        self.predicates.get_mut(indicator)?.get_mut(first)
    }

    fn raise_threshold(&mut self, indicator: &Indicator, first: &[u8]) {
        if let Some(key) = self.key(indicator, first) {
            key.lookups = 0;
            key.doublings = (key.doublings + 1).min(MAX_DOUBLINGS);
        }
    }

    /// Starts to count the look-ups of a key.
    fn count(&mut self, indicator: &Indicator, first: FirstArgument) {
        while self.counted >= MAX_COUNTED_KEYS {
            for keys in self.predicates.values_mut() {
                keys.retain(|_, key| {
                    key.lookups /= 2;
                    key.lookups > 0 || key.copy.is_some()
                });
            }
            self.counted = self.predicates.values().map(BTreeMap::len).sum();
        }
        self.counted += 1;
        self.predicates.entry(indicator.clone()).or_default().insert(first, Key::default());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::mirror::Mirror;
    use synod_core::kb::Kb;

    fn p() -> Indicator {
        Indicator::new("p", 2)
    }

    fn fact(key: i64, value: i64) -> Bytes {
        Term::structure("p", [key.into(), value.into()]).encode().unwrap().into()
    }

    /// Sets the facts of outdated keys, and returns the updates for the machine.
    fn settle(copies: &mut Copies, facts: impl Fn(i64) -> Option<Vec<Bytes>>) -> String {
        for (indicator, first) in copies.take_stale() {
            let Ok(Term::Integer(key)) = Term::decode(&first) else { panic!("{first:?}") };
            let goal: Bytes = clause::goal(&indicator, key.into()).encode().unwrap().into();
            let reads = Kb::new().plan(&indicator, &goal).reads;
            copies.set_key(KeyRead { indicator, goal, reads }, first, facts(key));
        }
        copies.take_updates().map(|todo| todo.to_string()).unwrap_or_default()
    }

    fn counting(min_lookups: u64) -> Copies {
        let mut copies = Copies::default();
        copies.start(min_lookups);
        // The first look-up only registers the predicate.
        copies.looked_up(&p(), None, &Term::EMPTY);
        copies
    }

    #[test]
    fn a_key_is_copied_when_it_was_looked_up_and_follows_its_writes_alone() {
        let mut copies = counting(8 * LOOKUP_DIVISOR);
        let one = |key| Some(vec![fact(key, 0)]);
        (0..7).for_each(|_| copies.looked_up_key(&p(), &7.into()));
        assert_eq!(settle(&mut copies, one), "");
        copies.looked_up_key(&p(), &7.into());
        let made = settle(&mut copies, one);
        assert!(made.contains("keyed(p,2),single(p(7,0))"), "{made}");
        assert_eq!((copies.facts, copies.keys_read().count()), (1, 1));
        copies.wrote_key(&p(), Some(&fact(8, 0)), false);
        assert_eq!(settle(&mut copies, one), "", "another key");
        copies.wrote_key(&p(), Some(&fact(7, 1)), false);
        assert_eq!(settle(&mut copies, one), "", "added and taken away");
        copies.wrote_key(&p(), Some(&fact(7, 1)), false);
        let followed = settle(&mut copies, |key| Some(vec![fact(key, 0), fact(key, 1)]));
        assert!(followed.contains("unsingle(p(7,_1))") && followed.contains("_1=1"), "{followed}");
        assert_eq!((copies.facts, copies.take_dropped().len()), (2, 1));
        copies.wrote_key(&p(), Some(&fact(7, 1)), false);
        assert!(settle(&mut copies, |_| None).contains("unkey"));
        assert_eq!((copies.facts, copies.keys_read().count()), (0, 0));
        (0..15).for_each(|_| copies.looked_up_key(&p(), &7.into()));
        assert_eq!(settle(&mut copies, one), "", "twice as many are waited for");
        copies.looked_up_key(&p(), &7.into());
        assert!(!settle(&mut copies, one).is_empty());
    }

    #[test]
    fn what_a_goal_wrote_and_took_back_is_looked_at_again() {
        let mut copies = counting(1);
        copies.looked_up_key(&p(), &7.into());
        settle(&mut copies, |_| Some(vec![]));
        copies.wrote_key(&p(), Some(&fact(7, 1)), true);
        assert!(!settle(&mut copies, |key| Some(vec![fact(key, 1)])).is_empty());
        copies.reset_own_key_writes();
        assert!(settle(&mut copies, |_| Some(vec![])).contains("fail"));
        copies.reset_own_key_writes();
        assert_eq!(settle(&mut copies, |_| panic!("nothing is dirty")), "");
    }

    #[test]
    fn a_fact_of_any_key_drops_all_and_so_do_too_many_writes() {
        let mut copies = counting(1);
        [1, 2].iter().for_each(|&key| copies.looked_up_key(&p(), &key.into()));
        settle(&mut copies, |_| Some(vec![]));
        let open = Term::structure("p", [Term::Var(0), 1.into()]).encode().unwrap();
        copies.wrote_key(&p(), Some(&open), false);
        assert_eq!((copies.facts, copies.keys_read().count()), (0, 0));
        copies.take_updates();
        (0..2).for_each(|_| copies.looked_up_key(&p(), &1.into()));
        settle(&mut copies, |_| Some(vec![]));
        for n in 0..=MAX_WRITES {
            assert_eq!(copies.keys_read().count(), 1, "{n}");
            copies.wrote_key(&p(), None, false);
            settle(&mut copies, |key| Some(vec![fact(key, n.into())]));
        }
        assert_eq!(copies.keys_read().count(), 0);
    }

    #[test]
    fn counts_and_copies_are_bounded_and_the_oldest_copy_makes_room() {
        let mut copies = counting(2 * LOOKUP_DIVISOR);
        for key in 0..3 * MAX_COUNTED_KEYS as i64 {
            copies.looked_up_key(&p(), &key.into());
            assert!(copies.keys.counted <= MAX_COUNTED_KEYS);
        }
        let mut copies = counting(1);
        let many = |n: usize| move |key| Some((0..n as i64).map(|n| fact(key, n)).collect());
        for key in 0..=MAX_COPIED_KEYS as i64 {
            copies.looked_up_key(&p(), &key.into());
            settle(&mut copies, many(1));
        }
        assert_eq!((copies.keys.copied.len(), copies.facts), (MAX_COPIED_KEYS, MAX_COPIED_KEYS));
        assert_eq!(copies.counters.keys_displaced, 1);
        assert!(!copies.keys_read().any(|read| read.goal == goal(0)), "the oldest is gone");
        let mut copies = counting(1);
        for key in 0..900 {
            (0..8).for_each(|_| copies.looked_up_key(&p(), &key.into()));
            settle(&mut copies, many(MAX_KEY_FACTS));
            assert!(copies.facts <= MAX_COPIED_FACTS);
        }
        assert!(copies.counters.keys_displaced > 0);
        assert!(copies.facts > MAX_COPIED_FACTS - MAX_KEY_FACTS);
    }

    fn goal(key: i64) -> Bytes {
        clause::goal(&p(), key.into()).encode().unwrap().into()
    }
}
