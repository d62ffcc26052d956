//! The requests by which the interpreter begins and ends the steps of workflows ([`super::steps`]).

use super::{alternatives, has_current_workflows, slots};
use crate::engine::host::{Host, Reply, cause, invariants};
use crate::engine::request::WorkflowRequest as R;
use crate::frame::Trigger;
use crate::terms::arguments::{index, is_true, number, take};
use crate::terms::errors::{self, Ball};
use synod_core::agenda::Entry;
use synod_term::Term;

pub(super) fn carry_out_step(host: &mut Host, request: R<'_>) -> Result<Reply, Ball> {
    let steps = &mut host.workflows.steps;
    match request {
        R::BeginSearch(prints) => {
            host.workflows.steps.begin_search(
                &mut host.facts,
                &host.run,
                &host.handler,
                &mut host.output,
                is_true(prints),
            );
            return Ok(true.into());
        }
        R::Searched => {
            let has_written = steps.has_search_acted(&host.facts, &host.run);
            return alternatives::describe_search(
                &mut host.facts,
                &host.workflows.slots,
                &host.workflows.steps,
                has_written,
            )
            .map(Reply::Term);
        }
        R::HasChanged(read) => {
            return alternatives::have_other_answers(&mut host.facts, read).map(Reply::from);
        }
        R::UndoSearch => {
            host.workflows.steps.undo_search(&mut host.facts, &mut host.run, &mut host.handler)
        }
        R::EndSearch => host.workflows.steps.end_search(
            &mut host.facts,
            &mut host.run,
            &mut host.handler,
            &mut host.output,
        )?,
        R::BeginTrigger => steps.begin_trigger(host.facts.savepoint().bytes()),
        R::EndTrigger => slots::remove_unused_parts(host)?,
        R::Spend => {
            let has_room = steps.spend(host.facts.savepoint().bytes());
            return Ok((has_room || !has_current_workflows(&host.batch)).into());
        }
        R::Step(key, trace) => {
            steps.begin_step(take(key), number(trace)?);
            host.run.memo = Default::default();
            // The budget bounds the steps of a trigger, so each can have the whole time limit.
            if has_current_workflows(&host.batch) && host.run.recorded.is_none() {
                host.watchdog.start_timer();
            }
            let level = host.run.nesting();
            host.run.begin_nested(&host.facts);
            return Ok(Reply::Term(Term::integer(level)));
        }
        R::RunningKey => {
            let outside = || errors::permission("start", "child", Term::atom("outside_workflow"));
            return steps.running().map(|it| Reply::Term(it.0.clone())).ok_or_else(outside);
        }
        // A refusal or a broken invariant would otherwise undo the whole handler, and lose its trigger.
        R::Keep(level) => {
            steps.end_step();
            host.run.check_unrefused()?;
            invariants::check_invariants(host, host.run.nested_since(index(level)?))?;
            host.run.keep_nested(index(level)?);
        }
        R::Undo(level) => {
            steps.abandon_step();
            (host.run.refusal, host.facts.calls) = (None, None);
            host.run.roll_back_nested(&mut host.facts, index(level)?);
        }
        request => return slots::use_slot(host, request),
    }
    Ok(Reply::Done)
}

/// Returns the note for a deadline of `after/1`. It counts from the commit, which may be long after the trigger.
pub(in crate::engine::host) fn deadline_note(host: &mut Host, entry: Entry) -> Result<Term, Ball> {
    if !has_current_workflows(&host.batch) {
        return Ok(entry.note());
    }
    let delay = entry.due.saturating_sub(cause::position(host)?.time);
    let past = host.batch.handled_trigger().and_then(Trigger::position);
    Ok(match past.map(|it| it.committed_at).filter(|it| *it > 0) {
        Some(time) => Entry { due: time + delay, ..entry }.note(),
        None if host.batch.repeats_runs(&host.start) => entry.note(),
        None => entry.delayed_note(delay),
    })
}
