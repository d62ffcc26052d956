//! The probation of a member that may have been started from an old copy of its data.
//!
//! Such a member has forgotten entries that it acknowledged, so its vote could elect a leader that lacks them. It
//! withholds its vote until it follows a leader, or until it knows where the logs of all other voters end: it then
//! supports only a log that is as long as theirs. Without a leader each voter says that in its pre-votes, which change
//! nothing, so a member on probation sends them, too. The caller shows it each message before Raft sees that.

use super::members::Members;
use super::types::Position;
use raft::eraftpb::{Message, MessageType};
use std::collections::BTreeMap;

/// The probation of a member, if it is on one.
pub(super) struct Probation {
    node: u64,
    /// The term and the index at which the log of each other voter was last heard to end. `None` after the probation.
    ends: Option<BTreeMap<u64, (u64, u64)>>,
}

/// Where the member's own log ends, and whether all of it is on disk.
#[derive(Clone, Copy)]
pub(super) struct OwnLog {
    pub(super) last: Position,
    pub(super) is_on_disk: bool,
}

impl Probation {
    pub(super) fn new(node: u64, is_copy: bool) -> Self {
        Self { node, ends: is_copy.then(BTreeMap::new) }
    }

    pub(super) fn is_on(&self) -> bool {
        self.ends.is_some()
    }

    /// Learns from a message that has passed the guard. `term` is this member's. Returns whether Raft may see the message.
    pub(super) fn passes(
        &mut self,
        m: &Message,
        term: u64,
        log: OwnLog,
        members: &Members,
    ) -> bool {
        let Some(ends) = &mut self.ends else { return true };
        match m.get_msg_type() {
            // This log has all that earlier leaders have committed. Had it lost something that this one has committed
            // with its help, the guard would have refused the heartbeat.
            MessageType::MsgHeartbeat if m.term >= term && m.term == log.last.term => {
                if log.is_on_disk {
                    self.ends = None;
                }
                true
            }
            MessageType::MsgRequestPreVote | MessageType::MsgRequestVote => {
                let end = (m.log_term, m.index);
                if members.is_voter(m.from) {
                    let known = ends.entry(m.from).or_default();
                    *known = end.max(*known);
                }
                self.review(log, members);
                self.has_all_of_others(end, members)
            }
            MessageType::MsgRequestPreVoteResponse => m.reject,
            MessageType::MsgTimeoutNow => false,
            _ => true,
        }
    }

    /// Ends the probation if no other voter has more than this member.
    pub(super) fn review(&mut self, log: OwnLog, members: &Members) {
        let Position { term, index } = log.last;
        if self.has_all_of_others((term, index), members) && log.is_on_disk {
            self.ends = None;
        }
    }

    fn has_all_of_others(&self, end: (u64, u64), members: &Members) -> bool {
        let Some(ends) = &self.ends else { return true };
        let voters = members.voters.iter().chain(&members.outgoing);
        voters.filter(|id| **id != self.node).all(|id| ends.get(id).is_some_and(|it| *it <= end))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_vote_needs_the_ends_of_all_other_logs_and_one_that_is_as_long() {
        let (mut probation, members) = (Probation::new(1, true), Members::of_voters([1, 2, 3]));
        let log = OwnLog { last: Position { term: 1, index: 5 }, is_on_disk: true };
        let mut asks = |from, index| {
            let mut m = Message { from, term: 2, log_term: 1, index, ..Message::default() };
            m.set_msg_type(MessageType::MsgRequestPreVote);
            probation.passes(&m, 1, log, &members)
        };
        assert!(!asks(2, 9), "where the log of 3 ends is not known");
        assert!(!asks(3, 7), "2 has more");
        assert!(asks(2, 9));
        assert!(probation.is_on());
        probation.review(OwnLog { last: Position { term: 1, index: 9 }, ..log }, &members);
        assert!(!probation.is_on());
    }
}
