//! The requests of the interpreter of workflows.

mod loading;
mod slots;

use super::{Host, Reply};
use crate::frame::{Effect, Trigger};
use crate::terms::arguments::{arguments, chars, encoded, index, indicator, parts};
use crate::terms::errors::{self, Ball};
use crate::workflow::{Compiled, Source, brief};
use synod_core::agenda::workflow_in;
use synod_core::subject::Declared;
use synod_term::{Term, shape, spelling};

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
            ("rules", [Term::Atom(module), name, arity]) => {
                Term::List(program.rules(module, (&chars(name), index(arity)?)).to_vec())
            }
            ("module", []) => Term::atom(&*program.source.main),
            ("handlers", []) => Term::List(program.handlers.clone()),
            // Short, so that it tells nothing about work that is encrypted.
            ("digest", [term]) => Term::Integer(digest(term)? & 0xffff),
            ("long_digest", [term]) => Term::Integer(digest(term)?),
            ("may_start", [key, goal]) => {
                self.check_start(&program.source, key, goal)?;
                return Ok(Reply::Done);
            }
            (name, args) => return self.carry_out_step(name, args),
        };
        Ok(Reply::Term(term))
    }

    fn carry_out_step(&mut self, name: &str, args: &mut [Term]) -> Result<Reply, Ball> {
        match (name, args) {
            ("is_loaded", []) => {}
            // A refusal or a broken invariant would otherwise undo the whole handler, and lose its trigger.
            ("keep", [level]) => {
                self.check_unrefused()?;
                self.check_invariants(self.run.nested_since(index(level)?))?;
                self.run.keep_nested(index(level)?);
            }
            ("undo", [level]) => {
                self.run.refusal = None;
                self.run.roll_back_nested(&mut self.facts, index(level)?);
            }
            ("warn", [how, key, ending]) => {
                let why = brief(arguments(ending).first().unwrap_or(ending));
                let text = match &*chars(how) {
                    "parked" => format!(
                        "the workflow {key} is parked after {why}: fix the cause, then run `synod workflow resume`"
                    ),
                    _ => format!(
                        "the workflow {key} has ended with error({why}), which no clause of on/1 matches"
                    ),
                };
                self.add_effect(Effect::requested(
                    "log",
                    &[Term::atom("warning"), Term::string(text)],
                )?)?;
            }
            (name, args) => return self.use_slot(name, args),
        }
        Ok(Reply::Done)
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
            let formal = Term::structure("domain_error", [Term::atom("workflow_key"), key.clone()]);
            return Err(Term::structure("error", [formal, Term::atom(why)]));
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

/// Returns 48 bits of a term's hash, which leaves room to count on from there.
fn digest(term: &Term) -> Result<i64, Ball> {
    let [a, b, c, d, e, f, ..] = *blake3::hash(&spelling::normal(&encoded(term)?)).as_bytes();
    Ok(i64::from_le_bytes([a, b, c, d, e, f, 0, 0]))
}
