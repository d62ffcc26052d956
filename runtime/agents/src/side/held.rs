//! A run of a transaction of which nothing has left the node yet.

use crate::engine::{Engine, EngineError};
use crate::goal::frames::reply;
use synod_core::command::Draft;
use synod_prolog::frame::{Answer, Ask, Effect, FromEngine, Outcome};
use synod_term::{Term, shape};

#[derive(Default)]
pub(super) struct Held {
    pub(super) proposal: Option<(Draft, Vec<Option<Answer>>)>,
    pub(super) effects: Vec<Effect>,
    /// Whether it is about to do what cannot be held, such as calling another agent.
    pub(super) is_unfit: bool,
}

impl Held {
    /// Answers at once where the engine would wait for other nodes. Returns frames that are to be handled as always.
    pub(super) async fn filter(
        &mut self,
        engine: &mut Engine,
        frame: FromEngine,
    ) -> Result<Option<FromEngine>, EngineError> {
        use FromEngine::{Answers, Effects, Halted, Propose, Pull, Renew, Wants};
        match frame {
            FromEngine::Ask { ask: Ask::ReadIndex } => {
                engine.send(&reply(Ok(Term::Integer(0)))).await?
            }
            Propose { proposal, draft, effects, answers, .. } if self.proposal.is_none() => {
                self.proposal = Draft::read(&draft.into()).ok().map(|draft| (draft, answers));
                self.is_unfit = self.proposal.is_none();
                self.effects.extend(effects);
                // The goal ends with its commit, so it reads nothing that lacks these writes.
                engine.send_outcome(proposal, Outcome::Committed { index: engine.version }).await?;
            }
            Effects { effects, .. } => self.effects.extend(effects),
            Answers { .. } | Halted { .. } | Pull { .. } | Renew { .. } | Wants { .. } => {
                return Ok(Some(frame));
            }
            FromEngine::Ask { ask: Ask::About { ref what } }
                if shape::predicate(what) == Some(("time", 0)) =>
            {
                return Ok(Some(frame));
            }
            _ => self.is_unfit = true,
        }
        Ok(None)
    }
}
