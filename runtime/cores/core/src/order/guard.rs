//! Checks of messages before Raft sees them.
//!
//! Raft trusts its peers, and panics if their messages contradict each other. The checks reject all such messages: a
//! heartbeat or a reply that refers to entries beyond the log's end, a vote while entries are being written to disk,
//! and a request to campaign while a snapshot is.
//!
//! Replies and reads are only accepted from members. The rest is accepted from any authenticated sender, since a member
//! that lags behind may not know new members yet, but has to follow them (Raft thesis §4.1) and vote for them.

use super::message::{self, Header};
use super::reads::STAMP_BYTES;
use super::types::{MessageError, Role};
use super::{MAX_MESSAGE_BYTES, Order};
use bytes::Bytes;
use raft::StateRole;
use raft::eraftpb::{Message, MessageType};

/// The maximum number of pending reads of other members.
const MAX_FOREIGN_READS: usize = 4096;

impl Order {
    /// Decodes and checks a message.
    pub(super) fn check_message(&self, from: u64, bytes: &Bytes) -> Result<Message, MessageError> {
        if bytes.len() > MAX_MESSAGE_BYTES {
            return Err(MessageError::TooLong(bytes.len()));
        }
        let (header, message) = message::decode(bytes)?;
        self.check_address(from, &header, &message)?;
        self.check_content(&message)?;
        Ok(message)
    }

    fn check_address(&self, from: u64, header: &Header, m: &Message) -> Result<(), MessageError> {
        if header.group != self.header.group {
            Err(MessageError::OtherGroup)
        } else if header.generation != self.header.generation {
            Err(MessageError::OtherGeneration(header.generation))
        } else if m.from != from || from == self.config.node {
            Err(MessageError::Forged { claimed: m.from })
        } else if m.to != self.config.node {
            Err(MessageError::Misdirected { to: m.to })
        } else {
            Ok(())
        }
    }

    /// The first entry in an append that contradicts a committed one of this log. Raft does not check this: it assumes
    /// that committed entries are the same everywhere, and confirms that it has them.
    fn contradicted_entry(&self, m: &Message) -> Option<u64> {
        let log = &self.raft.raft.raft_log;
        let differs = |(index, theirs): &(u64, u64)| {
            // The terms of compacted entries are unknown.
            let ours = log.term(*index).unwrap_or(0);
            *index <= log.committed && ours != 0 && ours != *theirs
        };
        let before = (m.index, m.log_term);
        let entries = m.entries.iter().map(|entry| (entry.index, entry.term));
        let mut all = std::iter::once(before).chain(entries);
        all.find(differs).map(|(index, _)| index)
    }

    fn check_content(&self, m: &Message) -> Result<(), MessageError> {
        let raft = &self.raft.raft;
        let ours = raft.raft_log.last_index();
        let within_log = |theirs| {
            if theirs <= ours { Ok(()) } else { Err(MessageError::BeyondLog { theirs, ours }) }
        };
        // Raft does not use the content of messages of an older term.
        let current = m.term >= raft.term;
        match m.get_msg_type() {
            MessageType::MsgRequestVote | MessageType::MsgRequestPreVote if !self.can_vote => {
                Err(MessageError::CannotVote)
            }
            // A former leader that is still a member may not know yet that its term is over.
            MessageType::MsgHeartbeat | MessageType::MsgAppend | MessageType::MsgSnapshot
                if self.members.is_sole_voter(self.config.node)
                    && (current || !self.members.contains(m.from)) =>
            {
                Err(MessageError::SecondLeader)
            }
            MessageType::MsgHeartbeat if current => within_log(m.commit),
            MessageType::MsgAppend if current && let Some(index) = self.contradicted_entry(m) => {
                Err(MessageError::Diverged { index })
            }
            MessageType::MsgAppend if !m.entries.is_empty() && self.is_full() => {
                Err(MessageError::Overloaded)
            }
            MessageType::MsgAppendResponse
            | MessageType::MsgHeartbeatResponse
            | MessageType::MsgRequestVoteResponse
            | MessageType::MsgRequestPreVoteResponse
                if !self.members.contains(m.from) =>
            {
                Err(MessageError::NotMember)
            }
            // A leader that has restarted may receive late replies about entries that it lost.
            MessageType::MsgAppendResponse
                if m.term == raft.term && self.role() == Role::Leader =>
            {
                within_log(m.index.max(m.reject_hint))
            }
            MessageType::MsgRequestVoteResponse
                if m.term == raft.term
                    && raft.state == StateRole::Candidate
                    && !self.is_log_on_disk() =>
            {
                Err(MessageError::Unexpected)
            }
            MessageType::MsgTimeoutNow if current && !self.may_campaign() => {
                Err(MessageError::Unexpected)
            }
            MessageType::MsgReadIndex if self.role() != Role::Leader => {
                Err(MessageError::Unexpected)
            }
            MessageType::MsgReadIndex if !self.members.contains(m.from) => {
                Err(MessageError::NotMember)
            }
            // With its stamp, the context must fit into a heartbeat.
            MessageType::MsgReadIndex
                if m.entries
                    .iter()
                    .any(|it| it.data.len() + STAMP_BYTES > message::MAX_CONTEXT_BYTES) =>
            {
                Err(MessageError::Unexpected)
            }
            MessageType::MsgReadIndex if raft.pending_read_count() >= MAX_FOREIGN_READS => {
                Err(MessageError::Overloaded)
            }
            _ => Ok(()),
        }
    }
}
