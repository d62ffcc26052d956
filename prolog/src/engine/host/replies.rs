//! `reply/1` and `refuse/1`. Both become notes, of which the node keeps those that a sender waits for.

use super::{Host, Reply};
use crate::engine::run::{Mark, Phase};
use crate::frame::Trigger;
use crate::terms::arguments::encoded_within;
use crate::terms::errors::{self, Ball};
use synod_core::kb::Position;
use synod_core::replies::{Ending, Report};
use synod_term::Term;

/// The most bytes of a reply or a refusal. Sealed, it still has to be a term.
const MAX_REPLY_BYTES: usize = 512 << 10;

impl Host {
    pub(super) fn reply(&mut self, term: Term) -> Result<(), Ball> {
        check(&term)?;
        match &mut self.run.recorded {
            Some(recorded) => recorded.push(Term::structure("reply", [term])),
            None => self.note_ending(Ending::Replied, term)?,
        }
        Ok(())
    }

    /// Keeps the running handler or transaction from committing, whatever it catches.
    pub(super) fn refuse(&mut self, why: Term) -> Result<(), Ball> {
        if !matches!(self.run.phase, Phase::Handler | Phase::Transaction) {
            return check(&why);
        }
        let checked = check(&why);
        self.run.refusal.get_or_insert(checked.clone().map(|()| why));
        checked
    }

    /// Throws again for what has caught its refusal.
    pub(super) fn check_unrefused(&self) -> Result<(), Ball> {
        let Some(why) = self.run.refusal.clone() else { return Ok(()) };
        Err(Term::structure("refused", [why?]))
    }

    /// Rolls a handler back to its mark if it has refused. Returns its failure, which only the refusal of a past call is.
    pub(super) fn settle_refusal(
        &mut self,
        mark: Option<Mark>,
        failed: Option<String>,
    ) -> Option<String> {
        let (Some(why), Some(mark)) = (self.run.refusal.take(), mark) else { return failed };
        self.run.roll_back(&mut self.facts, mark);
        if self.is_past_call() {
            let refused = why.map(|why| Term::structure("refused", [why]));
            return Some(refused.unwrap_or_else(|ball| ball).to_string());
        }
        let ball = why.and_then(|why| self.note_ending(Ending::Refused, why)).err()?;
        self.note_error(&ball);
        Some(ball.to_string())
    }

    /// Ends a handler of a test, and keeps only its last reply. Replies whether it has refused.
    pub(super) fn end_tested_handler(&mut self) -> Result<Reply, Ball> {
        let refusal = self.run.refusal.take().transpose()?;
        let has_refused = refusal.is_some();
        if let Some(recorded) = &mut self.run.recorded {
            let own = self.run.recorded_earlier.min(recorded.len())..;
            let reply = recorded.extract_if(own, |it| it.predicate() == Some(("reply", 1))).last();
            recorded.extend(refusal.map(|why| Term::structure("refuse", [why])).or(reply));
            self.run.recorded_earlier = recorded.len();
        }
        Ok(has_refused.into())
    }

    fn note_ending(&mut self, ending: Ending, term: Term) -> Result<(), Ball> {
        let Some(Trigger::Event { position, .. }) = self.batch.handled_trigger() else {
            return Ok(());
        };
        let event = Position { index: position.index, n: position.n };
        self.facts.note(&Report { event, ending, term }.note())
    }
}

fn check(term: &Term) -> Result<(), Ball> {
    match term {
        Term::Var(_) => Err(errors::error(Term::atom("instantiation_error"))),
        term => encoded_within(term, MAX_REPLY_BYTES, "reply_bytes").map(drop),
    }
}
