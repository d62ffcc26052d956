//! The facts of workflows: `Name(Key, Subject, Status, Run)` for the slot `run`, and `Name(Key-Slot, Subject, Value)` for all others.

use crate::activity::cause_of;
use crate::engine::host::{Host, Reply};
use crate::terms::arguments::{arguments, chars, encoded, take, unknown};
use crate::terms::errors::{self, Ball};
use crate::workflow::brief;
use synod_core::agenda::WORKFLOW;
use synod_core::kb::End;
use synod_term::Term;

/// The most entries of a timeline.
const MAX_ENTRIES: usize = 50;
/// The subject of a key that names none.
const NOBODY: &str = "$nobody";
/// Variables that no pattern has: a term of that many would be too large.
const ANY: [Term; 3] = [Term::Var(1 << 21), Term::Var(1 << 21 | 1), Term::Var(1 << 21 | 2)];

impl Host {
    pub(super) fn use_slot(&mut self, name: &str, args: &mut [Term]) -> Result<Reply, Ball> {
        match (name, args) {
            ("first", [key, slot]) => {
                let page = self.facts.find_here(self.slot_pattern(key, slot, None))?;
                return self.value_of(page.facts.first().map(|it| &*it.fact)).map(Reply::Term);
            }
            ("take", [key, slot, pattern]) => {
                let pattern = self.slot_pattern(key, slot, Some(take(pattern)));
                let taken = self.write_facts(|facts| facts.retract_first(pattern))?;
                return self.value_of(taken.as_ref().map(|it| &*it.found.fact)).map(Reply::Term);
            }
            ("all", [key, slot]) => {
                let mut page = self.facts.find_here(self.slot_pattern(key, slot, None))?;
                let mut all = std::mem::take(&mut page.facts);
                while let Some(more) = page.more {
                    page = self.facts.more(more)?;
                    all.append(&mut page.facts);
                }
                let values = all.iter().map(|it| self.value_of(Some(&it.fact)));
                return Ok(Reply::Term(Term::List(values.collect::<Result<_, _>>()?)));
            }
            ("clear", [key, slot]) => {
                let pattern = self.slot_pattern(key, slot, None);
                self.write_facts(|facts| facts.retract_all(pattern))?;
            }
            ("add", [end, key, slot, value]) => {
                let end = if chars(end) == "a" { End::First } else { End::Last };
                self.add_to_slot(end, key, slot, take(value))?;
            }
            // A test sends no requests.
            ("keep_cause", [_]) if self.run.recorded.is_some() => {}
            ("keep_cause", [key]) => {
                let cause = cause_of(&self.cause()?);
                self.add_to_slot(End::Last, key, &Term::atom("cause"), cause)?;
            }
            ("record", [key, place, what, outcome]) => {
                let (slot, time) = (Term::atom("timeline"), Term::integer(self.cause()?.time));
                let pattern = self.slot_pattern(key, &slot, None);
                if self.facts.count(pattern.clone())? >= MAX_ENTRIES {
                    self.write_facts(|facts| facts.retract_first(pattern))?;
                }
                let entry =
                    Term::structure("entry", [time, take(place), brief(what), brief(outcome)]);
                self.add_to_slot(End::Last, key, &slot, entry)?;
            }
            _ => return Err(unknown(name)),
        }
        Ok(Reply::Done)
    }

    /// Returns what the idempotency key of an activity follows from. For that of a workflow it is the workflow's start: after
    /// a restore, another branch of a join may be the last, and so another trigger may begin the same activity.
    pub(in crate::engine::host) fn cause_of_activity(&mut self, key: &Term) -> Result<Term, Ball> {
        if key.predicate() == Some((WORKFLOW, 3)) && self.workflows.compiled.is_some() {
            let pattern = self.slot_pattern(&arguments(key)[1], &Term::atom("cause"), None);
            let page = self.facts.find_here(pattern)?;
            if let [cause] = arguments(&self.value_of(page.facts.first().map(|it| &*it.fact))?) {
                return Ok(cause.clone());
            }
        }
        Ok(cause_of(&self.cause()?))
    }

    fn add_to_slot(&mut self, end: End, key: &Term, slot: &Term, value: Term) -> Result<(), Ball> {
        let subject = self.workflows.subject_of(key).unwrap_or_else(|| Term::atom(NOBODY));
        let fact = encoded(&self.slot_fact(key, slot, subject, value))?;
        self.write_facts(|facts| facts.add(end, &fact))
    }

    fn slot_pattern(&self, key: &Term, slot: &Term, value: Option<Term>) -> Term {
        let [subject, first, second] = ANY;
        let value = if is_run(slot) {
            Term::structure("-", [first, second])
        } else {
            value.unwrap_or(first)
        };
        self.slot_fact(key, slot, subject, value)
    }

    fn slot_fact(&self, key: &Term, slot: &Term, subject: Term, mut value: Term) -> Term {
        let args = match is_run(slot) {
            true => [key.clone(), subject].into_iter().chain(value.parts_mut().map(take)).collect(),
            false => vec![Term::structure("-", [key.clone(), slot.clone()]), subject, value],
        };
        Term::Compound(self.workflows.facts.as_str().into(), args)
    }

    /// Returns `found(Value)` or `none`.
    fn value_of(&self, fact: Option<&[u8]>) -> Result<Term, Ball> {
        let Some(fact) = fact else { return Ok(Term::atom("none")) };
        let fact = if self.has_spellings { Term::decode_spelled(fact) } else { Term::decode(fact) };
        let mut fact = fact.map_err(|why| errors::system(why.to_string()))?;
        let mut parts: Vec<_> = fact.parts_mut().skip(2).map(take).collect();
        let value =
            if parts.len() == 1 { parts.remove(0) } else { Term::Compound("-".into(), parts) };
        Ok(Term::structure("found", [value]))
    }
}

fn is_run(slot: &Term) -> bool {
    slot.predicate() == Some(("run", 0))
}
