//! The facts of workflows: `Name(Key, Subject, Status, Run)` for the slot `run`, and `Name(Key-Slot, Subject, Value)` for all others.

use crate::activity::cause_of;
use crate::engine::facts::Page;
use crate::engine::host::{Host, Reply};
use crate::frame::Position;
use crate::terms::arguments::{
    arguments, chars, encoded, index, items, number, renumber_variables, take, unknown,
};
use crate::terms::errors::{self, Ball};
use crate::workflow::parts::{self, Parts};
use crate::workflow::{branch, brief};
use synod_core::agenda::{WORKFLOW, derive_origin};
use synod_core::kb::{End, Indicator};
use synod_core::transaction::Found;
use synod_term::{Term, shape};

/// The most facts that one purge removes.
const MAX_PURGED: usize = 100_000;
/// The most entries of a timeline.
const MAX_ENTRIES: usize = 50;
/// The subject of a key that names none.
const NOBODY: &str = "$nobody";
/// Variables that no pattern has: a term of that many would be too large.
const ANY: [Term; 3] = [Term::Var(1 << 30), Term::Var(1 << 30 | 1), Term::Var(1 << 30 | 2)];

impl Host {
    pub(super) fn use_slot(&mut self, name: &str, args: &mut [Term]) -> Result<Reply, Ball> {
        match (name, args) {
            ("first", [key, slot, pattern]) => {
                return Ok(found(self.first_in(key, slot, take(pattern))?));
            }
            ("whole", [key, slot, pattern]) => {
                let value = self.first_in(key, slot, take(pattern))?;
                return Ok(found(value.map(|it| self.unpacked(key, slot, it)).transpose()?));
            }
            ("take", [key, slot, pattern]) => {
                let pattern = self.slot_pattern(key, slot, Some(take(pattern)));
                let Some(taken) = self.write_facts(|facts| facts.retract_first(pattern))? else {
                    return Ok(found(None));
                };
                let value = value_of(&taken.found.fact)?;
                if branch::is_packed(&value) {
                    self.workflows.steps.taken.push((key.clone(), slot.clone()));
                }
                return Ok(found(Some(self.unpacked(key, slot, value)?)));
            }
            ("values", [key, slot, max]) => {
                let all = self.facts_in(key, slot, index(max).unwrap_or(usize::MAX))?;
                return list_of(all.iter().map(|it| value_of(&it.fact))).map(Reply::Term);
            }
            ("count", [key, slot, pattern]) => {
                let pattern = self.slot_pattern(key, slot, Some(take(pattern)));
                return Ok(Reply::Term(Term::integer(self.facts.count(pattern)?)));
            }
            ("runs", [key]) => {
                let page =
                    self.facts.find_here(self.slot_pattern(key, &Term::atom("run"), None))?;
                return page_of_runs(&page);
            }
            ("more_runs", [more]) => return page_of_runs(&self.facts.more(number(more)?)?),
            ("clear", [key, slot]) => {
                let pattern = self.slot_pattern(key, slot, None);
                self.write_facts(|facts| facts.retract_all(pattern))?;
            }
            ("purge", [key, slot, pattern]) => {
                let all = self.slot_pattern(key, slot, Some(pattern.clone()));
                let max = if self.has_current_workflows() { MAX_PURGED } else { usize::MAX };
                self.write_facts(|facts| facts.retract_some(all, max))?;
                return Ok(self.first_in(key, slot, take(pattern))?.is_none().into());
            }
            ("add", [end, key, slot, value]) => {
                let end = if chars(end) == "a" { End::First } else { End::Last };
                if slot.predicate() == Some(("branch", 1))
                    && self.has_fourth_level()
                    && let Some(parts) = branch::pack(value).map_err(errors::unencodable)?
                {
                    self.replace_parts(key, slot, parts)?;
                }
                self.add_to_slot(end, key, slot, take(value))?;
            }
            ("queue", [key, slot, goals, size]) => {
                self.queue_goals(key, slot, goals, index(size)?)?
            }
            // A test sends no requests, and needs no trace.
            ("keep_cause", [_]) if self.run.recorded.is_some() => {
                return Ok(Reply::Term(Term::Integer(0)));
            }
            ("keep_cause", [key]) => {
                let cause = cause_of(&self.cause()?);
                self.add_to_slot(End::Last, key, &Term::atom("cause"), cause)?;
                return Ok(Reply::Term(Term::Integer(self.has_current_workflows().into())));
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

    /// Returns what the idempotency key of an activity follows from. For that of a workflow it is the workflow's start, and the
    /// signals that have led to it. After a restore, another branch of a join may be the last, and so another trigger may begin
    /// the same activity.
    pub(in crate::engine::host) fn cause_of_activity(&mut self, key: &Term) -> Result<Term, Ball> {
        let is_own = key.predicate() == Some((WORKFLOW, 3)) && self.workflows.compiled.is_some();
        let start = if is_own {
            self.first_in(&arguments(key)[1], &Term::atom("cause"), Term::Var(0))?
        } else {
            None
        };
        Ok(match (start, &self.workflows.steps.running) {
            (Some(start), Some((_, trace @ 2..))) => {
                let origin = derive_origin(&[&encoded(&start)?, &trace.to_be_bytes()]);
                cause_of(&Position { origin, ..Position::new(0, 0, 0) })
            }
            (Some(start), _) => start,
            (None, _) => cause_of(&self.cause()?),
        })
    }

    /// Removes the parts of the large branches that the trigger has ended, or has made small.
    pub(super) fn remove_unused_parts(&mut self) -> Result<(), Ball> {
        for (key, slot) in std::mem::take(&mut self.workflows.steps.taken) {
            if !self.first_in(&key, &slot, Term::Var(0))?.is_some_and(|it| branch::is_packed(&it)) {
                self.replace_parts(&key, &slot, Parts::new())?;
            }
        }
        Ok(())
    }

    fn replace_parts(&mut self, key: &Term, slot: &Term, mut parts: Parts) -> Result<(), Ball> {
        let (slot, of) = (slot_of_parts(slot), Indicator::new(&self.workflows.facts, 3));
        for Found { order, fact } in self.facts_in(key, &slot, usize::MAX)? {
            if parts::name_of(&value_of(&fact)?).and_then(|name| parts.remove(&name)).is_none() {
                self.write_facts(|facts| facts.retract_found(&of, order, Some(&fact)))?;
            }
        }
        parts.into_values().try_for_each(|part| self.add_to_slot(End::Last, key, &slot, part))
    }

    /// Returns a stored value as the interpreter has given it.
    fn unpacked(&mut self, key: &Term, slot: &Term, mut value: Term) -> Result<Term, Ball> {
        let damaged = || errors::domain("workflow_facts", key.clone());
        if slot.predicate() == Some(("queued", 1)) {
            let goals = value.parts_mut().last().ok_or_else(damaged)?;
            *goals = parts::expand(goals).ok_or_else(damaged)?;
        } else if branch::is_packed(&value) {
            let mut all = Parts::new();
            for found in self.facts_in(key, &slot_of_parts(slot), usize::MAX)? {
                let part = value_of(&found.fact)?;
                all.insert(parts::name_of(&part).ok_or_else(damaged)?, part);
            }
            value = branch::unpack(&value, &all).ok_or_else(damaged)?;
        }
        Ok(value)
    }

    /// Adds `goals(First, …, Goals)` for each `size` goals of such a term. They are compressed, so that very many fit.
    fn queue_goals(
        &mut self,
        key: &Term,
        slot: &Term,
        all: &Term,
        size: usize,
    ) -> Result<(), Ball> {
        let [_, phase, trace, module, goals] = arguments(all) else { return Err(unknown("queue")) };
        let letters = goals
            .as_text()
            .map(|it| it.chars().map(|it| Term::atom(it.to_string())).collect::<Vec<_>>());
        for (n, some) in letters.as_deref().unwrap_or(items(goals)).chunks(size.max(1)).enumerate()
        {
            let some = parts::compress(&Term::list(some.to_vec())).map_err(errors::unencodable)?;
            let value =
                [Term::integer(1 + n * size), phase.clone(), trace.clone(), module.clone(), some];
            self.add_to_slot(End::Last, key, slot, Term::structure("goals", value))?;
        }
        Ok(())
    }

    fn first_in(&mut self, key: &Term, slot: &Term, pattern: Term) -> Result<Option<Term>, Ball> {
        let page = self.facts.find_here(self.slot_pattern(key, slot, Some(pattern)))?;
        page.facts.first().map(|it| value_of(&it.fact)).transpose()
    }

    fn facts_in(&mut self, key: &Term, slot: &Term, max: usize) -> Result<Vec<Found>, Ball> {
        let mut page = self.facts.find_here(self.slot_pattern(key, slot, None))?;
        let mut all = std::mem::take(&mut page.facts);
        while let Some(more) = page.more.filter(|_| all.len() < max) {
            page = self.facts.more(more)?;
            all.append(&mut page.facts);
        }
        all.truncate(max);
        Ok(all)
    }

    fn add_to_slot(&mut self, end: End, key: &Term, slot: &Term, value: Term) -> Result<(), Ball> {
        let subject = self.workflows.subject_of(key).unwrap_or_else(|| Term::atom(NOBODY));
        let fact = encoded(&self.slot_fact(key, slot, subject, value))?;
        self.write_facts(|facts| facts.add(end, &fact))
    }

    fn slot_pattern(&self, key: &Term, slot: &Term, value: Option<Term>) -> Term {
        let [subject, first, second] = ANY;
        let value = match value {
            Some(value) if !is_run(slot) || value.predicate() == Some(("-", 2)) => value,
            _ if is_run(slot) => Term::structure("-", [first, second]),
            _ => first,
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
}

/// Returns the value in a fact. That of a run is `Status-Run`.
fn value_of(fact: &[u8]) -> Result<Term, Ball> {
    let mut fact = Term::decode_spelled(fact).map_err(|why| errors::system(why.to_string()))?;
    let mut parts: Vec<_> = fact.parts_mut().skip(2).map(take).collect();
    Ok(if parts.len() == 1 { parts.remove(0) } else { Term::Compound("-".into(), parts) })
}

fn found(value: Option<Term>) -> Reply {
    Reply::Term(value.map_or_else(|| Term::atom("none"), |it| Term::structure("found", [it])))
}

/// Returns a list in which each value has variables of its own.
pub(super) fn list_of(values: impl Iterator<Item = Result<Term, Ball>>) -> Result<Term, Ball> {
    let mut first = 0;
    let apart = values.map(|value| {
        let value = renumber_variables(value?, first);
        let mut open = vec![&value];
        while let Some(part) = open.pop() {
            if let Term::Var(n) = part {
                first = first.max(n + 1);
            }
            open.extend(part.parts());
        }
        Ok(value)
    });
    Ok(Term::List(apart.collect::<Result<_, Ball>>()?))
}

/// Returns `page(Runs, More)`, where each run is `Key-(Status-Run)`.
fn page_of_runs(page: &Page) -> Result<Reply, Ball> {
    let run = |found: &Found| {
        let key = shape::argument(&found.fact, 1).and_then(|it| Term::decode_spelled(it).ok());
        Ok(Term::structure("-", [key.unwrap_or(Term::EMPTY), value_of(&found.fact)?]))
    };
    let more = page.more.map_or_else(|| Term::atom("none"), Term::integer);
    Ok(Reply::Term(Term::structure("page", [list_of(page.facts.iter().map(run))?, more])))
}

fn slot_of_parts(branch: &Term) -> Term {
    Term::Compound("part".into(), arguments(branch).to_vec())
}

fn is_run(slot: &Term) -> bool {
    slot.predicate() == Some(("run", 0))
}
