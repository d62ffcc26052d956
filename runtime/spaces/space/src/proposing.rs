//! Hands commands to the order thread.

use super::order_thread::OrderInput;
use super::proposal::Pending;
use super::{Ended, NotProposed, Reply, Space, Unavailable};
use bytes::Bytes;
use std::sync::mpsc::SendError;
use std::time::Instant;
use synod_api::{Code, ErrorBody, Reason, error};
use synod_core::apply::Refusal;
use synod_core::command::Command;
use synod_core::level::Level;
use synod_core::member::Input;
use synod_core::runs::encode_fitted;
use synod_core::subject::SealError;
use tokio::sync::oneshot;

impl Space {
    /// Proposes a command, with what it says of subjects sealed. The result is sent to `reply`, unless this returns an error.
    pub fn propose(&self, command: Bytes, reply: Reply) -> Result<(), NotProposed> {
        match self.check_writes() {
            // `check_proposer` knows which commands an unconfirmed space takes.
            Ok(()) | Err(Unavailable::Unconfirmed(_)) => self.propose_on_any_disk(command, reply),
            Err(why) => Err(why.into()),
        }
    }

    /// As [`Space::propose`], for callers that have decided whether writes are allowed.
    pub(super) fn propose_on_any_disk(
        &self,
        command: Bytes,
        reply: Reply,
    ) -> Result<(), NotProposed> {
        self.check_proposer(&command)?;
        let mut command = self.sealed(command)?;
        if self.level() >= Level::FOURTH {
            command = Command::compressed_if_of_workflows(command);
        }
        self.provide_level(&command)?;
        self.enqueue(command, reply)
    }

    pub(super) fn enqueue(&self, command: Bytes, reply: Reply) -> Result<(), NotProposed> {
        if command.len() > synod_core::command::MAX_COMMAND_BYTES {
            return Err(NotProposed::TooLarge);
        }
        let pending = Pending::try_new(&self.inner.shared.pending, command.len(), reply);
        let pending = pending.ok_or(NotProposed::Busy)?;
        self.inner.order.send(Input::Propose(command, pending).into()).map_err(|e| {
            if let SendError(OrderInput::Member(Input::Propose(_, pending))) = e {
                pending.cancel();
            }
            NotProposed::Stopping
        })
    }

    fn sealed(&self, bytes: Bytes) -> Result<Bytes, NotProposed> {
        if !self.inner.subjects.is_used() {
            return Ok(bytes);
        }
        // The keys are those of this index or of a later one.
        let applied = self.inner.feed.applied();
        let Ok(command) = Command::decode(&bytes) else { return Ok(bytes) };
        match self.inner.subjects.seal(&command, applied) {
            Ok(sealed) => Ok(sealed.map_or(bytes, encode_fitted)),
            Err(why @ SealError::NoKeys) => Err(Unavailable::NoKeys(why.to_string()).into()),
            Err(SealError::Term(_)) => Err(NotProposed::TooLarge),
        }
    }

    /// Proposes a command and waits for the result. `None` means that the outcome is unknown.
    pub async fn commit(&self, command: &Command) -> Option<Ended> {
        self.commit_encoded(command.encode()).await
    }

    /// As [`Space::commit`], for an encoded command, which the caller may have to send again.
    pub async fn commit_encoded(&self, command: Bytes) -> Option<Ended> {
        self.commit_with_index(command).await.map(|(_, ended)| ended)
    }

    /// How long a commit takes, if that is slow and one has just succeeded.
    pub fn slow_commit(&self) -> Option<std::time::Duration> {
        self.inner.latency.slow()
    }

    /// As [`Space::commit_encoded`], with the command's own index. That of its outcome is an earlier one if another
    /// command has used its number.
    pub async fn commit_with_index(&self, command: Bytes) -> Option<(Option<u64>, Ended)> {
        let (begun, (sender, ended)) = (Instant::now(), oneshot::channel());
        match self.propose(command, Reply::Once(sender)) {
            Ok(()) => {
                let ended = ended.await.ok();
                if let Some((_, Ended::Applied(_))) = ended {
                    self.inner.latency.add(begun.elapsed());
                }
                ended
            }
            Err(why) => Some((None, Ended::NotProposed(why))),
        }
    }
}

/// The error for the control API of a command that was refused.
pub fn refusal_error(why: &Refusal) -> ErrorBody {
    error(Code::Refused, explanation(why)).because(match why {
        Refusal::NoSession => Some(Reason::NoSession),
        Refusal::OutOfWindow => Some(Reason::OutOfWindow),
        _ => None,
    })
}

/// What a client is told of a refusal. The refusal's own text is part of exported logs, so it stays the same in every version.
fn explanation(why: &Refusal) -> String {
    match why {
        Refusal::Conflict(_) => "facts that the transaction read have changed: run it again",
        Refusal::TooOld => "the transaction read its facts too long ago: run it again",
        Refusal::StaleEpoch => "the agent has restarted or moved to another node meanwhile",
        Refusal::StaleCursor => "the agent's position in the log has changed meanwhile",
        Refusal::NoLetter => "the dead letter was dropped or handled meanwhile",
        Refusal::NoTicket => {
            "the ticket is unknown, expired, revoked or used: make another with `synod space ticket`"
        }
        Refusal::Removed => "this member was removed from the space: join with a new ticket",
        Refusal::StaleModule => "another version of the module was published meanwhile: try again",
        Refusal::Full(what) => return format!("the space is full: it has reached its limit of {what}"),
        Refusal::Malformed => "the write was aborted, or is not valid in this space",
        // Released clients recognise the first two by their text.
        Refusal::NoSession | Refusal::OutOfWindow | Refusal::NameTaken | Refusal::Unchecked(_) => {
            return why.to_string();
        }
    }
    .to_owned()
}

/// The error for the control API of a command that did not enter the log.
pub fn proposal_error(why: &NotProposed) -> ErrorBody {
    let code = match why {
        NotProposed::Busy => Code::Busy,
        NotProposed::TooLarge => Code::TooLarge,
        NotProposed::NoQuorum => Code::NoQuorum,
        NotProposed::Unavailable(why) => why.code(),
        NotProposed::Stopping => Code::Stopping,
    };
    error(code, why.to_string())
}
