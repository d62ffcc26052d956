//! Hands commands to the order thread.
//!
//! A command that is in the log cannot be taken back, so [`Proposer`] first checks that this member may write it, seals
//! what it says of subjects, and checks its level. A caller that gets no outcome must assume that the command may still
//! be applied, and send only the same bytes again.

use super::feed::Feed;
use super::latency::Latency;
use super::levels::Levels;
use super::order_thread::{Entrance, OrderInput};
use super::proposal::Pending;
use super::shared::Shared;
use super::subjects::SpaceSubjects;
use super::voters::Voters;
use super::{Ended, NotProposed, Reply, Unavailable};
use bytes::Bytes;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::mpsc::SendError;
use std::time::Instant;
use synod_api::{Code, ErrorBody, Reason, error};
use synod_core::apply::Refusal;
use synod_core::command::Command;
use synod_core::level::Level;
use synod_core::member::Input;
use synod_core::runs::encode_fitted;
use synod_core::subject::SealError;
use synod_store::folder::require_level;
use tokio::sync::oneshot;

/// The room on the disk that a command may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Room {
    /// What is above the reserve.
    Usual,
    /// The reserve as well, for the small commands that get a space out of this state.
    Reserve,
}

/// The way of this node's commands into a space's log.
pub struct Proposer {
    shared: Arc<Shared>,
    feed: Arc<Feed>,
    subjects: Arc<SpaceSubjects>,
    order: Entrance,
    levels: Levels,
    voters: Voters,
    latency: Latency,
    has_raised: Mutex<bool>,
}

impl Proposer {
    pub(super) fn new(
        shared: Arc<Shared>,
        feed: Arc<Feed>,
        subjects: Arc<SpaceSubjects>,
        order: Entrance,
    ) -> Self {
        let levels = Levels::new(Arc::clone(&shared), Arc::clone(&feed));
        let voters = Voters::new(Arc::clone(&shared), order.mailbox.clone());
        Self {
            shared,
            feed,
            subjects,
            order,
            levels,
            voters,
            latency: Latency::default(),
            has_raised: false.into(),
        }
    }

    /// How long commits have taken.
    pub(super) fn latency(&self) -> &Latency {
        &self.latency
    }

    /// Proposes a command, with what it says of subjects sealed. The result is sent to `reply`, unless this returns an error.
    pub fn propose(&self, command: Bytes, reply: Reply) -> Result<(), NotProposed> {
        match self.shared.restrictions().check_writes() {
            // `check_proposer` knows which commands an unconfirmed space takes.
            Ok(()) | Err(Unavailable::Unconfirmed(_)) => self.propose_on_any_disk(command, reply),
            Err(why) => Err(why.into()),
        }
    }

    /// As [`Self::propose`], for callers that have decided whether writes are allowed.
    fn propose_on_any_disk(&self, command: Bytes, reply: Reply) -> Result<(), NotProposed> {
        self.check_proposer(&command)?;
        let command = Command::compressed_if_of_workflows(self.sealed(command)?);
        self.provide_level(&command)?;
        self.enqueue(command, reply)
    }

    fn enqueue(&self, command: Bytes, reply: Reply) -> Result<(), NotProposed> {
        if command.len() > synod_core::command::MAX_COMMAND_BYTES {
            return Err(NotProposed::TooLarge);
        }
        let pending = Pending::try_new(&self.shared.pending, command.len(), reply);
        let pending = pending.ok_or(NotProposed::Busy)?;
        self.order.enter(Input::Propose(command, pending).into()).map_err(|e| {
            if let SendError(OrderInput::Member(Input::Propose(_, pending))) = e {
                pending.cancel();
            }
            NotProposed::Stopping
        })
    }

    fn sealed(&self, bytes: Bytes) -> Result<Bytes, NotProposed> {
        if !self.subjects.is_used() {
            return Ok(bytes);
        }
        // The keys are those of this index or of a later one.
        let applied = self.feed.applied();
        let Ok(command) = Command::decode(&bytes) else { return Ok(bytes) };
        match self.subjects.seal(command, applied) {
            Ok(sealed) => Ok(sealed.map_or(bytes, encode_fitted)),
            Err(why @ SealError::NoKeys) => Err(Unavailable::NoKeys(why.to_string()).into()),
            Err(SealError::Term(_)) => Err(NotProposed::TooLarge),
        }
    }

    /// Proposes a command and waits for the result. `None` means that the outcome is unknown.
    pub async fn commit(&self, command: &Command) -> Option<Ended> {
        self.commit_encoded(command.encode()).await
    }

    /// As [`Self::commit`], for an encoded command, which the caller may have to send again.
    pub async fn commit_encoded(&self, command: Bytes) -> Option<Ended> {
        self.commit_with_index(command).await.map(|(_, ended)| ended)
    }

    /// How long a commit takes, if that is slow and one has just succeeded.
    pub fn slow_commit(&self) -> Option<std::time::Duration> {
        self.latency.slow()
    }

    /// As [`Self::commit_encoded`], with the command's own index. That of its outcome is an earlier one if another
    /// command has used its number.
    pub async fn commit_with_index(&self, command: Bytes) -> Option<(Option<u64>, Ended)> {
        if !Command::may_change_members(&command) {
            // A new space gets its level in a moment.
            self.levels.has_level(Level::WRITABLE).await;
        }
        let (begun, (sender, ended)) = (Instant::now(), oneshot::channel());
        match self.propose(command, Reply::Once(sender)) {
            Ok(()) => {
                let ended = ended.await.ok();
                if let Some((_, Ended::Applied(_))) = ended {
                    self.latency.add(begun.elapsed());
                }
                ended
            }
            Err(why) => Some((None, Ended::NotProposed(why))),
        }
    }

    /// Refuses what this member may not propose.
    fn check_proposer(&self, command: &Bytes) -> Result<(), Unavailable> {
        // Only new members can confirm the space.
        if !Command::may_change_members(command) {
            self.voters.check_confirmed()?;
        }
        self.voters
            .check_unrestricted()
            .or_else(|why| synod_core::restricted::may_propose(command).then_some(()).ok_or(why))
    }

    /// Checks the level of a command that is about to be proposed.
    fn provide_level(&self, command: &Bytes) -> Result<(), NotProposed> {
        if self.shared.membership().level() == Level::SUPPORTED {
            return Ok(());
        }
        if self.shared.is_alone {
            return self.raise();
        }
        // The level rises only when all members support it, so those that do not must be removable.
        let least = match Command::decode(command) {
            Ok(it @ Command::Checkpoint(_)) => it.level(),
            Ok(it) if Command::may_change_members(command) => it.level(),
            decoded => decoded.map_or(Level::WRITABLE, |it| it.level().max(Level::WRITABLE)),
        };
        Ok(self.levels.check_level(least)?)
    }

    /// Raises a space without members. That waits for its first command, since only an empty space can import a log.
    fn raise(&self) -> Result<(), NotProposed> {
        // No command may overtake this one.
        let mut has_raised = self.has_raised.lock();
        if !*has_raised {
            let (level, last_id) = (Level::SUPPORTED, self.shared.membership().last_id());
            let promised = require_level(self.shared.disk().root(), level);
            promised.map_err(|e| Unavailable::DiskFull(e.to_string()))?;
            self.enqueue(
                Command::Raise { level, last_id }.encode(),
                Reply::Once(oneshot::channel().0),
            )?;
            *has_raised = true;
        }
        Ok(())
    }

    /// Looks at the disk, and returns why writes are refused if that is for lack of room.
    pub fn why_disk_is_low(&self) -> Option<String> {
        self.shared.recheck_disk();
        match self.shared.restrictions().check_writes() {
            Err(Unavailable::DiskFull(why)) => Some(why),
            _ => None,
        }
    }

    /// Releases an agent. This small command may use the room that is kept free, since no other node could take over an
    /// agent that cannot write here. `None` means that the outcome is unknown.
    pub async fn release_agent(&self, agent: String, epoch: u64) -> Option<Ended> {
        self.commit_using(Room::Reserve, &Command::Release { agent, epoch }).await
    }

    /// As [`Self::commit`], with a choice of the room that the command may use.
    pub(super) async fn commit_using(&self, room: Room, command: &Command) -> Option<Ended> {
        if room == Room::Usual {
            return self.commit(command).await;
        }
        let (sender, ended) = oneshot::channel();
        let proposed = match self.shared.restrictions().check_writes() {
            Ok(()) | Err(Unavailable::DiskFull(_)) => {
                self.propose_on_any_disk(command.encode(), Reply::Once(sender))
            }
            Err(why) => Err(NotProposed::from(why)),
        };
        match proposed {
            Ok(()) => ended.await.ok().map(|(_, ended)| ended),
            Err(why) => Some(Ended::NotProposed(why)),
        }
    }

    /// Sets the time of the log to the present, on a person's word that the clocks are right.
    pub async fn correct_time(&self) -> Option<Ended> {
        self.shared.clock.believe();
        self.commit(&Command::CorrectTime).await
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
