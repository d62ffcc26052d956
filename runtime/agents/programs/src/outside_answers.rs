//! The facts in which a space keeps the answers of `once_outside/2`.

use crate::errors::{no_outside, system_error};
use std::fmt::Display;
use synod_core::apply::{Goal, State};
use synod_core::kb::Indicator;
use synod_core::subject::{KeyId, KeyRing, TIED, Tie};
use synod_term::Term;
use synod_term::spelling::normal;

/// The functor of the facts: `once_outside(Key, Agent, Goal)`. Key may be a digest, and Goal a private term.
pub const FUNCTOR: &str = "once_outside";
/// The most answers of one key that are looked at. It gets a further one each time that its subject is forgotten.
const MAX_ANSWERS: usize = 256;

/// The predicate of the answers. It belongs to no agent, so a rebuild neither writes nor exchanges it.
pub fn predicate() -> Indicator {
    Indicator::new(FUNCTOR, 3)
}

/// Returns `done(Goal)` if the answer is known in a state that a replay has reached, or an error.
pub fn known_in(state: &mut State, keys: &KeyRing, agent: &str, key: &[u8]) -> Result<Term, Term> {
    let found = find_in(state, keys, agent, key)?;
    found.map(|goal| Term::structure("done", [goal])).ok_or_else(|| no_outside(key))
}

/// Returns the solved goal that is known under a key or under its digest, as it is stored.
pub fn find_in(
    state: &mut State,
    keys: &KeyRing,
    agent: &str,
    key: &[u8],
) -> Result<Option<Term>, Term> {
    let failed = |why: &dyn Display| system_error(why.to_string());
    let plain = Term::decode_spelled(key).map_err(|e| failed(&e))?;
    for key in [plain].into_iter().chain(keys.blinded(key)) {
        let pattern = Term::structure(FUNCTOR, [key, Term::atom(agent), Term::Var(0)]);
        let goal = Goal::new(pattern).map_err(|e| failed(&e))?;
        let found = state.read(&goal, MAX_ANSWERS, usize::MAX).map_err(|e| failed(&e))?;
        let facts = found.facts.iter().filter_map(|fact| Term::decode_spelled(fact).ok());
        let mut goals = facts.filter_map(|fact| fact.parts().nth(2).cloned());
        // Without any keys, nothing is known to be forgotten.
        if let Some(goal) = goals.find(|goal| keys.is_missing() || !keys.has_lost(goal)) {
            return Ok(Some(goal));
        }
    }
    Ok(None)
}

/// Returns the number that stands in [ties](Tie) for an agent's answer with an encoded key.
pub fn answer_in_ties(keys: &KeyRing, (agent, key): (&str, &[u8])) -> KeyId {
    let mut name = Term::atom(agent).encode().unwrap_or_default();
    name.extend_from_slice(&normal(key));
    let digest = keys.digest(&name).unwrap_or_default();
    KeyId(digest.first_chunk().copied().map_or(0, u64::from_le_bytes))
}

/// Returns the subjects that an answer is tied to.
pub fn tied_to(state: &mut State, answer: KeyId) -> Result<Vec<KeyId>, Term> {
    let failed = |why: &dyn Display| system_error(why.to_string());
    let pattern = Term::structure(TIED, [Term::integer(answer.0), Term::Var(0)]);
    let goal = Goal::new(pattern).map_err(|e| failed(&e))?;
    let found = state.read(&goal, MAX_ANSWERS, usize::MAX).map_err(|e| failed(&e))?;
    Ok(found.facts.iter().filter_map(|it| Tie::decode(it)).map(|it| it.subject).collect())
}
