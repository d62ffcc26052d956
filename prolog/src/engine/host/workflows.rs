//! The requests of the interpreter of workflows.

mod alternatives;
mod loading;
mod mail;
mod slots;
mod steps;

use super::{Host, Reply};
use crate::frame::{Effect, Trigger};
use crate::terms::arguments::{arguments, chars, encoded, index, indicator, parts, take};
use crate::terms::errors::{self, Ball};
use crate::workflow::branch::exceeds;
use crate::workflow::{Compiled, Source, brief};
use synod_core::agenda::workflow_in;
use synod_core::level::Level;
use synod_core::subject::Declared;
use synod_term::{MAX_TERM_BYTES, Term, shape, spelling};

/// The most bytes of a goal or an outcome, which leaves room for the rest of its fact.
const MAX_STORED_BYTES: usize = MAX_TERM_BYTES - (24 << 10);
/// The goal of a workflow that has ended is shortened if it is larger.
const MAX_SHOWN_BYTES: usize = 4096;

/// The workflows of a program.
#[derive(Debug, Default)]
pub(super) struct Workflows {
    /// From the first declaration until the program has been loaded.
    source: Option<Source>,
    pub(super) compiled: Option<Compiled>,
    /// The name of their facts.
    facts: String,
    /// The terms of the program that name subjects.
    subjects: Declared,
    steps: steps::Steps,
}

impl Host {
    pub(super) fn workflow(&mut self, request: Term) -> Result<Reply, Ball> {
        let (name, mut args) = parts(request)?;
        if let ("is_own", [agent, what]) = (&*name, &*args) {
            // A program without workflows has no facts of them to remove.
            let is_needed =
                self.workflows.compiled.is_some() || what.predicate() != Some(("expire", 0));
            return Ok((agent.predicate() == Some((self.agent(), 0)) && is_needed).into());
        }
        let Some(program) = &self.workflows.compiled else {
            return self.load_workflows(&name, &mut args);
        };
        let term = match (&*name, &mut *args) {
            ("kind", [Term::Atom(module), name, arity]) => {
                program.kind(module, (&chars(name), index(arity)?))
            }
            ("is_local", [name, arity]) => {
                return Ok(program.source.is_local((&chars(name), index(arity)?)).into());
            }
            ("rules", [Term::Atom(module), name, arity]) => {
                Term::List(program.rules(module, (&chars(name), index(arity)?)).to_vec())
            }
            ("module", []) => Term::atom(&*program.source.main),
            ("handlers", []) => Term::List(program.handlers.clone()),
            // Short, so that it tells nothing about work that is encrypted.
            ("digest", [term]) => Term::Integer(digest(term)? & 0xffff),
            ("long_digest", [term]) => Term::Integer(digest(term)?),
            ("fits", [term]) => return Ok((encoded(term)?.len() <= MAX_STORED_BYTES).into()),
            ("shown", [goal]) if exceeds(goal, MAX_SHOWN_BYTES) => brief(goal),
            ("shown", [goal]) => take(goal),
            ("is_current", []) => return Ok(self.has_current_workflows().into()),
            ("has_holder", []) => {
                return Ok((self.has_current_workflows() && self.run.recorded.is_none()).into());
            }
            // No program sees this time, so it is no reason for `explore/2` to try more orders.
            ("time", []) => self.event_seconds()?,
            ("is_loaded", []) => return Ok(Reply::Done),
            ("may_start", [key, goal]) => {
                return self.check_start(&program.source, key, goal).map(|()| Reply::Done);
            }
            ("may_link", [one, other]) => return self.check_link(one, other).map(|()| Reply::Done),
            ("needs_level", [what]) => return self.check_level(take(what)).map(|()| Reply::Done),
            ("warn", [how, key, ending]) => {
                return self.warn(&chars(how), key, ending).map(|()| Reply::Done);
            }
            (name @ ("stamp" | "remember" | "recall"), args) => return self.use_memo(name, args),
            (name, args) => return self.carry_out_step(name, args),
        };
        Ok(Reply::Term(term))
    }

    fn warn(&mut self, how: &str, key: &Term, ending: &Term) -> Result<(), Ball> {
        let why = brief(arguments(ending).first().unwrap_or(ending));
        let text = match how {
            "parked" => format!(
                "the workflow {key} is parked after {why}: fix the cause, then run `synod workflow resume`"
            ),
            "early" => format!(
                "the signals for {key} have expired, since no such workflow was started: the first was {why}"
            ),
            _ => format!(
                "the workflow {key} has ended with error({why}), which no clause of on/1 matches"
            ),
        };
        self.add_effect(Effect::requested("log", &[Term::atom("warning"), Term::string(text)])?)
    }

    /// Whether no member can run Synod 0.4.0, which knows only the first version of workflows.
    fn has_fourth_level(&self) -> bool {
        self.facts.level >= Level::FOURTH.0 || self.run.recorded.is_some()
    }

    /// The same, and not for a past run from before that: the log has only the triggers that it has caused then.
    fn has_current_workflows(&self) -> bool {
        let past = self.batch.handled_trigger().and_then(Trigger::position);
        self.has_fourth_level()
            && past.is_none_or(|it| !(1..Level::FOURTH.0).contains(&it.committed_level))
    }

    fn check_level(&self, what: Term) -> Result<(), Ball> {
        let why = "this needs feature level 4: upgrade all members, then resume the workflow";
        let formal =
            Term::structure("permission_error", [Term::atom("use"), Term::atom("feature"), what]);
        if self.has_fourth_level() {
            Ok(())
        } else {
            Err(Term::structure("error", [formal, Term::atom(why)]))
        }
    }

    fn check_link(&self, one: &Term, other: &Term) -> Result<(), Ball> {
        self.check_level(Term::atom("linked_workflows"))?;
        let why = "linked workflows store each other's keys, so these have to name the same subject, or none";
        let is_same = self.workflows.subject_of(one) == self.workflows.subject_of(other);
        if is_same { Ok(()) } else { Err(bad_key(other, why)) }
    }

    fn check_start(&self, source: &Source, key: &Term, goal: &Term) -> Result<(), Ball> {
        let (name, arity) =
            goal.predicate().ok_or_else(|| errors::domain("workflow_goal", goal.clone()))?;
        if !source.declared.iter().any(|it| (&*it.0, it.1 as usize) == (name, arity)) {
            return Err(errors::existence("workflow", indicator((name, arity as u32))));
        }
        let (own, mut has_other) = (self.workflows.subject_of(key), false);
        for term in [key, goal] {
            self.workflows.subjects.each_subject(term, |it| has_other |= Some(it) != own.as_ref());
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

    /// Returns whether a trigger is for a workflow of this agent; `None` if it is for `on/1`.
    pub(super) fn is_own_workflow(&self, trigger: &Trigger) -> Option<bool> {
        let term = match trigger {
            Trigger::Event { term, .. } | Trigger::Activity { key: term, .. } => term,
            Trigger::Recorded { term, .. } | Trigger::PastHandler { term, .. } => {
                match shape::predicate(term)? {
                    ("event", 3) => shape::argument(term, 3)?,
                    ("activity", 2) => shape::argument(term, 1)?,
                    _ => return None,
                }
            }
            _ => return None,
        };
        Some(shape::predicate(workflow_in(term)?[0]) == Some((self.agent(), 0)))
    }
}

impl Workflows {
    fn subject_of(&self, key: &Term) -> Option<Term> {
        let mut first = None;
        if !self.subjects.is_empty() {
            self.subjects.each_subject(key, |it| _ = first.get_or_insert_with(|| it.clone()));
        }
        first
    }
}

fn bad_key(key: &Term, why: &str) -> Ball {
    let formal = Term::structure("domain_error", [Term::atom("workflow_key"), key.clone()]);
    Term::structure("error", [formal, Term::atom(why)])
}

/// Returns 48 bits of a term's hash, which leaves room to count on from there.
fn digest(term: &Term) -> Result<i64, Ball> {
    let [a, b, c, d, e, f, ..] = *blake3::hash(&spelling::normal(&encoded(term)?)).as_bytes();
    Ok(i64::from_le_bytes([a, b, c, d, e, f, 0, 0]))
}
