//! The requests of the interpreter of workflows.

mod alternatives;
pub(super) mod faults;
mod layout;
mod loading;
mod mail;
mod slots;
mod step_requests;
mod steps;

use super::lists::Batch;
use super::{Host, Reply, cause, role, writes};
use crate::engine::request::WorkflowRequest as R;
use crate::frame::{self, Effect, Start, Trigger};
use crate::invariant::KEY_RULE;
use crate::terms::arguments::{arguments, chars, encoded, index, take};
use crate::terms::errors::Ball;
use crate::workflow::branch::exceeds;
use crate::workflow::{Compiled, Source, brief};
use layout::Slots;
pub(super) use slots::cause_of_activity;
pub(super) use step_requests::deadline_note;
use steps::Steps;
use synod_core::agenda::workflow_in;
use synod_core::level::Level;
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
    compiled: Option<Compiled>,
    slots: Slots,
    pub(super) steps: Steps,
}

impl Workflows {
    /// Whether the program has workflows, and no rule for the keys of other events.
    pub(super) fn have_only_keys(&self) -> bool {
        self.compiled.as_ref().is_some_and(|it| !it.source.has((KEY_RULE, 2)))
    }
}

pub(super) fn request(host: &mut Host, request: R<'_>) -> Result<Reply, Ball> {
    if let R::IsOwn(agent, what) = &request {
        // A program without workflows has no facts of them to remove.
        let is_needed =
            host.workflows.compiled.is_some() || what.predicate() != Some(("expire", 0));
        return Ok((agent.predicate() == Some((role::agent(&host.start), 0)) && is_needed).into());
    }
    let Some(program) = &host.workflows.compiled else {
        return loading::load_workflows(host, request);
    };
    let term = match request {
        R::Kind(Term::Atom(module), name, arity) => {
            program.kind(module, (&chars(name), index(arity)?))
        }
        R::IsLocal(name, arity) => {
            return Ok(program.source.is_local((&chars(name), index(arity)?)).into());
        }
        R::Rules(Term::Atom(module), name, arity) => {
            Term::List(program.rules(module, (&chars(name), index(arity)?)).to_vec())
        }
        R::Module => Term::atom(&*program.source.main),
        R::Handlers => Term::List(program.handlers.clone()),
        // Short, so that it tells nothing about work that is encrypted.
        R::Digest(term) => Term::Integer(digest(term)? & 0xffff),
        R::LongDigest(term) => Term::Integer(digest(term)?),
        R::Fits(term) => return Ok((encoded(term)?.len() <= MAX_STORED_BYTES).into()),
        R::Shown(goal) if exceeds(goal, MAX_SHOWN_BYTES) => brief(goal),
        R::Shown(goal) => take(goal),
        R::IsCurrent => {
            return Ok(has_current_workflows(&host.batch).into());
        }
        R::IsFifth => return Ok(has_fifth_level(host).into()),
        R::MayCompensate(rest) => return Ok(program.may_compensate(rest).into()),
        R::HasHolder => {
            return Ok((has_current_workflows(&host.batch) && host.run.recorded.is_none()).into());
        }
        // No program sees this time, so it is no reason for `explore/2` to try more orders.
        R::Time => cause::event_seconds(host)?,
        R::Locates => return Ok(faults::is_wanted(host).into()),
        R::IsLoaded => return Ok(Reply::Done),
        R::MayStart(key, goal) => {
            return host
                .workflows
                .slots
                .check_start(&program.source, key, goal)
                .map(|()| Reply::Done);
        }
        R::MayLink(one, other) => {
            return host.workflows.slots.check_link(one, other).map(|()| Reply::Done);
        }
        R::Warn(how, key, ending) => {
            return warn(host, &chars(how), key, ending).map(|()| Reply::Done);
        }
        R::Stamp(_) | R::Remember(..) | R::Recall(..) => return mail::use_memo(host, request),
        request => return step_requests::carry_out_step(host, request),
    };
    Ok(Reply::Term(term))
}

fn warn(host: &mut Host, how: &str, key: &Term, ending: &Term) -> Result<(), Ball> {
    let why = brief(arguments(ending).first().unwrap_or(ending));
    let text = match how {
        "parked" => format!(
            "the workflow {key} is parked after {why}: fix the cause, then run `synod workflow resume`"
        ),
        _ => format!(
            "the workflow {key} has ended with error({why}), which no clause of on/1 matches"
        ),
    };
    writes::add_effect(host, Effect::Log { level: frame::Level::Warning, text })
}

/// Whether a step follows the second version of workflows. A past step of version 0.4.0 does not: the log has only the triggers
/// that it has caused then.
fn has_current_workflows(batch: &Batch) -> bool {
    let past = batch.handled_trigger().and_then(Trigger::position);
    past.is_none_or(|it| !(1..Level::FOURTH.0).contains(&it.committed_level))
}

/// Returns whether a trigger is for a workflow of this agent; `None` if it is for `on/1`.
pub(super) fn is_own_workflow(start: &Start, trigger: &Trigger) -> Option<bool> {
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
    Some(shape::predicate(workflow_in(term)?[0]) == Some((role::agent(start), 0)))
}

/// Returns 48 bits of a term's hash, which leaves room to count on from there.
fn digest(term: &Term) -> Result<i64, Ball> {
    let [a, b, c, d, e, f, ..] = *blake3::hash(&spelling::normal(&encoded(term)?)).as_bytes();
    Ok(i64::from_le_bytes([a, b, c, d, e, f, 0, 0]))
}

/// Whether no member can run Synod 0.5.0, and the run does not repeat one from that time, whose writes it has to match.
pub(super) fn has_fifth_level(host: &Host) -> bool {
    let past = host.batch.handled_trigger().and_then(Trigger::position);
    (host.facts.level >= Level::FIFTH.0 || host.run.recorded.is_some())
        && past.is_none_or(|it| !(1..Level::FIFTH.0).contains(&it.committed_level))
}
