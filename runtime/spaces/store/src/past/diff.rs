//! What changed in the facts between two points of the history.

use super::filter::written;
use super::opener::shown;
use super::{At, FactGoal, Past, PastError, is_bookkeeping};
use bytes::Bytes;
use std::collections::BTreeMap;
use synod_api::FactDiff;
use synod_core::kb::Indicator;
use synod_term::{Term, shape};

/// How often each fact exists: a predicate may have equal ones.
type Facts = BTreeMap<Bytes, usize>;

/// Returns the facts that exist at only one of two points, those of one predicate and first argument together. A fact
/// that was retracted and asserted again is not among them. Blocks.
pub fn diff(
    past: &Past,
    from: At,
    to: At,
    goal: Option<&FactGoal>,
) -> Result<Vec<FactDiff>, PastError> {
    let mut before = facts_at(past, from, goal)?;
    let mut changes = Vec::new();
    for (fact, count) in facts_at(past, to, goal)? {
        let had = before.remove(&fact).unwrap_or(0);
        changes.extend(std::iter::repeat_n((true, fact.clone()), count.saturating_sub(had)));
        changes.extend(std::iter::repeat_n((false, fact), had.saturating_sub(count)));
    }
    let gone = before.into_iter();
    changes.extend(gone.flat_map(|(fact, had)| std::iter::repeat_n((false, fact), had)));
    changes.sort_by_cached_key(|(is_new, fact)| {
        (Indicator::of(fact), shape::argument(fact, 1).map(sort_key), *is_new, fact.clone())
    });
    let change = |(is_new, fact): (bool, Bytes)| FactDiff {
        what: if is_new { "assert" } else { "retract" }.to_owned(),
        functor: Indicator::of(&fact).as_ref().map(written).unwrap_or_default(),
        term: shown(&fact),
    };
    Ok(changes.into_iter().map(change).collect())
}

/// Sorts names by their text and numbers by their size. Of other terms only equal ones need to be together.
fn sort_key(argument: &[u8]) -> (bool, Vec<u8>) {
    match Term::decode(argument) {
        Ok(Term::Atom(text) | Term::String(text)) => (true, text.as_bytes().to_vec()),
        _ => (false, argument.to_vec()),
    }
}

fn facts_at(past: &Past, at: At, goal: Option<&FactGoal>) -> Result<Facts, PastError> {
    let (state, opener) = (past.state_at(at)?, past.opener());
    let mut facts = Facts::new();
    let predicates = state.kb().predicates();
    let wanted = predicates.filter(|(of, _)| match goal {
        Some(goal) => goal.predicate() == *of,
        None => !is_bookkeeping(of),
    });
    for (_, fact) in wanted.flat_map(|(_, predicate)| predicate.facts_after(None)) {
        let Some(fact) = opener.open(&fact.bytes) else { continue };
        if goal.is_none_or(|goal| goal.matches(&fact)) {
            *facts.entry(fact).or_default() += 1;
        }
    }
    Ok(facts)
}
