//! Invariants: goals that must have no solution in a space.
//!
//! Each is a fact `'$invariant'(Owner, Name, Goal, Rules, Predicates)`, so it reaches engines as other facts do. The
//! predicates that it reads are *guarded*. Whoever writes one of them checks the invariant, and says so by the note
//! [`checked`]. Applying a transaction only looks for that note.

use crate::command::Op;
pub(crate) use crate::command::invariants::DECLARES;
pub use crate::command::invariants::{DIALECT, STORED, is_in_dialect};
use crate::kb::{Fact, Indicator, Kb};
use bytes::Bytes;
use std::collections::BTreeSet;
use synod_term::{Term, TermError, shape};

/// The most invariants of an agent.
pub const MAX_INVARIANTS: usize = 1024;
/// The most bytes of all invariants of an agent, with their rules.
pub const MAX_INVARIANT_BYTES: usize = 1_000_000;

const CHECKED: &str = "$checked";

/// An invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Definition {
    /// What a violation is called. It shares variables with the goal.
    pub name: Term,
    /// What must have no solution.
    pub goal: Term,
    /// The clauses that the goal needs.
    pub rules: Vec<Term>,
    /// The replicated predicates that it reads.
    pub predicates: BTreeSet<Indicator>,
}

impl Definition {
    /// Returns its fact for an agent.
    pub fn fact(&self, owner: &str) -> Result<Bytes, TermError> {
        let Self { name, goal, rules, predicates } = self.clone();
        let term =
            |of: &Indicator| Term::structure("/", [Term::atom(&*of.name), Term::integer(of.arity)]);
        let predicates = Term::list(predicates.iter().map(term).collect());
        let args = [Term::atom(owner), name, goal, Term::list(rules), predicates];
        Ok(Term::structure(STORED, args).normalized().encode()?.into())
    }

    /// Reads a fact.
    pub fn of(fact: &[u8]) -> Option<Self> {
        let Term::Compound(functor, args) = Term::decode(fact).ok()? else { return None };
        let [_, name, goal, Term::List(rules), read] = <[Term; 5]>::try_from(args).ok()? else {
            return None;
        };
        let indicator = |of: &Term| match *of.parts().collect::<Vec<_>>() {
            [Term::Atom(name), Term::Integer(n)] => {
                Some(Indicator::new(name, (*n).try_into().ok()?))
            }
            _ => None,
        };
        let predicates = read.parts().map(indicator).collect::<Option<_>>()?;
        (&*functor == STORED).then_some(Self { name, goal, rules, predicates })
    }

    /// Returns its name as in `overdrawn/1`.
    pub fn label(&self) -> String {
        let (name, arity) = self.name.predicate().unwrap_or_default();
        format!("{name:.255}/{arity}")
    }
}

/// The predicate of the facts.
pub fn predicate() -> Indicator {
    Indicator::new(STORED, 5)
}

/// Returns the facts with their clause order.
pub fn stored(kb: &Kb) -> impl Iterator<Item = (i64, Fact)> {
    kb.predicate(&predicate()).into_iter().flat_map(|it| it.facts_after(None))
}

/// Returns the agent that has declared a fact: `NAME@NODE` if each node runs an instance.
pub fn owner(fact: &[u8]) -> &str {
    shape::argument(fact, 1).and_then(shape::predicate).unwrap_or_default().0
}

/// Whether a fact is that of an agent, or of one of its instances.
pub fn is_of(fact: &[u8], agent: &str) -> bool {
    owner(fact).strip_prefix(agent).is_some_and(|rest| rest.is_empty() || rest.starts_with('@'))
}

/// The note of a transaction whose writer answers for the invariants that were declared up to an index.
pub fn checked(index: u64) -> Op {
    note(CHECKED, Term::integer(index))
}

/// Returns the index in a note of [`checked`].
pub fn checked_in(note: &[u8]) -> Option<u64> {
    (shape::predicate(note)? == (CHECKED, 1)).then(|| crate::subject::number_in(note))?
}

/// The note that lets the node's erasure and sealing pass. These must succeed whatever is declared at this index.
pub fn exemption(kb: &Kb, index: u64) -> Option<Op> {
    stored(kb).next().map(|_| checked(index))
}

/// The note of a transaction that may write the facts of invariants.
pub fn declares(owner: &str) -> Op {
    note(DECLARES, Term::atom(owner))
}

fn note(name: &str, argument: Term) -> Op {
    Op::Note { note: Term::structure(name, [argument]).encode().unwrap_or_default().into() }
}
