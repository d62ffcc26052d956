//! When a leader informs its followers of a commit.
//!
//! By default, Raft does so at once by an empty append to each follower, which replies to it. Under load, the next
//! entries carry the same information a moment later. So the leader waits a little for them, and informs at once only the
//! followers whose clients wait for the commit. The caller reports commits and sent entries, and informs whom it is told to.

use crate::time::Time;
use raft::Raft;
use raft::eraftpb::{Message, MessageType};
use std::collections::BTreeMap;

/// The state of the next commit broadcast.
#[derive(Debug, Default)]
pub(super) struct CommitBroadcast {
    /// When to send it, if no entries are sent before.
    due: Option<Time>,
    /// The members that wait for the commit of the next entries.
    requests: Vec<u64>,
    /// The last index whose commit a member waits for.
    awaited: BTreeMap<u64, u64>,
    /// The members that know of the newest commit.
    informed: Vec<u64>,
}

impl CommitBroadcast {
    /// Requests that a member is informed at once when the next entries are committed.
    pub(super) fn request(&mut self, member: u64) {
        if !self.requests.contains(&member) {
            self.requests.push(member);
        }
    }

    /// When the broadcast is due.
    pub(super) fn due(&self) -> Option<Time> {
        self.due
    }

    /// Notes that entries up to `last` were sent, and the commit index with them.
    pub(super) fn entries_sent(&mut self, last: u64) {
        self.due = None;
        self.awaited.extend(self.requests.drain(..).map(|member| (member, last)));
    }

    /// Notes a commit of entries after `before`. Returns the members to inform at once; the others are due by `latest`.
    pub(super) fn on_commit(&mut self, before: u64, latest: Time) -> &[u64] {
        self.due = self.due.or(Some(latest));
        self.awaited.retain(|_, index| *index > before);
        self.informed.clear();
        self.informed.extend(self.awaited.keys());
        &self.informed
    }

    /// Returns the members to leave out, if the broadcast is to be sent now.
    pub(super) fn take_due(&mut self, now: Time) -> Option<&[u64]> {
        self.due.take_if(|due| *due <= now).map(|_| &self.informed[..])
    }
}

/// Sends the commit index to some of the other members.
pub(super) fn inform<S: raft::Storage>(leader: &mut Raft<S>, is_chosen: impl Fn(&u64) -> bool) {
    let others = leader.prs().iter().map(|(id, _)| *id).filter(|id| *id != leader.id);
    for id in Vec::from_iter(others.filter(is_chosen)) {
        leader.send_append(id);
    }
}

/// Whether a message only informs a follower of a commit, and so needs no reply: the follower has acknowledged the entries
/// before. If that was lost, the leader asks again after its next heartbeat. Its commit index is no news then.
pub(super) fn is_notice<S: raft::Storage>(follower: &Raft<S>, message: &Message) -> bool {
    let log = &follower.raft_log;
    message.get_msg_type() == MessageType::MsgAppend
        && message.entries.is_empty()
        && (message.term, message.log_term) == (follower.term, follower.term)
        && (message.index, message.log_term) == (log.last_index(), log.last_term())
        && log.committed < message.commit.min(message.index)
}
