//! How far each import has come: a fact `'$import'(Id, Start, Hash, Done, Count)`.
//!
//! Each transaction of an import retracts it and asserts the next. So no part is added twice, whoever sends it and when, and
//! a restored space knows exactly what it has.

use synod_core::command::Op;
use synod_core::kb::key::{self, Keyer};
use synod_core::kb::{End, Fact, Indicator, Kb};
use synod_store::past::IMPORTS;
use synod_term::{Term, shape};

/// The most imports that a space remembers. A further one replaces the oldest.
pub(super) const MAX_IMPORTS: usize = 100_000;
/// Stands before the hash of an unfinished import that adds its facts once more.
const AGAIN: char = '+';

#[derive(Clone, Debug)]
pub(super) struct Progress {
    pub(super) id: String,
    /// The hash of the first few facts, by which a file is recognised after it has changed.
    pub(super) start: String,
    /// The hash of the facts that are done.
    pub(super) hash: String,
    pub(super) done: u64,
    pub(super) count: u64,
    /// Whether the rest of the facts is to be added even if the space has equal ones.
    pub(super) is_again: bool,
    /// Where it was written, once it is.
    pub(super) index: u64,
}

fn predicate() -> Indicator {
    Indicator::new(IMPORTS, 5)
}

impl Progress {
    /// Returns the progress of the import with an id, or else the newest with the last of some starts that any has, and its
    /// clause order.
    pub(super) fn find(kb: &Kb, id: &str, starts: &[String], from: i64) -> Option<(i64, Self)> {
        let (mut found, mut best) = (None, 0);
        for (order, fact) in kb.predicate(&predicate())?.facts_after(Some(from - 1)) {
            let text = |n| Some(shape::predicate(shape::argument(&fact.bytes, n)?)?.0);
            if text(1) == Some(id) {
                return Some((order, Self::of(&fact)?));
            }
            if let Some(later) =
                text(2).and_then(|start| starts[best..].iter().position(|it| it == start))
            {
                best += later;
                found = Self::of(&fact).map(|it| (order, it));
            }
        }
        found
    }

    pub(super) fn is_done(&self) -> bool {
        self.done >= self.count
    }

    fn of(fact: &Fact) -> Option<Self> {
        use Term::{Atom, Integer};
        match *Term::decode(&fact.bytes).ok()?.parts().collect::<Vec<_>>() {
            [Atom(id), Atom(start), Atom(hash), Integer(done), Integer(count)] => Some(Self {
                id: id.to_string(),
                start: start.to_string(),
                hash: hash.trim_start_matches(AGAIN).to_owned(),
                is_again: hash.starts_with(AGAIN),
                done: (*done).try_into().ok()?,
                count: (*count).try_into().ok()?,
                index: fact.id.index,
            }),
            _ => None,
        }
    }

    pub(super) fn assertion(mut self) -> Op {
        if self.is_again && !self.is_done() {
            self.hash.insert(0, AGAIN);
        }
        let [id, start, hash] = [self.id, self.start, self.hash].map(Term::atom);
        let args = [id, start, hash, Term::integer(self.done), Term::integer(self.count)];
        let fact = Term::structure(IMPORTS, args).encode().unwrap_or_default();
        Op::Assert { end: End::Last, fact: fact.into() }
    }
}

pub(super) fn retraction(order: i64) -> Op {
    Op::Retract { predicate: predicate(), order }
}

/// The clause order of the progress that has to make room for a new one.
pub(super) fn surplus(kb: &Kb) -> Option<i64> {
    let all = kb.predicate(&predicate()).filter(|all| all.len() >= MAX_IMPORTS)?;
    all.facts_after(None).next().map(|(order, _)| order)
}

/// The keys that were read by finding no import with an id.
pub(super) fn keys(id: &str) -> Vec<u64> {
    let id = Term::atom(id).encode().unwrap_or_default();
    Keyer::new(&predicate(), 1).read(&id).iter().map(|key| key.0).collect()
}

/// The same for finding that no other file continues an import.
pub(super) fn successor_keys() -> Vec<u64> {
    vec![key::whole(&predicate()).0]
}
