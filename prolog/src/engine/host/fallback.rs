//! Why Scryer runs a handler or a goal in place of the evaluator. The node counts the reasons for the agent's status.
//! The caller notes a reason whenever the evaluator gives up, and has the last one reported when the machine takes
//! over.

use crate::engine::link::Link;
use crate::frame::FromEngine;
use crate::terms::errors::{self, Ball};

#[derive(Debug)]
pub(super) enum Fallback {
    /// The program has no evaluator, for this reason.
    Program(String),
    /// The evaluator has given up, within the call of this predicate if it knows one.
    Call(Option<String>),
    /// The handler or goal has thrown an error, or has broken an invariant.
    Error,
    /// The handler has failed.
    Failure,
    /// The host cannot read the goal, or judge who may call it, or count its inferences.
    Goal,
    /// It cannot write an answer.
    Answer,
    /// A query has printed something, and may have more answers.
    Output,
}

impl Fallback {
    /// The words for users, which `docs/concepts/engines.md` lists.
    fn reason(&self) -> &str {
        match self {
            Self::Program(reason) | Self::Call(Some(reason)) => reason,
            Self::Call(None) => "other",
            Self::Error => "an error",
            Self::Failure => "a failed handler",
            Self::Goal => "the form of a goal",
            Self::Answer => "the text of an answer",
            Self::Output => "output between answers",
        }
    }
}

/// The error of a handler or a transaction that has failed or thrown in the evaluator, and then succeeds in the machine.
pub(super) fn contradiction() -> Ball {
    errors::system(
        "this has failed in the evaluator, and succeeded when Scryer ran it again to find the line. Nothing was committed. \
         That is a fault of Synod: please report it",
    )
}

/// The reason for the handlers and goals that the machine gets next, if there is one.
#[derive(Debug, Default)]
pub(super) struct Fallbacks {
    why: Option<Fallback>,
}

impl Fallbacks {
    pub(super) fn blame(&mut self, why: Fallback) {
        self.why = Some(why);
    }

    /// Tells the node that the machine gets so many handlers or goals.
    pub(super) fn report(&self, link: &mut Link, count: usize) {
        let Some(why) = &self.why else { return };
        let frame = FromEngine::Fallback { reason: why.reason().to_owned() };
        (0..count).for_each(|_| link.send_later(&frame));
    }
}
