//! `reply/1` and `refuse/1`. Both become notes, of which the node keeps those that a sender waits for.

use super::Reply;
use super::handler::Handler;
use super::lists::Batch;
use crate::engine::facts::Facts;
use crate::engine::run::{Phase, RunState};
use crate::frame::Trigger;
use crate::terms::arguments::encoded_within;
use crate::terms::errors::{self, Ball};
use synod_core::kb::Position;
use synod_core::replies::{Ending, Report};
use synod_term::Term;

/// The most bytes of a reply or a refusal. Sealed, it still has to be a term.
const MAX_REPLY_BYTES: usize = 512 << 10;

impl RunState {
    pub(super) fn reply(
        &mut self,
        facts: &mut Facts,
        batch: &Batch,
        term: Term,
    ) -> Result<(), Ball> {
        check(&term)?;
        match &mut self.recorded {
            Some(recorded) => recorded.push(Term::structure("reply", [term])),
            None => note_ending(facts, batch, Ending::Replied, term)?,
        }
        Ok(())
    }

    /// Keeps the running handler or transaction from committing, whatever it catches.
    pub(super) fn refuse(&mut self, why: Term) -> Result<(), Ball> {
        if !matches!(self.phase, Phase::Handler | Phase::Transaction) {
            return check(&why);
        }
        let checked = check(&why);
        self.refusal.get_or_insert(checked.clone().map(|()| why));
        checked
    }

    /// Throws again for what has caught its refusal.
    pub(super) fn check_unrefused(&self) -> Result<(), Ball> {
        let Some(why) = self.refusal.clone() else { return Ok(()) };
        Err(Term::structure("refused", [why?]))
    }

    /// Rolls a handler back to its mark if it has refused. Returns its failure, which only the refusal of a past call is.
    pub(super) fn settle_refusal(
        &mut self,
        facts: &mut Facts,
        batch: &Batch,
        handler: &mut Handler,
        failed: Option<String>,
    ) -> Option<String> {
        let (Some(why), Some(mark)) = (self.refusal.take(), handler.mark()) else { return failed };
        self.roll_back(facts, mark);
        if batch.is_past_call() {
            let refused = why.map(|why| Term::structure("refused", [why]));
            return Some(refused.unwrap_or_else(|ball| ball).to_string());
        }
        let ball = why.and_then(|why| note_ending(facts, batch, Ending::Refused, why)).err()?;
        handler.note_error(facts, &ball);
        Some(ball.to_string())
    }

    /// Ends a handler of a test, and keeps only its last reply. Replies whether it has refused.
    pub(super) fn end_tested_handler(&mut self) -> Result<Reply, Ball> {
        let refusal = self.refusal.take().transpose()?;
        let has_refused = refusal.is_some();
        if let Some(recorded) = &mut self.recorded {
            let own = self.recorded_earlier.min(recorded.len())..;
            let reply = recorded.extract_if(own, |it| it.predicate() == Some(("reply", 1))).last();
            recorded.extend(refusal.map(|why| Term::structure("refuse", [why])).or(reply));
            self.recorded_earlier = recorded.len();
        }
        Ok(has_refused.into())
    }
}

fn note_ending(facts: &mut Facts, batch: &Batch, ending: Ending, term: Term) -> Result<(), Ball> {
    let Some(Trigger::Event { position, .. }) = batch.handled_trigger() else {
        return Ok(());
    };
    let event = Position { index: position.index, n: position.n };
    facts.note(&Report { event, ending, term }.note())
}

fn check(term: &Term) -> Result<(), Ball> {
    match term {
        Term::Var(_) => Err(errors::error(Term::atom("instantiation_error"))),
        term => encoded_within(term, MAX_REPLY_BYTES, "reply_bytes").map(drop),
    }
}
