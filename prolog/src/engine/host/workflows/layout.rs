//! The facts of workflows: `Name(Key, Subject, Status, Run)` for the slot `run`, and `Name(Key-Slot, Subject, Value)`
//! for all others. The interpreter knows only keys, slots and values. Here these get the agent's predicate and the
//! subject of the key, so that a workflow is erased with that subject. The caller writes the facts, and has
//! [`Slots::check_start`] judge each new key.

use super::MAX_STORED_BYTES;
use crate::engine::facts::Facts;
use crate::terms::arguments::{arguments, encoded, indicator, take};
use crate::terms::errors::{self, Ball};
use crate::workflow::parts::{self, Parts};
use crate::workflow::{Source, branch};
use synod_core::kb::Indicator;
use synod_core::subject::Declared;
use synod_core::transaction::Found;
use synod_term::Term;

/// The subject of a key that names none.
const NOBODY: &str = "$nobody";
/// Variables that no pattern has: a term of that many would be too large.
const ANY: [Term; 3] = [Term::Var(1 << 30), Term::Var(1 << 30 | 1), Term::Var(1 << 30 | 2)];

/// How the workflows of this program are stored.
#[derive(Debug, Default)]
pub(super) struct Slots {
    /// The name of their facts.
    facts: String,
    /// The terms of the program that name subjects.
    subjects: Declared,
}

impl Slots {
    pub(super) fn new(facts: String, subjects: Declared) -> Self {
        Self { facts, subjects }
    }

    /// Returns the predicate of the runs (arity 4), or of all other slots (arity 3).
    pub(super) fn predicate(&self, arity: u32) -> Indicator {
        Indicator::new(&self.facts, arity)
    }

    pub(super) fn has_subjects(&self) -> bool {
        !self.subjects.is_empty()
    }

    fn subject_of(&self, key: &Term) -> Option<Term> {
        let mut first = None;
        if !self.subjects.is_empty() {
            self.subjects.each_subject(key, |it| _ = first.get_or_insert_with(|| it.clone()));
        }
        first
    }

    /// Returns the fact that has a value in a slot.
    pub(super) fn new_fact(&self, key: &Term, slot: &Term, value: Term) -> Term {
        let subject = self.subject_of(key).unwrap_or_else(|| Term::atom(NOBODY));
        self.fact(key, slot, subject, value)
    }

    pub(super) fn check_start(&self, source: &Source, key: &Term, goal: &Term) -> Result<(), Ball> {
        let (name, arity) =
            goal.predicate().ok_or_else(|| errors::domain("workflow_goal", goal.clone()))?;
        if !source.declared.iter().any(|it| (&*it.0, it.1 as usize) == (name, arity)) {
            return Err(errors::existence("workflow", indicator((name, arity as u32))));
        }
        let (own, mut has_other) = (self.subject_of(key), false);
        for term in [key, goal] {
            self.subjects.each_subject(term, |it| has_other |= Some(it) != own.as_ref());
        }
        if has_other {
            let why = "a workflow is erased with the subject of its key: name its subject in the key, and no other one in key or goal";
            return Err(bad_key(key, why));
        }
        // Encryption adds a third.
        let max = if own.is_some() { MAX_STORED_BYTES / 10 * 7 } else { MAX_STORED_BYTES };
        if encoded(goal)?.len() + 2 * encoded(key)?.len() > max {
            return Err(errors::resource("workflow_goal_size"));
        }
        Ok(())
    }

    pub(super) fn check_link(&self, one: &Term, other: &Term) -> Result<(), Ball> {
        let why = "linked workflows store each other's keys, so these have to name the same subject, or none";
        let is_same = self.subject_of(one) == self.subject_of(other);
        if is_same { Ok(()) } else { Err(bad_key(other, why)) }
    }

    pub(super) fn first_in(
        &self,
        facts: &mut Facts,
        key: &Term,
        slot: &Term,
        pattern: Term,
    ) -> Result<Option<Term>, Ball> {
        let page = facts.find_here(self.pattern(key, slot, Some(pattern)))?;
        page.facts.first().map(|it| value_of(&it.fact)).transpose()
    }

    pub(super) fn facts_in(
        &self,
        facts: &mut Facts,
        key: &Term,
        slot: &Term,
        max: usize,
    ) -> Result<Vec<Found>, Ball> {
        let mut page = facts.find_here(self.pattern(key, slot, None))?;
        let mut all = std::mem::take(&mut page.facts);
        while let Some(more) = page.more.filter(|_| all.len() < max) {
            page = facts.more(more)?;
            all.append(&mut page.facts);
        }
        all.truncate(max);
        Ok(all)
    }

    /// Returns a stored value as the interpreter has given it.
    pub(super) fn unpacked(
        &self,
        facts: &mut Facts,
        key: &Term,
        slot: &Term,
        mut value: Term,
    ) -> Result<Term, Ball> {
        let damaged = || errors::domain("workflow_facts", key.clone());
        if slot.predicate() == Some(("queued", 1)) {
            let goals = value.parts_mut().last().ok_or_else(damaged)?;
            *goals = parts::expand(goals).ok_or_else(damaged)?;
        } else if branch::is_packed(&value) {
            let mut all = Parts::new();
            for found in self.facts_in(facts, key, &slot_of_parts(slot), usize::MAX)? {
                let part = value_of(&found.fact)?;
                all.insert(parts::name_of(&part).ok_or_else(damaged)?, part);
            }
            value = branch::unpack(&value, &all).ok_or_else(damaged)?;
        }
        Ok(value)
    }

    pub(super) fn pattern(&self, key: &Term, slot: &Term, value: Option<Term>) -> Term {
        let [subject, first, second] = ANY;
        let value = match value {
            Some(value) if !is_run(slot) || value.predicate() == Some(("-", 2)) => value,
            _ if is_run(slot) => Term::structure("-", [first, second]),
            _ => first,
        };
        self.fact(key, slot, subject, value)
    }

    fn fact(&self, key: &Term, slot: &Term, subject: Term, mut value: Term) -> Term {
        let args = match is_run(slot) {
            true => [key.clone(), subject].into_iter().chain(value.parts_mut().map(take)).collect(),
            false => vec![Term::structure("-", [key.clone(), slot.clone()]), subject, value],
        };
        Term::Compound(self.facts.as_str().into(), args)
    }
}

/// Returns the value in a fact. That of a run is `Status-Run`.
pub(super) fn value_of(fact: &[u8]) -> Result<Term, Ball> {
    let mut fact = Term::decode_spelled(fact).map_err(|why| errors::system(why.to_string()))?;
    let mut parts: Vec<_> = fact.parts_mut().skip(2).map(take).collect();
    Ok(if parts.len() == 1 { parts.remove(0) } else { Term::Compound("-".into(), parts) })
}

pub(super) fn slot_of_parts(branch: &Term) -> Term {
    Term::Compound("part".into(), arguments(branch).to_vec())
}

fn is_run(slot: &Term) -> bool {
    slot.predicate() == Some(("run", 0))
}

fn bad_key(key: &Term, why: &str) -> Ball {
    let formal = Term::structure("domain_error", [Term::atom("workflow_key"), key.clone()]);
    Term::structure("error", [formal, Term::atom(why)])
}
