//! Goals whose facts are looked for in a log.

use bytes::Bytes;
use synod_core::kb::{Indicator, Pattern};
use synod_term::Term;

/// Why a goal has no facts.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a fact is an atom or a compound, as in account(alice,_)")]
pub struct NoFact;

/// A goal that facts are compared with.
#[derive(Clone, Debug)]
pub struct FactGoal {
    pub(super) predicate: Indicator,
    pub(super) encoded: Bytes,
    pub(super) pattern: Pattern,
}

impl FactGoal {
    /// Takes a call of a predicate, or `name/arity` for all of its facts.
    pub fn new(goal: Term) -> Result<Self, NoFact> {
        let goal = match &goal {
            Term::Compound(slash, args) if &**slash == "/" => match args.as_slice() {
                [Term::Atom(name), Term::Integer(0)] => Term::Atom(name.clone()),
                [Term::Atom(name), Term::Integer(arity)] => {
                    let arity = u32::try_from(*arity).map_err(|_| NoFact)?;
                    let args = (0..arity.min(256)).map(Term::Var).collect();
                    Term::compound(name.clone(), args).map_err(|_| NoFact)?
                }
                _ => goal,
            },
            _ => goal,
        };
        let encoded = Bytes::from(goal.encode().map_err(|_| NoFact)?);
        let predicate = Indicator::of(&encoded).ok_or(NoFact)?;
        Ok(Self { predicate, encoded, pattern: Pattern::exact(goal) })
    }

    /// Whether a fact matches.
    pub fn matches(&self, fact: &[u8]) -> bool {
        self.pattern.matches(fact)
    }

    /// The predicate of its facts.
    pub fn predicate(&self) -> &Indicator {
        &self.predicate
    }
}
