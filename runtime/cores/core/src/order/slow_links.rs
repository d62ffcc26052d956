//! What Raft needs on slow or lossy links: a longer election timeout, and no repetition of large appends. The caller
//! keeps the round trips up to date, asks before each tick, and shows it the messages that come and go.

use super::start::Config;
use super::store::Store;
use raft::eraftpb::{Message, MessageType};
use raft::{ProgressState, Raft, StateRole};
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
    round_trips: BTreeMap<u64, Duration>,
    /// The ticks by which the current election timeout has been extended.
    extension: u32,
    /// For each member with a large probe that has no answer: the term, and the index before the entries.
    probes: BTreeMap<u64, (u64, u64)>,
}

impl SlowLinks {
    pub(super) fn set_round_trips(&mut self, round_trips: BTreeMap<u64, Duration>) {
        self.round_trips = round_trips;
    }

    /// Keeps the next tick from ending the election timeout, if the link explains the silence. No promise of Raft depends
    /// on that timeout here, since reads use no lease. A waiting follower grants votes as early as ever.
    pub(super) fn extend_election_timeout(&mut self, raft: &mut Raft<Store>, config: &Config) {
        let is_leader = raft.state == StateRole::Leader;
        let timeout =
            if is_leader { raft.election_timeout() } else { raft.randomized_election_timeout() };
        if raft.election_elapsed + 1 < timeout {
            self.extension = 0;
            return;
        }
        let waited = config.tick * (config.election_ticks + self.extension);
        let may_be_late = |id: u64| {
            let allowed =
                self.round_trips.get(&id).map(|it| it.saturating_mul(TIMEOUT_ROUND_TRIPS));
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
            self.extension += 1;
            raft.election_elapsed = timeout.saturating_sub(2);
        }
    }

    /// Until Raft knows where a member's log ends, it repeats its append with each heartbeat. The copies of a megabyte would
    /// fill a slow link for minutes. So repetitions have no entries, and an answer to one shows that the original is lost.
    pub(super) fn empty_repeated_probe(&mut self, raft: &Raft<Store>, message: &mut Message) {
        let progress = raft.prs();
        let is_large_probe = message.get_msg_type() == MessageType::MsgAppend
            && progress.get(message.to).is_some_and(|it| it.state == ProgressState::Probe)
            && message.entries.iter().map(|it| it.data.len()).sum::<usize>() > MAX_REPEATED_BYTES;
        if is_large_probe {
            let (probes, probe) = (&mut self.probes, (message.term, message.index));
            probes.retain(|&id, _| progress.get(id).is_some());
            if probes.insert(message.to, probe) == Some(probe) {
                message.clear_entries();
            }
        }
    }

    pub(super) fn note_answer_to_probe(&mut self, message: &Message) {
        if message.get_msg_type() == MessageType::MsgAppendResponse
            && let Some(&(_, index)) = self.probes.get(&message.from)
            && (message.index == index || (!message.reject && message.index > index))
        {
            self.probes.remove(&message.from);
        }
    }
}
