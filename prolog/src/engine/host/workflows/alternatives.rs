//! What an alternative without a solution has read (`lib/workflow/choices.pl`). It stays without one while these facts do.

use super::layout::Slots;
use super::slots::list_of;
use super::steps::Steps;
use crate::engine::facts::{Calls, Facts};
use crate::terms::arguments::{arguments, items};
use crate::terms::errors::{self, Ball};
use synod_term::{Term, spelling};

/// Further facts of a call are not compared.
const MAX_COMPARED: usize = 10_000;

/// Returns what the search has done since the last call: `written`, or `read(Calls)` with `Goal-Digest` for each call of
/// facts, or `unknown`.
pub(super) fn describe_search(
    facts: &mut Facts,
    slots: &Slots,
    steps: &Steps,
    has_written: bool,
) -> Result<Term, Ball> {
    let calls = facts.calls.take().unwrap_or_default();
    let described = match calls.goals {
        _ if has_written => Ok(Term::atom("written")),
        _ if calls.has_others => Ok(Term::atom("unknown")),
        goals => list_of(goals.iter().map(|it| with_digest(facts, slots, steps, it)))
            .map(|it| Term::structure("read", [it])),
    };
    facts.calls = Some(Calls::default());
    described
}

pub(super) fn have_other_answers(facts: &mut Facts, read: &Term) -> Result<bool, Ball> {
    for pair in items(read) {
        let [goal, Term::Integer(before)] = arguments(pair) else { return Ok(true) };
        // A new program may no longer have the predicate.
        if digest_of_answers(facts, goal.clone()).ok() != Some(*before) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn with_digest(facts: &mut Facts, slots: &Slots, steps: &Steps, goal: &[u8]) -> Result<Term, Ball> {
    let mut goal = Term::decode_spelled(goal).map_err(|why| errors::system(why.to_string()))?;
    // An argument may be from another subject's facts, and would outlive the erasure of that subject.
    if slots.has_subjects() {
        let key = steps.running().map(|it| &it.0);
        for (n, argument) in (0..).zip(goal.parts_mut()) {
            if !key.is_some_and(|key| argument.is_ground() && has_part(key, argument)) {
                *argument = Term::Var(n);
            }
        }
    }
    let digest = digest_of_answers(facts, goal.clone())?;
    Ok(Term::structure("-", [goal, Term::Integer(digest)]))
}

fn digest_of_answers(facts: &mut Facts, goal: Term) -> Result<i64, Ball> {
    let (mut page, mut hasher, mut count) = (facts.find_here(goal)?, blake3::Hasher::new(), 0);
    loop {
        for found in page.facts.iter().take(MAX_COMPARED - count) {
            hasher.update(&spelling::normal(&found.fact));
            count += 1;
        }
        let Some(more) = page.more.filter(|_| count < MAX_COMPARED) else { break };
        page = facts.more(more)?;
    }
    let [a, b, c, d, ..] = *hasher.finalize().as_bytes();
    Ok(u32::from_le_bytes([a, b, c, d]).into())
}

fn has_part(term: &Term, part: &Term) -> bool {
    term == part || term.parts().any(|it| has_part(it, part))
}
