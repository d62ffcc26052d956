//! What Raft needs on slow or lossy links: a longer election timeout, and no repetition of large appends.

use super::{Order, Role};
use raft::ProgressState;
use raft::eraftpb::{Message, MessageType};
use std::collections::BTreeMap;
use std::time::Duration;

/// The election timeout on a slow link, in round trips. TCP is silent for several of them when a packet is lost twice.
const TIMEOUT_ROUND_TRIPS: u32 = 10;
/// The longest election timeout that a link can cause.
const MAX_TIMEOUT: Duration = Duration::from_secs(5);
/// The most bytes of entries that are sent again while the first copy may be on its way.
const MAX_REPEATED_BYTES: usize = 4 << 10;

#[derive(Default)]
pub(super) struct SlowLinks {
    /// By member.
    pub(super) round_trips: BTreeMap<u64, Duration>,
    /// The ticks by which the current election timeout has been extended.
    extension: u32,
    /// For each member with a large probe that has no answer: the term, and the index before the entries.
    probes: BTreeMap<u64, (u64, u64)>,
}

impl Order {
    /// Keeps the next tick from ending the election timeout, if the link explains the silence. No promise of Raft depends
    /// on that timeout here, since reads use no lease. A waiting follower grants votes as early as ever.
    pub(super) fn extend_election_timeout(&mut self) {
        let (raft, round_trips) = (&self.raft.raft, &self.slow_links.round_trips);
        let is_leader = self.role() == Role::Leader;
        let timeout =
            if is_leader { raft.election_timeout() } else { raft.randomized_election_timeout() };
        if raft.election_elapsed + 1 < timeout {
            self.slow_links.extension = 0;
            return;
        }
        let waited = self.config.tick * (self.config.election_ticks + self.slow_links.extension);
        let may_be_late = |id: u64| {
            let allowed = round_trips.get(&id).map(|it| it.saturating_mul(TIMEOUT_ROUND_TRIPS));
            allowed.is_some_and(|allowed| waited < allowed.min(MAX_TIMEOUT))
        };
        let has_quorum = |with_late: bool| {
            let heard = raft.prs().iter().filter(|&(&id, progress)| {
                id == raft.id || progress.recent_active || (with_late && may_be_late(id))
            });
            raft.prs().has_quorum(&heard.map(|(&id, _)| id).collect())
        };
        let waits = if is_leader {
            !has_quorum(false) && has_quorum(true)
        } else {
            may_be_late(raft.leader_id)
        };
        if waits {
            self.slow_links.extension += 1;
            self.raft.raft.election_elapsed = timeout.saturating_sub(2);
        }
    }

    /// Until Raft knows where a member's log ends, it repeats its append with each heartbeat. The copies of a megabyte would
    /// fill a slow link for minutes. So repetitions have no entries, and an answer to one shows that the original is lost.
    pub(super) fn empty_repeated_probe(&mut self, message: &mut Message) {
        let progress = self.raft.raft.prs();
        let is_large_probe = message.get_msg_type() == MessageType::MsgAppend
            && progress.get(message.to).is_some_and(|it| it.state == ProgressState::Probe)
            && message.entries.iter().map(|it| it.data.len()).sum::<usize>() > MAX_REPEATED_BYTES;
        if is_large_probe {
            let (probes, probe) = (&mut self.slow_links.probes, (message.term, message.index));
            probes.retain(|&id, _| progress.get(id).is_some());
            if probes.insert(message.to, probe) == Some(probe) {
                message.clear_entries();
            }
        }
    }

    pub(super) fn note_answer_to_probe(&mut self, message: &Message) {
        if message.get_msg_type() == MessageType::MsgAppendResponse
            && let Some(&(_, index)) = self.slow_links.probes.get(&message.from)
            && (message.index == index || (!message.reject && message.index > index))
        {
            self.slow_links.probes.remove(&message.from);
        }
    }
}
