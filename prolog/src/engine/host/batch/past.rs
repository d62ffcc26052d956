//! The triggers that stand for what clients have done: past calls, which run in place of `on/1`, and past writes.

use crate::engine::host::taking::EVENT_TIME;
use crate::engine::host::tape::Value;
use crate::engine::host::{Host, Reply};
use crate::frame::{End, ForkedMember, MemberResult, PastWrite, Trigger, What};
use crate::terms::arguments::{arguments, number};
use crate::terms::errors::{self, Ball};
use synod_core::kb::{self, Indicator};
use synod_term::Term;

/// Whether a trigger is a past call or past writes. Its failure has no place and makes no letter.
pub(super) fn is_of_client(trigger: &Trigger) -> bool {
    matches!(trigger, Trigger::PastCall { .. } | Trigger::PastWrites { .. })
}

impl Host {
    pub(in crate::engine::host) fn is_past_call(&self) -> bool {
        matches!(self.batch.handled_trigger(), Some(Trigger::PastCall { .. }))
    }

    pub(in crate::engine::host) fn is_part_of_past_writes(&self) -> bool {
        matches!(self.batch.handled_trigger(), Some(Trigger::PastWrites { is_part: true, .. }))
    }

    /// Returns who has made the running past call.
    pub(in crate::engine::host) fn past_caller(&self) -> Option<Term> {
        let Trigger::PastCall { caller, .. } = self.batch.handled_trigger()? else { return None };
        Term::decode_spelled(caller).ok().filter(|who| *who != Term::EMPTY)
    }

    /// Returns the time that the past run was told, if its record has one.
    pub(in crate::engine::host) fn past_event_time(&self) -> Option<u64> {
        let Value::Reply(Ok(time)) = self.taking.tape.peek(&EVENT_TIME)? else { return None };
        number(time).ok()
    }

    /// Handles the past writes that are next in the list. Returns whether there were any.
    pub(super) fn carry_over_list(&mut self) -> bool {
        let before = self.batch.ended;
        while self.batch.ended < self.batch.len {
            let Some(failed) = self.carry_over() else { break };
            if !matches!(self.handler_ended(failed.err()), Ok(Reply::Done)) {
                break;
            }
        }
        self.batch.ended > before
    }

    /// Makes the writes of the running trigger, if it has some. An error has no values, which may be about subjects.
    pub(in crate::engine::host) fn carry_over(&mut self) -> Option<Result<(), String>> {
        let Trigger::PastWrites { writes, .. } = self.batch.handled_trigger()? else { return None };
        let (writes, before) = (writes.clone(), self.facts.savepoint());
        let mut written = Vec::new();
        for PastWrite { what, fact } in &writes {
            let Some(of) = Indicator::of(fact) else { continue };
            if !written.contains(&of) {
                if !self.owns(&of) {
                    continue;
                }
                written.push(of.clone());
            }
            let fits = match what {
                What::Assertz => self.facts.add(kb::End::Last, fact).map(|()| true),
                What::Asserta => self.facts.add(kb::End::First, fact).map(|()| true),
                What::Retract => self.facts.retract_equal(fact),
            };
            let why = match fits.inspect_err(|ball| self.note_error(ball)) {
                Ok(true) => continue,
                Ok(false) => "a fact that was retracted is not there",
                Err(_) => "the writes are too large for one transaction",
            };
            return Some(Err(format!("{of}: {why}")));
        }
        Some(self.check_invariants(before).map_err(|ball| {
            let written: Vec<_> = written.iter().map(Indicator::to_string).collect();
            let name = invariant_in(&ball).unwrap_or_default();
            format!("{}: the writes break the invariant {name}", written.join(", "))
        }))
    }

    /// Whether the program declares a predicate, and has facts of its own for it.
    fn owns(&self, of: &Indicator) -> bool {
        let mut shared = self.start.alias.iter().flat_map(|alias| &alias.shared);
        self.facts.replica.predicates().any(|it| it == of)
            && !shared.any(|it| *it.name == *of.name && it.arity == of.arity)
    }

    /// If this is the fork of a past call, tells the engine how the call has ended, and ends.
    pub(super) fn end_forked_call(&mut self, failed: Option<&String>) {
        let (Some(pipe), Some(mark)) = (self.batch.to_parent.take(), self.batch.mark) else {
            return;
        };
        self.report_lacks();
        let end = failed.map_or(End::Done, |text| End::Error { text: text.clone(), term: None });
        let (answers, output, reads, has_asked_node) = Default::default();
        let result = match self.batch.has_passed_limit && self.batch.ended > 0 {
            true => MemberResult::Later,
            false => MemberResult::Ended { answers, end, output, reads, has_asked_node },
        };
        self.tell_parent(pipe, result, mark)
    }

    /// Does what the fork of a past call has done. The machine then ends the call as if it had succeeded.
    pub(in crate::engine::host) fn repeat_forked_call(&mut self, told: ForkedMember) {
        self.run.effects.extend(told.effects);
        let repeated = match told.result {
            MemberResult::Ended { end: End::Error { text, .. }, .. } => {
                self.batch.failure_of_fork = Some(text);
                return;
            }
            MemberResult::Ended { .. } => {
                told.writes.into_iter().try_for_each(|write| self.repeat_write(write))
            }
            _ => Err(errors::resource("transaction_size")),
        };
        let ball = repeated.inspect_err(|ball| self.note_error(ball)).err();
        self.batch.failure_of_fork = ball.map(|it| it.to_string());
    }
}

/// Returns the name of the invariant that an error is about, without the values in its arguments.
fn invariant_in(ball: &Ball) -> Option<&str> {
    let formal = arguments(ball).first()?;
    Some(arguments(formal).first()?.predicate()?.0)
}
