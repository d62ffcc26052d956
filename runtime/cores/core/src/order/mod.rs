//! *Order*: Raft as a state machine without I/O. It makes all members of a group agree on one log.
//!
//! It wraps the `raft` crate, which only the files of this module name. Events come in as [`Input`]s, and what the
//! driver has to do comes out as [`Output`]s. A group of one voter is not a special case: it elects itself at once and
//! needs neither a network nor a clock.
//!
//! # The driver's duties
//!
//! 1. Call [`Order::new`] with what is on the disk.
//! 2. Call [`Order::poll_output`] until it returns `None`, and carry out the outputs in order:
//!    - [`Output::Persist`]: write it after all earlier ones. One fdatasync may cover many of them. A crash may lose
//!      the last ones, and leave a part of the first one that it loses.
//!    - [`Output::Send`]: send it at once, or when the `Persist` of `after` is on disk.
//!    - [`Output::Commit`]: apply the entries in order.
//!    - [`Output::Fetch`], [`Output::SnapshotWanted`], and a `Send` with a `snapshot`: start the work, which takes
//!      long.
//!    - The others are replies and reports.
//! 3. When the writes up to number n are on disk, pass on `Persisted { number: n }`, and only then send the messages
//!    that waited for them. A crash may lose writes that were not reported yet without harm.
//! 4. When entries have been applied, pass on `Applied`, which frees memory.
//! 5. Pass on `Timeout` at the time that [`Order::poll_timeout`] returns. Each input may change that time.
//! 6. Otherwise wait for a message, a proposal or the disk, pass it to [`Order::handle`], and go on with 2.
//!
//! [`Order::handle`] cannot fail and does not block. It can panic, since some states that Raft rules out violate the
//! assertions of the `raft` crate. The driver then ends the process.
//!
//! # Limits
//!
//! `message.rs` decodes the messages of peers and `guard.rs` checks them before Raft sees them. Memory is bounded by
//! [`MAX_UNCOMMITTED_BYTES`], [`MAX_UNAPPLIED_BYTES`] and [`Config::cache_bytes`]: beyond them, proposals are dropped
//! as [`RequestError::Busy`], and a leader's entries are rejected.

mod commit_broadcast;
mod guard;
mod inputs;
mod members;
mod message;
mod probation;
mod propose;
mod reads;
mod ready;
mod recovered;
mod slow_links;
mod start;
mod store;
mod types;
mod writes;

#[cfg(test)]
mod tests;

pub use members::{MAX_CHANGES, MAX_LEARNERS, MAX_VOTERS, MemberChange, Members, MembersError};
pub use message::peek;
pub use recovered::{Recovered, StartError};
pub use start::Config;
pub use types::{
    Committed, Entry, EntryKind, HardState, Input, MessageError, Output, Persist, Position,
    Progress, RequestError, Role, SnapshotMeta,
};

use crate::time::Time;
use bytes::Bytes;
use commit_broadcast::CommitBroadcast;
use message::Header;
use probation::Probation;
use raft::{RawNode, StateRole};
use reads::Reads;
use slow_links::SlowLinks;
use std::collections::VecDeque;
use store::Store;
use writes::Writes;

/// The maximum size of a proposal, in bytes.
pub const MAX_ENTRY_BYTES: usize = 4 << 20;
/// The maximum size of the entries in one append, in bytes. An append has at least one entry, whatever its size.
pub const MAX_APPEND_BYTES: u64 = 1 << 20;
/// The maximum size of a message, in bytes: the largest entry or a full append, and the fields around them.
pub const MAX_MESSAGE_BYTES: usize = MAX_ENTRY_BYTES + (1 << 20);
/// The maximum size of the entries that a leader has appended but not committed, in bytes.
pub const MAX_UNCOMMITTED_BYTES: u64 = 16 << 20;
/// The maximum size of unapplied entries in memory, in bytes. Beyond it, no entries are accepted.
pub const MAX_UNAPPLIED_BYTES: usize = 64 << 20;
/// The maximum number of appends in flight to one member.
pub const MAX_INFLIGHT_APPENDS: usize = 16;
/// The maximum size of one read of old entries from disk, in bytes: a few appends, to keep the network busy.
pub const MAX_FETCH_BYTES: u64 = 4 << 20;
/// The number of proposals after which a batch is appended to the log at once.
const MAX_BATCH_PROPOSALS: usize = 4096;
/// The size of proposals after which a batch is appended to the log at once, in bytes.
const MAX_BATCH_BYTES: usize = 1 << 20;

/// Raft for one member of a group. The [module](self) describes how to drive it.
pub struct Order {
    config: Config,
    header: Header,
    raft: RawNode<Store>,
    members: Members,
    outputs: VecDeque<Output>,
    /// Proposals that will be appended to the log together, and their size in bytes.
    proposals: Vec<(u64, Bytes)>,
    proposed_bytes: usize,
    reads: Reads,
    writes: Writes,
    /// The role, the term and the leader that were last reported.
    reported_role: (Role, u64, Option<u64>),
    /// The last committed index that was reported, and the last index that was applied.
    committed: u64,
    applied: u64,
    next_tick: Time,
    commit_broadcast: CommitBroadcast,
    slow_links: SlowLinks,
    /// The time of the last input.
    now: Time,
    can_lead: bool,
    /// Whether this member may vote. Once false, it stays false.
    can_vote: bool,
    probation: Probation,
}

impl Order {
    /// Resumes from what is on the disk.
    pub fn new(config: Config, recovered: Recovered, now: Time) -> Result<Self, StartError> {
        let members = recovered.members.clone();
        let applied = recovered.applied;
        let raft = start::start(&config, recovered)?;
        let hard_state = inputs::hard_state(&raft);
        let reads =
            Reads::new(config.node, config.seed, config.heartbeat_ticks, config.election_ticks);
        let mut order = Self {
            header: Header { group: config.group, generation: config.generation },
            next_tick: inputs::next_tick(now, config.tick),
            probation: Probation::new(config.node, config.is_copy),
            config,
            raft,
            members,
            outputs: VecDeque::new(),
            proposals: Vec::new(),
            proposed_bytes: 0,
            reads,
            writes: Writes::new(hard_state),
            reported_role: (Role::Follower, hard_state.term, None),
            committed: applied,
            applied,
            commit_broadcast: CommitBroadcast::default(),
            slow_links: SlowLinks::default(),
            now,
            can_lead: true,
            can_vote: true,
        };
        order.probation.review(order.own_log(), &order.members);
        order.collect_outputs();
        Ok(order)
    }

    /// Handles an event. [`Order::poll_output`] then returns what has to be done.
    pub fn handle(&mut self, now: Time, input: Input) {
        self.now = now;
        if let Input::Propose { request_id, data } = input {
            return self.propose(request_id, data);
        }
        self.append_proposals();
        match input {
            Input::Applied { raft_index } => {
                self.applied = self.applied.max(raft_index).min(self.committed);
            }
            Input::DeclineLeadership(declines) => self.set_can_lead(!declines),
            Input::Campaign => self.campaign(),
            Input::ChangeMembers { request_id, changes, context } => {
                self.change_members(request_id, changes, context);
            }
            Input::Compacted { snapshot, first_index } => self.compacted(snapshot, first_index),
            Input::Fetched { first, entries } => self.fetched(first, entries),
            Input::AnnounceNextCommit { to } => self.commit_broadcast.request(to),
            Input::StopVoting => self.stop_voting(),
            Input::Message { from, bytes } => self.message(from, &bytes),
            Input::Persisted { number } => self.persisted(number),
            Input::Propose { .. } => {}
            Input::ReadIndex { request_id } => {
                if !self.reads.push(request_id) {
                    self.drop_request(request_id, RequestError::Busy);
                }
            }
            Input::RoundTrips(round_trips) => self.slow_links.set_round_trips(round_trips),
            Input::SnapshotSent { to, ok } => self.snapshot_sent(to, ok),
            Input::Timeout => self.timeout(now),
            Input::Transfer { to } => self.transfer(to),
            Input::Unreachable { to } => self.raft.report_unreachable(to),
        }
        self.collect_outputs();
    }

    /// Returns the next output, if any. First appends the proposals that came since the last call.
    pub fn poll_output(&mut self) -> Option<Output> {
        if self.outputs.is_empty() && !self.proposals.is_empty() {
            self.append_proposals();
            self.collect_outputs();
        }
        self.outputs.pop_front()
    }

    /// Returns when to pass on [`Input::Timeout`], and the reason. A sole member needs no timeouts.
    pub fn poll_timeout(&self) -> Option<(Time, &'static str)> {
        let reason = match self.role() {
            Role::Leader if self.members.is_alone(self.config.node) && self.reads.is_empty() => {
                return None;
            }
            Role::Leader => match self.commit_broadcast.due() {
                Some(at) if at < self.next_tick => return Some((at, "commit")),
                _ => "heartbeat",
            },
            Role::Follower | Role::Candidate => "election",
        };
        Some((self.next_tick, reason))
    }

    /// The current role of this member.
    pub fn role(&self) -> Role {
        match self.raft.raft.state {
            StateRole::Leader => Role::Leader,
            StateRole::Follower => Role::Follower,
            StateRole::Candidate | StateRole::PreCandidate => Role::Candidate,
        }
    }

    /// Whether this member still withholds its vote, or gives it only to longer logs than its own.
    pub fn is_on_probation(&self) -> bool {
        self.probation.is_on()
    }

    /// The leader, if this member knows one.
    pub fn leader(&self) -> Option<u64> {
        Some(self.raft.raft.leader_id).filter(|&id| id != raft::INVALID_ID)
    }

    /// The members, as of the last committed entry that was reported.
    pub fn members(&self) -> &Members {
        &self.members
    }

    /// The current hard state, to be written at a clean shutdown, after everything else.
    pub fn hard_state(&self) -> HardState {
        inputs::hard_state(&self.raft)
    }

    /// The position of the last entry.
    pub fn last(&self) -> Position {
        self.raft.store().last()
    }

    /// Whether the log ends before a position, or has another term there. Of compacted entries it is only known that they
    /// are not of a later term than the log.
    pub fn lacks(&self, at: Position) -> bool {
        let store = self.raft.store();
        let is_later = || at.term > store.before().term;
        at.index > self.last().index
            || store.term_at(at.index).map_or_else(is_later, |term| term != at.term)
    }

    /// The progress of the other members, by id. Empty unless this member leads.
    pub fn progress(&self) -> Vec<Progress> {
        if self.role() != Role::Leader {
            return Vec::new();
        }
        let all = self.raft.raft.prs().iter().filter(|(id, _)| **id != self.config.node);
        let mut progress: Vec<_> = all
            .map(|(&id, p)| Progress { id, matched: p.matched, active: p.recent_active })
            .collect();
        progress.sort_unstable_by_key(|p| p.id);
        progress
    }
}
