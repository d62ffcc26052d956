//! Reference models of the knowledge base, of a running transaction and of a space.
//!
//! They use lists, linear search and full unification, and keep every version whole: slow, and short enough to be read
//! as a specification.
//!
//! * [`Facts`] is one version of a knowledge base.
//! * [`Goal`] is a running transaction. Its calls copy what they see, its savepoints copy everything.
//! * [`Space`] applies commands. Since it keeps every version, it can validate a transaction in two ways: by the rules
//!   for stamps ([`Space::overlaps`]), which decide, and by making all its calls again ([`Space::has_changed`]), which
//!   must never find more conflicts.

mod goal;
mod members;
mod origins;
mod space;
mod unify;
mod verdict;

pub use goal::{Goal, Write};
pub use members::{Issued, Joining, Members};
pub use origins::{Agent, Session};
pub use space::{Attempt, Call, Space};
use std::collections::BTreeMap;
use std::rc::Rc;
use synod_core::command::Declaration;
use synod_core::kb::{End, Indicator, Position};
use synod_term::Term;
pub use unify::unifies;
pub use verdict::{Reason, Verdict};

/// A fact.
#[derive(Clone, Debug, PartialEq)]
pub struct Fact {
    /// Its predicate.
    pub predicate: Indicator,
    /// Its clause order in the predicate.
    pub order: i64,
    /// The position of the write that added it.
    pub id: Position,
    /// The term.
    pub term: Rc<Term>,
}

/// One version of a knowledge base.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// All facts; those of one predicate are in clause order.
    pub all: Vec<Fact>,
    /// The clause orders that the next `asserta/1` and `assertz/1` of each predicate use.
    pub ends: BTreeMap<Indicator, (i64, i64)>,
    /// The arguments of each predicate, other than the first, that are keys for the conflict check.
    pub declared: BTreeMap<Indicator, Vec<u32>>,
}

impl Facts {
    /// Adds a fact and returns its clause order.
    pub fn assert(&mut self, end: End, id: Position, term: &Term) -> i64 {
        let predicate = indicator(term);
        let (below, above) = self.ends.entry(predicate.clone()).or_insert((-1, 0));
        let term = Rc::new(term.clone());
        match end {
            End::First => {
                let order = *below;
                *below -= 1;
                self.all.insert(0, Fact { predicate, order, id, term });
                order
            }
            End::Last => {
                let order = *above;
                *above += 1;
                self.all.push(Fact { predicate, order, id, term });
                order
            }
        }
    }

    /// Removes a fact.
    pub fn retract(&mut self, predicate: &Indicator, order: i64) -> Option<Fact> {
        let is_it = |fact: &Fact| fact.order == order && fact.predicate == *predicate;
        let place = self.all.iter().position(is_it)?;
        Some(self.all.remove(place))
    }

    /// Makes further arguments of a predicate keys for the conflict check, as far as it has them.
    pub fn declare(&mut self, declaration: &Declaration) {
        let Declaration { predicate, keys } = declaration;
        self.ends.entry(predicate.clone()).or_insert((-1, 0));
        let declared = self.declared.entry(predicate.clone()).or_default();
        for &key in keys {
            if (2..=predicate.arity).contains(&key) && !declared.contains(&key) {
                declared.push(key);
            }
        }
    }

    /// Returns the facts of a predicate in clause order.
    pub fn of(&self, predicate: &Indicator) -> Vec<Fact> {
        self.all.iter().filter(|fact| fact.predicate == *predicate).cloned().collect()
    }

    /// Returns the facts that a call unifies with, in clause order.
    pub fn answers(&self, call: &Term) -> Vec<Fact> {
        let predicate = indicator(call);
        let answers = |fact: &&Fact| fact.predicate == predicate && unifies(call, &fact.term);
        self.all.iter().filter(answers).cloned().collect()
    }
}

/// Returns the predicate of a fact or a call, which must be an atom or a compound.
pub fn indicator(term: &Term) -> Indicator {
    let (name, arity) = term.predicate().unwrap_or(("", 0));
    Indicator::new(name, arity as u32)
}
