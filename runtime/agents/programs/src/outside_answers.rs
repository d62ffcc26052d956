//! The facts in which a space keeps the answers of `once_outside/2`.

use crate::errors::{no_outside, system_error};
use std::fmt::Display;
use synod_core::apply::{Goal, State};
use synod_core::kb::Indicator;
use synod_term::Term;

/// The functor of the facts: `once_outside(Key, Agent, Goal)`.
pub const FUNCTOR: &str = "once_outside";

/// The predicate of the answers. It belongs to no agent, so a rebuild neither writes nor exchanges it.
pub fn predicate() -> Indicator {
    Indicator::new(FUNCTOR, 3)
}

/// Returns `done(Goal)` if the answer is known in a state that a replay has reached, or an error.
pub fn known_in(state: &mut State, agent: &str, key: &[u8]) -> Result<Term, Term> {
    let found = find_in(state, agent, key)?;
    found.map(|goal| Term::structure("done", [goal])).ok_or_else(|| no_outside(key))
}

/// Returns the solved goal that is known under a key.
pub fn find_in(state: &mut State, agent: &str, key: &[u8]) -> Result<Option<Term>, Term> {
    let failed = |why: &dyn Display| system_error(why.to_string());
    let key = Term::decode_spelled(key).map_err(|e| failed(&e))?;
    let pattern = Term::structure(FUNCTOR, [key, Term::atom(agent), Term::Var(0)]);
    let goal = Goal::new(pattern).map_err(|e| failed(&e))?;
    let found = state.read(&goal, 1, usize::MAX).map_err(|e| failed(&e))?;
    let Some(Ok(Term::Compound(_, args))) =
        found.facts.first().map(|fact| Term::decode_spelled(fact))
    else {
        return Ok(None);
    };
    Ok(args.into_iter().nth(2))
}
