//! The evaluator and the machine take turns with the handlers of a list.

use super::MAX_LIST;
use crate::engine::evaluator::{Beyond, Evaluator, Handled};
use crate::engine::host::callers::Turn;
use crate::engine::host::calls::print;
use crate::engine::host::fallback::Fallback;
use crate::engine::host::{Host, Reply};
use crate::engine::run::Phase;
use crate::frame::Trigger;
use crate::terms::arguments::arguments;
use std::ops::Range;
use synod_core::agenda::WORKFLOW;
use synod_term::Term;

/// The most handlers of a list that a machine runs whose host calls are text. They take several times as long, and a conflict
/// repeats them. It does not hold where commits are slow, nor in a replay, whose later lists would lack the writes of the first.
const MAX_MACHINES: usize = 64;

/// Whether a trigger needs no program.
fn is_for_host(trigger: &Trigger) -> bool {
    matches!(trigger, Trigger::PastWrites { .. })
}

impl Host {
    /// Runs handlers without the machine, up to the first one that needs it.
    pub(super) fn evaluate_list(&mut self) {
        let Some(mut evaluator) = self.evaluator.take() else { return };
        while self.run.phase == Phase::Handler && self.batch.ended < self.batch.len {
            let trigger = &self.batch.items[self.batch.first + self.batch.ended];
            let term = (!trigger.properties().is_alone && !is_for_host(trigger))
                .then(|| trigger.value().decode());
            let is_own_workflow = self.is_own_workflow(trigger);
            let Some(trigger) = term.flatten().map(|it| self.native(it)) else { break };
            let handled = match arguments(&trigger) {
                [goal] if self.is_past_call() => self.evaluate_once(&mut *evaluator, goal),
                _ if is_own_workflow == Some(false) => Ok(Handled::Skipped),
                _ if is_own_workflow == Some(true) => {
                    self.evaluate_once(&mut *evaluator, &Term::structure(WORKFLOW, [trigger]))
                }
                _ => evaluator.handle(&trigger, self),
            };
            let turn = self.batch.callers.turn();
            if turn == Turn::Next {
                self.run.refusal = None;
                self.undo_handler();
                self.cut_list();
                break;
            }
            let has_refused = handled.is_ok() && self.run.refusal.is_some();
            // The machine reports an error, and finds its place.
            let fallback = match handled {
                Err(_) => Some(Fallback::Call(evaluator.culprit())),
                Ok(_) if has_refused => None,
                Ok(Handled::Threw) => Some(Fallback::Error),
                Ok(Handled::Failed) => Some(Fallback::Failure),
                Ok(Handled::Skipped) => self.why_unhandled().map(|_| Fallback::Failure),
                Ok(Handled::Succeeded) => self.violation().map(|_| Fallback::Error),
            };
            if fallback.is_some() {
                (self.fallback, self.run.refusal) = (fallback, None);
                self.undo_handler();
                self.taking.rewind(true);
                self.start_run();
                break;
            }
            let output = evaluator.take_output();
            if has_refused || !output.is_empty() {
                print(output.as_bytes());
                match self.handler_ended(None) {
                    Ok(Reply::Done) => continue,
                    _ => break,
                }
            }
            let hides_change = self.batch.ended > 0 && self.facts.watched.hides_change();
            let (note, lacks_room) = self.draft_note(false);
            if hides_change || lacks_room {
                self.undo_handler();
                self.end_list();
                break;
            }
            self.batch.ended += 1;
            self.end_record(note);
            if handled == Ok(Handled::Skipped) {
                self.note_skipped();
            }
            if self.outdates_rest() {
                self.end_batch();
                break;
            }
            if turn == Turn::Alone {
                self.cut_list();
                break;
            }
            self.start_handler();
        }
        self.evaluator = Some(evaluator);
    }

    fn evaluate_once(
        &mut self,
        evaluator: &mut dyn Evaluator,
        goal: &Term,
    ) -> Result<Handled, Beyond> {
        match evaluator.call(goal, &Term::atom("v"), self) {
            Ok(true) => {
                evaluator.end(self);
                Ok(Handled::Succeeded)
            }
            Ok(false) => Ok(Handled::Failed),
            Err(_) if evaluator.thrown().is_some() => Ok(Handled::Threw),
            Err(beyond) => Err(beyond),
        }
    }

    /// Returns the next triggers for the machine. It gets one, and twice as many each time that the evaluator takes none between.
    pub(super) fn machine_turn(&mut self, has_evaluated: bool) -> Range<usize> {
        let batch = &mut self.batch;
        batch.turn_len = match (&self.evaluator, has_evaluated) {
            (None, _) => MAX_LIST,
            (_, true) => 1,
            (_, false) => (batch.turn_len * 2).clamp(1, MAX_MACHINES),
        };
        let is_bounded = self.start.swi.is_none() && !batch.is_fixed && !batch.was_commit_slow;
        let left = MAX_MACHINES.saturating_sub(batch.in_machine);
        if is_bounded && batch.turn_len >= left {
            batch.len = batch.len.min(batch.ended + left);
        }
        let rest = &batch.items[batch.first + batch.ended..batch.first + batch.len];
        let count = rest.iter().take(batch.turn_len).take_while(|it| !is_for_host(it)).count();
        batch.in_machine += count;
        batch.has_rest = batch.ended + count < batch.len;
        let turn = batch.first + batch.ended..batch.first + batch.ended + count;
        let counted =
            batch.items[turn.clone()].iter().filter(|it| !it.properties().is_alone).count();
        self.report_fallback(counted);
        turn
    }
}
