//! The probation of a member that may have been started from an old copy of its data.
//!
//! Such a member has forgotten entries that it acknowledged, so its vote could elect a leader that lacks them. It
//! withholds its vote until it follows a leader, or until it knows where the logs of all other voters end: it then
//! supports only a log that is as long as theirs. Without a leader each voter says that in its pre-votes, which change
//! nothing, so a member on probation sends them, too.

use super::{Order, Position};
use raft::eraftpb::{Message, MessageType};
use std::collections::BTreeMap;

/// The term and the index at which the log of each other voter was last heard to end.
pub(super) type LogEnds = BTreeMap<u64, (u64, u64)>;

impl Order {
    /// Whether this member still withholds its vote, or gives it only to longer logs than its own.
    pub fn is_on_probation(&self) -> bool {
        self.probation.is_some()
    }

    /// Learns from a message that has passed the guard. Returns whether Raft may see it.
    pub(super) fn passes_probation(&mut self, m: &Message) -> bool {
        let (last, is_current) = (self.last(), m.term >= self.raft.raft.term);
        let Some(ends) = &mut self.probation else { return true };
        match m.get_msg_type() {
            // This log has all that earlier leaders have committed. Had it lost something that this one has committed
            // with its help, the guard would have refused the heartbeat.
            MessageType::MsgHeartbeat if is_current && m.term == last.term => {
                if self.is_log_on_disk() {
                    self.probation = None;
                }
                true
            }
            MessageType::MsgRequestPreVote | MessageType::MsgRequestVote => {
                let end = (m.log_term, m.index);
                if self.members.is_voter(m.from) {
                    let known = ends.entry(m.from).or_default();
                    *known = end.max(*known);
                }
                self.review_probation();
                self.has_all_of_others(end)
            }
            MessageType::MsgRequestPreVoteResponse => m.reject,
            MessageType::MsgTimeoutNow => false,
            _ => true,
        }
    }

    /// Ends the probation if no other voter has more than this member.
    pub(super) fn review_probation(&mut self) {
        let Position { term, index } = self.last();
        if self.has_all_of_others((term, index)) && self.is_log_on_disk() {
            self.probation = None;
        }
    }

    fn has_all_of_others(&self, end: (u64, u64)) -> bool {
        let Some(ends) = &self.probation else { return true };
        let voters = self.members.voters.iter().chain(&self.members.outgoing);
        voters
            .filter(|id| **id != self.config.node)
            .all(|id| ends.get(id).is_some_and(|it| *it <= end))
    }
}
