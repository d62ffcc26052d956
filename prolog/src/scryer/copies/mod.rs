//! Native copies: facts that are read far more often than written are kept as clauses of the machine, where a call
//! needs no host call. A predicate is copied whole or, if that is not possible, by those keys (first arguments) that
//! are looked up. A copy always holds what the running goal is to see, and counts as read by every run that could read
//! it.
//!
//! A copy follows a write where that is cheap and exact, and is dropped otherwise. The copy of a whole predicate
//! follows facts that are added at its ends, under keys with few facts. The copy of a key is one clause, and a write to
//! the key replaces it. Writes that are rolled back, or committed at another place than the goal had put them, cause the
//! copy to be dropped or compared.
//!
//! The machine updates its copies before it receives the reply to the host call that caused the update, so no goal of
//! the program runs in between.

mod buckets;
mod clause;
mod keys;

use crate::engine::mirror::Mirror;
use buckets::Buckets;
use bytes::Bytes;
use clause::Kind;
use keys::{KeyRead, Keys, MAX_KEY_BYTES, MAX_KEY_FACTS};
use std::collections::{BTreeMap, VecDeque};
use synod_core::kb::{End, Indicator, Kb, Predicate};
use synod_core::transaction::View;
use synod_term::{Term, shape};

/// The most facts in all copies of an engine.
const MAX_COPIED_FACTS: usize = 50_000;
/// How many facts one look-up justifies copying.
const FACTS_PER_LOOKUP: usize = 8;
/// How often the required number of look-ups doubles at most. It doubles whenever a copy is dropped.
const MAX_DOUBLINGS: u32 = 12;
/// The most facts that the copy of a whole predicate follows. Then new look-ups have to justify it, since calls of a
/// copy are not counted.
const MAX_ADDED: usize = 256;

/// The copies of an engine, and the updates that the machine still has to make.
#[derive(Debug, Default)]
pub(super) struct Copies {
    /// The look-ups after which a predicate is copied; 0 for no copies.
    min_lookups: u64,
    predicates: BTreeMap<Indicator, PredicateCopy>,
    keys: Keys,
    /// The number of facts in all copies.
    facts: usize,
    updates: Vec<Update>,
    counters: Counters,
}

#[derive(Debug, Default)]
struct PredicateCopy {
    /// Look-ups since the last write.
    lookups: u64,
    doublings: u32,
    /// Look-ups since the engine started.
    total_lookups: u64,
    whole: Option<Whole>,
    /// Whether look-ups are counted by key, because the predicate cannot be copied whole or is written too often.
    counts_keys: bool,
    /// Whether the machine looks for copies of keys.
    is_keyed: bool,
}

/// The copy of a whole predicate.
#[derive(Debug, Default)]
struct Whole {
    facts: usize,
    buckets: Buckets,
    /// How many of them were added to the copy.
    added: usize,
    /// Facts that the running goal has added and the replica does not have yet.
    own: VecDeque<(End, Bytes)>,
}

/// What was done since the engine started.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Counters {
    predicates_made: u64,
    predicates_dropped: u64,
    facts_followed: u64,
    keys_made: u64,
    keys_followed: u64,
    keys_displaced: u64,
}

/// An update of the machine's copies.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Update {
    /// Copy a whole predicate.
    Make(Indicator),
    /// Drop all copies of a predicate.
    Drop(Indicator),
    /// Look for copies of a predicate's keys, and ask the host for other keys.
    Keyed(Indicator),
    Key {
        kind: Kind,
        clause: Term,
    },
    Unkey {
        kind: Kind,
        head: Term,
    },
    Add(End, Term),
}

impl Copies {
    /// Enables copies, which are made after this many look-ups without a write.
    pub(super) fn start(&mut self, min_lookups: u64) {
        self.min_lookups = min_lookups;
    }

    /// Returns the predicates that are copied whole.
    pub(super) fn copied(&self) -> impl Iterator<Item = &Indicator> {
        self.predicates.iter().filter(|(_, copy)| copy.whole.is_some()).map(|(name, _)| name)
    }

    /// Takes the pending updates as a term for the machine; none if there are none.
    pub(super) fn take_updates(&mut self) -> Option<Term> {
        if self.updates.is_empty() {
            return None;
        }
        let updates = self.updates.drain(..).map(Update::term);
        Some(Term::structure("@first", [Term::list(updates.collect())]))
    }

    fn whole(&mut self, indicator: &Indicator) -> Option<&mut Whole> {
        self.predicates.get_mut(indicator)?.whole.as_mut()
    }

    fn make(&mut self, indicator: &Indicator, whole: Whole) {
        self.forget_keys(indicator);
        let Some(copy) = self.predicates.get_mut(indicator) else { return };
        self.facts += whole.facts;
        copy.whole = Some(whole);
        copy.is_keyed = false;
        self.counters.predicates_made += 1;
        self.updates.push(Update::Make(indicator.clone()));
    }

    /// Has a whole copy follow a fact, or drops it. Returns whether it follows.
    fn add(&mut self, indicator: &Indicator, end: End, fact: &[u8]) -> bool {
        let has_room = self.facts < MAX_COPIED_FACTS;
        if let Some(whole) = self.whole(indicator)
            && has_room
            && whole.buckets.follow(fact)
            && whole.added < MAX_ADDED
            && let Ok(fact) = Term::decode(fact)
        {
            whole.added += 1;
            whole.facts += 1;
            self.facts += 1;
            self.counters.facts_followed += 1;
            self.updates.push(Update::Add(end, fact));
            return true;
        }
        self.drop_whole(indicator);
        false
    }

    fn drop_whole(&mut self, indicator: &Indicator) {
        let Some(copy) = self.predicates.get_mut(indicator) else { return };
        copy.lookups = 0;
        if let Some(whole) = copy.whole.take() {
            self.facts -= whole.facts;
            self.counters.predicates_dropped += 1;
            self.updates.push(Update::Drop(indicator.clone()));
            self.raise_threshold(indicator);
        }
    }

    fn raise_threshold(&mut self, indicator: &Indicator) {
        let Some(copy) = self.predicates.get_mut(indicator) else { return };
        copy.lookups = 0;
        copy.doublings = (copy.doublings + 1).min(MAX_DOUBLINGS);
        copy.counts_keys = true;
    }

    /// Has the machine look for copies of a predicate's keys.
    fn look_for_keys(&mut self, indicator: &Indicator) {
        let Some(copy) = self.predicates.get_mut(indicator) else { return };
        if !std::mem::replace(&mut copy.is_keyed, true) {
            self.updates.push(Update::Keyed(indicator.clone()));
        }
    }
}

impl Mirror for Copies {
    fn looked_up(&mut self, indicator: &Indicator, predicate: Option<&Predicate>, first: &Term) {
        if self.min_lookups == 0 {
            return;
        }
        let Some(copy) = self.predicates.get_mut(indicator) else {
            let copy = PredicateCopy { lookups: 1, total_lookups: 1, ..PredicateCopy::default() };
            self.predicates.insert(indicator.clone(), copy);
            return;
        };
        copy.lookups += 1;
        copy.total_lookups += 1;
        if copy.whole.is_some() {
            return;
        }
        let facts = predicate.map_or(0, Predicate::len);
        let min_lookups = self.min_lookups.max((facts / FACTS_PER_LOOKUP) as u64);
        copy.counts_keys |= facts > MAX_COPIED_FACTS || copy.total_lookups >= 2 * self.min_lookups;
        if copy.lookups >= min_lookups << copy.doublings {
            if facts <= MAX_COPIED_FACTS
                && let Some(buckets) = predicate.map_or(Some(Buckets::default()), Buckets::of)
                && self.make_room(facts)
            {
                self.make(indicator, Whole { facts, buckets, ..Whole::default() });
                return;
            }
            self.raise_threshold(indicator);
        }
        if self.predicates.get(indicator).is_some_and(|copy| copy.counts_keys) {
            self.looked_up_key(indicator, first);
        }
    }

    fn added(&mut self, indicator: &Indicator, end: End, fact: &[u8]) {
        self.wrote_key(indicator, Some(fact), true);
        if self.add(indicator, end, fact)
            && let Some(whole) = self.whole(indicator)
        {
            whole.own.push_back((end, Bytes::copy_from_slice(fact)));
        }
    }

    fn retracted(&mut self, indicator: &Indicator, fact: Option<&[u8]>) {
        self.wrote_key(indicator, fact, true);
        self.drop_whole(indicator);
    }

    fn replica_adds(&mut self, indicator: &Indicator, end: Option<End>, fact: &[u8]) {
        self.wrote_key(indicator, Some(fact), false);
        let Some(whole) = self.whole(indicator) else {
            self.drop_whole(indicator);
            return;
        };
        match (whole.own.pop_front(), end) {
            // What the goal has added is as it was when it did.
            (Some((own, own_fact)), Some(end)) if own == end && *own_fact == *fact => {}
            (None, Some(end)) => {
                self.add(indicator, end, fact);
            }
            _ => self.drop_whole(indicator),
        }
    }

    fn replica_removes(&mut self, indicator: &Indicator, fact: &[u8]) {
        self.wrote_key(indicator, Some(fact), false);
        self.drop_whole(indicator);
    }

    fn reset_own_writes(&mut self) {
        self.reset_own_key_writes();
        let has_own =
            |copy: &PredicateCopy| copy.whole.as_ref().is_some_and(|whole| !whole.own.is_empty());
        let owning = self.predicates.iter().filter(|(_, copy)| has_own(copy));
        let owning: Vec<Indicator> = owning.map(|(indicator, _)| indicator.clone()).collect();
        owning.iter().for_each(|indicator| self.drop_whole(indicator));
    }

    fn drop_all(&mut self) {
        let all: Vec<Indicator> = self.predicates.keys().cloned().collect();
        all.iter().for_each(|indicator| self.drop_predicate(indicator));
    }

    fn drop_predicate(&mut self, indicator: &Indicator) {
        self.forget_keys(indicator);
        let Some(copy) = self.predicates.get_mut(indicator) else { return };
        let whole = copy.whole.take();
        if whole.is_some() || std::mem::take(&mut copy.is_keyed) {
            self.facts -= whole.map_or(0, |whole| whole.facts);
            self.updates.push(Update::Drop(indicator.clone()));
        }
    }

    fn has_updates(&self) -> bool {
        !self.updates.is_empty()
    }

    fn counters(&self) -> Term {
        let counters = &self.counters;
        let all = [
            ("predicates_made", counters.predicates_made),
            ("predicates_dropped", counters.predicates_dropped),
            ("facts_followed", counters.facts_followed),
            ("keys_made", counters.keys_made),
            ("keys_followed", counters.keys_followed),
            ("keys_displaced", counters.keys_displaced),
        ];
        let all = all.map(|(name, n)| Term::structure("-", [Term::atom(name), Term::integer(n)]));
        Term::structure("copies", [Term::list(all.to_vec())])
    }

    fn begin_view(&mut self, kb: &Kb, view: &mut View) {
        self.reset_own_writes();
        drop(self.take_dropped());
        for indicator in self.copied() {
            if let Ok(goal) = most_general(indicator).encode() {
                view.note(kb, &goal);
            }
        }
    }

    fn note_reads(&self, view: &mut View) {
        for read in self.keys_read() {
            view.record_reads(&read.indicator, read.reads, &read.goal);
        }
    }

    fn updates(&mut self, present: Option<(&mut Kb, &mut View)>) -> Option<Term> {
        let Some((kb, view)) = present else { return self.take_updates() };
        for (indicator, first) in self.take_stale() {
            let Ok(key) = Term::decode(&first) else { continue };
            let Ok(goal) = clause::goal(&indicator, key).encode() else { continue };
            let reads = kb.plan(&indicator, &goal).reads;
            let facts = facts_of_key(kb, view, &goal);
            self.set_key(KeyRead { indicator, goal: goal.into(), reads }, first, facts);
        }
        for read in self.take_dropped() {
            view.record_reads(&read.indicator, read.reads, &read.goal);
        }
        self.take_updates()
    }
}

/// Returns all facts of a key; none if there are too many, or if one is not ground.
fn facts_of_key(kb: &mut Kb, view: &mut View, goal: &[u8]) -> Option<Vec<Bytes>> {
    let mut cursor = view.open(kb, goal).ok()?;
    let chunk = view.next(kb, &mut cursor, MAX_KEY_FACTS, MAX_KEY_BYTES);
    let bytes: usize = chunk.facts.iter().map(|found| found.fact.len()).sum();
    let facts: Vec<Bytes> = chunk.facts.into_iter().map(|found| found.fact).collect();
    let fits = chunk.is_last && bytes <= MAX_KEY_BYTES;
    (fits && facts.iter().all(|fact| shape::is_ground(fact))).then_some(facts)
}

impl Update {
    fn term(self) -> Term {
        let of = |what: &str, Indicator { name, arity }: Indicator| {
            Term::structure(what, [Term::atom(&*name), Term::integer(u64::from(arity))])
        };
        match self {
            Self::Make(indicator) => of("make", indicator),
            Self::Drop(indicator) => of("drop", indicator),
            Self::Keyed(indicator) => of("keyed", indicator),
            Self::Key { kind, clause } => {
                let what = match kind {
                    Kind::Single => "single",
                    Kind::Keyed => "key",
                    Kind::Text => "text",
                };
                Term::structure(what, [clause])
            }
            Self::Unkey { kind, head } => {
                let what = match kind {
                    Kind::Single => "unsingle",
                    Kind::Keyed => "unkey",
                    Kind::Text => "untext",
                };
                Term::structure(what, [head])
            }
            Self::Add(End::First, fact) => Term::structure("add", [Term::atom("a"), fact]),
            Self::Add(End::Last, fact) => Term::structure("add", [Term::atom("z"), fact]),
        }
    }
}

/// Returns the goal that reads a whole predicate.
pub(super) fn most_general(indicator: &Indicator) -> Term {
    let args: Vec<Term> = (0..indicator.arity).map(Term::Var).collect();
    match args.is_empty() {
        true => Term::atom(&*indicator.name),
        false => Term::Compound((&*indicator.name).into(), args),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_core::kb::{Fact, Kb, Position};

    fn kb(facts: &[(u32, Term)]) -> Kb {
        let mut kb = Kb::new();
        for (n, first) in facts {
            let fact = Term::structure("p", [first.clone(), Term::integer(u64::from(*n))]);
            let id = Position { index: 1, n: *n };
            let fact = Fact { id, bytes: fact.encode().unwrap().into() };
            kb.assert(&Indicator::new("p", 2), End::Last, fact);
        }
        kb
    }

    fn look_up(copies: &mut Copies, kb: &Kb, times: u64) {
        let p = Indicator::new("p", 2);
        (0..times).for_each(|_| copies.looked_up(&p, kb.predicate(&p), &Term::EMPTY));
    }

    #[test]
    fn a_copy_is_made_after_look_ups_and_dropped_at_a_write_for_twice_as_many() {
        let (kb, p) = (kb(&[(1, Term::Integer(1)), (2, Term::Integer(2))]), Indicator::new("p", 2));
        let mut copies = Copies::default();
        look_up(&mut copies, &kb, 100);
        assert_eq!(copies.take_updates(), None, "none were total_lookups for");
        copies.start(10);
        look_up(&mut copies, &kb, 9);
        copies.retracted(&p, None);
        look_up(&mut copies, &kb, 9);
        assert_eq!(copies.take_updates(), None, "a write begins the count anew");
        look_up(&mut copies, &kb, 1);
        assert_eq!(copies.take_updates().unwrap().to_string(), "'@first'([make(p,2)])");
        assert_eq!(copies.copied().collect::<Vec<_>>(), [&p]);
        copies.retracted(&p, None);
        copies.retracted(&p, None);
        assert_eq!(copies.take_updates().unwrap().to_string(), "'@first'([drop(p,2)])");
        look_up(&mut copies, &kb, 19);
        assert_eq!(copies.take_updates(), None);
        look_up(&mut copies, &kb, 1);
        assert!(copies.take_updates().is_some());
        copies.drop_all();
        assert!(copies.take_updates().is_some());
        assert_eq!((copies.facts, copies.copied().count()), (0, 0));
    }

    #[test]
    fn what_the_machine_cannot_tell_apart_is_not_copied() {
        let many = |first: fn(u32) -> Term| -> Vec<(u32, Term)> {
            (0..=buckets::MAX_ALIKE as u32).map(|n| (n, first(n))).collect()
        };
        for (first, is_copied) in [
            ((|n| Term::Integer(n.into())) as fn(u32) -> Term, true),
            (|n| Term::atom(format!("a{n}")), true),
            (|n| Term::string(format!("a{n}")), false),
            (|n| Term::structure("f", [Term::Integer(n.into())]), false),
            (|_| Term::Integer(0), false),
            (|n| if n == 7 { Term::Var(0) } else { Term::Integer(n.into()) }, false),
        ] {
            let kb = kb(&many(first));
            let mut copies = Copies::default();
            copies.start(1);
            look_up(&mut copies, &kb, 1000);
            assert_eq!(copies.take_updates().is_some(), is_copied, "{}", first(3));
        }
        let mut kb = kb(&many(|n| Term::Integer(n.into())));
        kb.declare_key(&Indicator::new("p", 2), 2);
        let mut copies = Copies::default();
        copies.start(1);
        look_up(&mut copies, &kb, 1000);
        assert_eq!(copies.take_updates(), None, "its index knows of no other argument");
    }

    #[test]
    fn a_whole_copy_follows_what_is_added_at_its_ends() {
        let (kb, p) = (kb(&[(1, Term::Integer(1))]), Indicator::new("p", 2));
        let fact = |n: i64| Term::structure("p", [n.into(), n.into()]).encode().unwrap();
        let todo = |copies: &mut Copies| copies.take_updates().map(|todo| todo.to_string());
        let made = || {
            let mut copies = Copies::default();
            copies.start(1);
            look_up(&mut copies, &kb, 2);
            assert_eq!(todo(&mut copies).unwrap(), "'@first'([make(p,2)])");
            copies
        };
        let mut copies = made();
        copies.replica_adds(&p, Some(End::First), &fact(2));
        copies.added(&p, End::Last, &fact(3));
        assert_eq!(todo(&mut copies).unwrap(), "'@first'([add(a,p(2,2)),add(z,p(3,3))])");
        // The goal's own write is committed as it was made.
        copies.replica_adds(&p, Some(End::Last), &fact(3));
        copies.reset_own_writes();
        assert_eq!((todo(&mut copies), copies.facts), (None, 3));
        // Another transaction's write came first.
        copies.added(&p, End::Last, &fact(4));
        copies.replica_adds(&p, Some(End::Last), &fact(5));
        assert!(todo(&mut copies).unwrap().contains("drop(p,2)"));
        // The write is rolled back.
        let mut copies = made();
        copies.added(&p, End::Last, &fact(4));
        copies.reset_own_writes();
        assert!(todo(&mut copies).unwrap().contains("drop(p,2)"));
        // The fact is not at an end, its first argument is a variable, or there were too many: in all, or of one key.
        for write in [
            (|copies: &mut Copies, p: &Indicator, fact: &[u8]| copies.replica_adds(p, None, fact))
                as fn(&mut Copies, &Indicator, &[u8]),
            |copies, p, _| {
                let open = Term::structure("p", [Term::Var(0), Term::EMPTY]).encode().unwrap();
                copies.replica_adds(p, Some(End::Last), &open);
            },
            |copies, p, _| {
                for n in 10..=10 + MAX_ADDED {
                    let fact = Term::structure("p", [Term::integer(n), Term::EMPTY]);
                    copies.replica_adds(p, Some(End::Last), &fact.encode().unwrap());
                }
            },
            |copies, p, fact| (0..3).for_each(|_| copies.replica_adds(p, Some(End::Last), fact)),
        ] {
            let mut copies = made();
            write(&mut copies, &p, &fact(4));
            assert!(todo(&mut copies).unwrap().ends_with("drop(p,2)])"));
            assert_eq!(copies.facts, 0);
        }
    }
}
