//! The evaluator and the machine take turns with the handlers of a list.

use super::{count_handler, end_record, handler_ended, start_handler, start_run, violation};
use crate::engine::evaluator::{Beyond, Evaluator, Handled};
use crate::engine::host::callers::Turn;
use crate::engine::host::fallback::Fallback;
use crate::engine::host::lists::is_for_host;
use crate::engine::host::notes::NoteWriter;
use crate::engine::host::open_calls::print;
use crate::engine::host::{Host, Reply, later_subjects, past_writes, role, workflows};
use crate::engine::run::Phase;
use crate::terms::arguments::arguments;
use synod_core::agenda::WORKFLOW;
use synod_term::Term;

/// Runs handlers without the machine, up to the first one that needs it.
pub(super) fn evaluate_list(host: &mut Host) {
    let Some(mut evaluator) = host.evaluator.take() else { return };
    while host.run.phase == Phase::Handler && host.batch.has_handlers_left() {
        let trigger = &host.batch.list()[host.batch.ended()];
        let term = (!trigger.properties().is_alone && !is_for_host(trigger))
            .then(|| trigger.value().decode());
        let is_own_workflow = workflows::is_own_workflow(&host.start, trigger);
        let Some(trigger) = term.flatten().map(|it| role::native(host.has_spellings, it)) else {
            break;
        };
        let handled = match arguments(&trigger) {
            [goal] if host.batch.is_past_call() => evaluate_once(host, &mut *evaluator, goal),
            _ if is_own_workflow == Some(false) => Ok(Handled::Skipped),
            _ if is_own_workflow == Some(true) => {
                evaluate_once(host, &mut *evaluator, &Term::structure(WORKFLOW, [trigger]))
            }
            _ => evaluator.handle(&trigger, host),
        };
        let turn = host.handler.callers.turn();
        if turn == Turn::Next {
            host.run.refusal = None;
            host.handler.undo(&mut host.run, &mut host.facts);
            host.batch.cut_list();
            break;
        }
        let has_refused = handled.is_ok() && host.run.refusal.is_some();
        let is_plain = is_own_workflow.is_none() && !host.batch.is_past_call() && !has_refused;
        if is_plain && let Some(why) = final_failure(host, &*evaluator, &handled) {
            print(evaluator.take_output().as_bytes());
            match handler_ended(host, Some(why)) {
                Ok(Reply::Done) => continue,
                _ => break,
            }
        }
        // The machine reports an error, and finds its place.
        let fallback = match handled {
            Err(_) => Some(Fallback::Call(evaluator.culprit())),
            Ok(_) if has_refused => None,
            Ok(Handled::Threw) => Some(Fallback::Error),
            Ok(Handled::Failed) => Some(Fallback::Failure),
            Ok(Handled::Skipped) => host.batch.why_unhandled().map(|_| Fallback::Failure),
            Ok(Handled::Succeeded) => violation(host)
                .or_else(|| later_subjects::settle(host).err())
                .map(|_| Fallback::Error),
        };
        if let Some(why) = fallback {
            let has_failed = !matches!(why, Fallback::Call(_));
            host.fallbacks.blame(why);
            host.run.refusal = None;
            host.handler.undo(&mut host.run, &mut host.facts);
            host.taking.rewind(true);
            host.costs.restart_run();
            start_run(host);
            if has_failed {
                host.handler.note_earlier_failure();
            }
            break;
        }
        let output = evaluator.take_output();
        if has_refused || !output.is_empty() {
            print(output.as_bytes());
            match handler_ended(host, None) {
                Ok(Reply::Done) => continue,
                _ => break,
            }
        }
        let hides_change = !host.batch.is_first() && host.facts.watched.hides_change();
        let (note, lacks_room) = NoteWriter::of(host).draft_note(host.handler.mark(), false);
        if hides_change || lacks_room {
            host.handler.undo(&mut host.run, &mut host.facts);
            host.batch.end_list();
            break;
        }
        count_handler(host, false, handled == Ok(Handled::Skipped));
        end_record(&mut host.facts, &mut host.run, &mut host.batch, &mut host.taking, note);
        if handled == Ok(Handled::Skipped) {
            host.batch.note_skipped();
        }
        if host.batch.outdates_rest(&host.run, host.handler.mark()) {
            host.batch.end_batch();
            break;
        }
        if turn == Turn::Alone || host.batch.is_overdue() {
            host.batch.cut_list();
            break;
        }
        start_handler(host);
    }
    host.evaluator = Some(evaluator);
}

/// Returns why a handler has not succeeded, unless the machine is to run it again. In a flood of bad events there is no time to
/// find places, and a second run would only make each of them several times as dear as a good one.
fn final_failure(
    host: &mut Host,
    evaluator: &dyn Evaluator,
    handled: &Result<Handled, Beyond>,
) -> Option<String> {
    let why = match handled {
        Ok(Handled::Failed) if host.locating.is_exhausted() => {
            host.handler.note_failure();
            "failed".to_owned()
        }
        Ok(Handled::Threw) if host.locating.is_exhausted() => evaluator.thrown()?.to_string(),
        _ => return None,
    };
    host.handler.note_failure_in_evaluator();
    Some(why)
}

fn evaluate_once(
    host: &mut Host,
    evaluator: &mut dyn Evaluator,
    goal: &Term,
) -> Result<Handled, Beyond> {
    match evaluator.call(goal, &Term::atom("v"), host) {
        Ok(true) => {
            evaluator.end(host);
            Ok(Handled::Succeeded)
        }
        Ok(false) => Ok(Handled::Failed),
        Err(_) if evaluator.thrown().is_some() => Ok(Handled::Threw),
        Err(beyond) => Err(beyond),
    }
}

/// Handles the past writes that are next in the list. Returns whether there were any.
pub(super) fn carry_over_list(host: &mut Host) -> bool {
    let before = host.batch.ended();
    while host.batch.has_handlers_left() {
        let Some(failed) = past_writes::carry_over(host) else { break };
        if !matches!(handler_ended(host, failed.err()), Ok(Reply::Done)) {
            break;
        }
    }
    host.batch.ended() > before
}
