//! What the model says of a command.

use synod_core::apply::{Outcome, Refusal};

/// The result of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Committed at this index, now or before.
    Committed(u64),
    /// Refused at this index, now or before.
    Refused(u64, Reason),
}

impl From<&Outcome> for Verdict {
    fn from(outcome: &Outcome) -> Self {
        let (index, refusal) = match outcome {
            Outcome::Committed(index) => return Self::Committed(*index),
            Outcome::Refused(index, refusal) => (*index, refusal),
        };
        let reason = match refusal {
            Refusal::Conflict(_) => Reason::Conflict,
            Refusal::TooOld => Reason::TooOld,
            Refusal::NoSession => Reason::NoSession,
            Refusal::OutOfWindow => Reason::OutOfWindow,
            Refusal::StaleEpoch => Reason::StaleEpoch,
            Refusal::StaleCursor => Reason::StaleCursor,
            Refusal::Full(_) => Reason::Full,
            Refusal::Malformed | Refusal::Unchecked(_) => Reason::Malformed,
            Refusal::NoLetter => Reason::NoLetter,
            Refusal::NoTicket => Reason::NoTicket,
            Refusal::NameTaken => Reason::NameTaken,
            Refusal::StaleModule => Reason::StaleModule,
            Refusal::Removed => Reason::Removed,
        };
        Self::Refused(index, reason)
    }
}

/// Why a command is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "as in `synod_core::apply::Refusal`")]
pub enum Reason {
    Conflict,
    TooOld,
    NoSession,
    NoLetter,
    NoTicket,
    NameTaken,
    StaleModule,
    Removed,
    OutOfWindow,
    StaleEpoch,
    StaleCursor,
    Full,
    Malformed,
}
