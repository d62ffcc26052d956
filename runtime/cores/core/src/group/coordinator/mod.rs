//! What a member does beside Raft, as a state machine without I/O.
//!
//! Every member forwards its proposals to the leader. The leader makes batches of them, changes the membership,
//! transfers the leadership, and serves the other members' requests for that.
//!
//! # How to drive it
//!
//! 1. Pass everything that happens to [`Coordinator::handle`], with [`Input::Tick`] at each timeout of Raft.
//! 2. Pass [`Input::Flush`] when nothing more has come. What has come until then goes into one batch.
//! 3. After each call, carry out what [`Coordinator::poll_action`] returns until it returns `None`. Report frames that
//!    cannot be sent as [`Input::NotSent`].
//!
//! Proposals that have been applied are ended by the caller, with [`Proposals::end`].

mod batching;
mod leader;
mod peers;
mod received_snapshots;
#[cfg(test)]
mod tests;

pub use batching::MAX_FORWARDED_BYTES;
pub use received_snapshots::ReceivedSnapshots;

use super::membership_planner::MembershipPlanner;
use super::{Frame, LeaderRequest, Proposals, Rejection, Run};
use crate::apply::Membership;
use crate::order::{self, Members, Order, Progress, RequestError, Role};
use crate::time::Time;
use batching::{Batching, SeenNumbers, Share};
use bytes::Bytes;
use leader::{PendingChanges, Requester, Transfer};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// How long a proposal waits to be applied if that needs other members.
const PROPOSAL_TIMEOUT: Duration = Duration::from_secs(10);

/// The shortest time without an input after which this node counts as suspended.
const MIN_SUSPENSION: Duration = Duration::from_millis(500);

/// The identity of a member.
#[derive(Clone, Debug)]
pub struct Identity {
    /// Its Raft id.
    pub member: u64,
    /// Its peer id.
    pub peer: Bytes,
    /// Identifies this process of the node.
    pub boot: u64,
    /// The generation of the space, as far as this node knows.
    pub generation: u64,
    /// The peer ids of the members that the node learnt when it joined, by Raft id. They are used until the log has
    /// them.
    pub contacts: BTreeMap<u64, Bytes>,
}

/// What the coordinator needs to know about Raft.
pub trait RaftStatus {
    /// This node's role.
    fn role(&self) -> Role;
    /// The leader, if known.
    fn leader(&self) -> Option<u64>;
    /// Raft's members.
    fn members(&self) -> &Members;
    /// The index of the last entry in the log.
    fn last(&self) -> u64;
    /// How far the other members have replicated the log, if this node is the leader.
    fn progress(&self) -> Vec<Progress>;
}

impl RaftStatus for Order {
    fn role(&self) -> Role {
        self.role()
    }

    fn leader(&self) -> Option<u64> {
        self.leader()
    }

    fn members(&self) -> &Members {
        self.members()
    }

    fn last(&self) -> u64 {
        self.last().index
    }

    fn progress(&self) -> Vec<Progress> {
        self.progress()
    }
}

/// What the coordinator bases a decision on.
pub struct Context<'a, T> {
    /// The time.
    pub now: Time,
    /// The time in microseconds since 1970 (UTC), which a leader writes into each batch.
    pub wall: u64,
    /// The status of Raft.
    pub raft: &'a dyn RaftStatus,
    /// The members, according to what has been applied.
    pub membership: &'a Membership,
    /// The number of voters up to which this node promotes learners while it leads.
    pub target_voters: super::membership_planner::VoterTarget,
    /// The replicas that should have the votes, if this node is a replica of a cluster.
    pub listed: Option<&'a super::Listed>,
    /// This node's pending proposals.
    pub own: &'a mut Proposals<T>,
}

/// Something that happened. `T` waits for the outcome of a proposal, `A` for the answer to a request.
#[derive(Debug)]
pub enum Input<T, A> {
    /// A command is proposed on this node.
    Propose(Bytes, T),
    /// Something that only the leader can do is requested on this node.
    LeaderRequest(LeaderRequest, A),
    /// A frame has arrived.
    Frame {
        /// The sender, as authenticated by the transport.
        peer: Bytes,
        /// The frame.
        frame: Frame,
        /// Whether a snapshot has arrived with it. The snapshot is on disk.
        with_snapshot: bool,
    },
    /// A frame could not be sent.
    NotSent(Frame),
    /// A peer is connected. What was sent to it before may be lost.
    Connected(Bytes),
    /// A peer is disconnected. What was on its way may be lost.
    Disconnected(Bytes),
    /// Raft has appended the data of a request.
    Appended {
        /// The id of the request.
        request_id: u64,
        /// The term of the entry.
        term: u64,
        /// The index of the entry.
        index: u64,
    },
    /// Raft has rejected the request with this id.
    Rejected(u64, RequestError),
    /// An entry of Raft's log is committed.
    Committed {
        /// The index of the entry.
        index: u64,
        /// The term of the entry.
        term: u64,
    },
    /// This node's role, the term or the leader has changed.
    Role {
        /// The role.
        role: Role,
        /// The term.
        term: u64,
        /// The leader, if known.
        leader: Option<u64>,
    },
    /// A change of the membership was applied.
    MembersApplied,
    /// Nothing more has come: pending proposals are to be sent or batched.
    Flush,
    /// Time has passed.
    Tick,
}

/// Something to do, in this order.
#[derive(Debug)]
pub enum Action<T, A> {
    /// Pass this to Raft.
    Raft(order::Input),
    /// Send a frame to a peer.
    Send {
        /// The peer.
        peer: Bytes,
        /// Whether it must not wait for entries that are being sent.
        urgent: bool,
        /// The frame.
        frame: Frame,
    },
    /// A proposal has ended without having been applied.
    Ended(T, ProposalError),
    /// The answer to a request.
    Answer(A, Result<(), String>),
    /// A frame was refused for this reason.
    Refused(&'static str),
    /// This node was removed from the space at this index, or earlier.
    Removed(u64),
    /// The space was recovered without this node and is in this generation now.
    Superseded(u64),
}

/// Why a proposal has ended without having been applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProposalError {
    /// It is not in the log, because too many proposals were pending.
    Busy,
    /// It is not in the log, because it exceeds the size of an entry.
    TooLarge,
    /// It is not in the log, because no leader could be reached in time.
    NoQuorum,
    /// It is not in the log, because this node was removed from the space.
    Removed,
    /// It is not in the log, because the space was recovered without this node and is in this generation now.
    Superseded(u64),
    /// It may or may not be in the log.
    Unknown,
}

/// The state machine. The module describes how to drive it.
#[derive(Debug)]
pub struct Coordinator<T, A> {
    me: Identity,
    batching: Batching,
    planner: MembershipPlanner,
    changes: PendingChanges<A>,
    transfer: Option<Transfer<A>>,
    /// When each member was last heard from. The time for which this node was suspended does not count.
    last_heard: BTreeMap<u64, Time>,
    /// The time of the last input.
    last_input: Time,
    /// The numbers of the requests that each member has sent.
    seen_requests: BTreeMap<u64, SeenNumbers>,
    /// The index at which this node was removed, if it knows of that.
    removed_at: Option<u64>,
    /// The generation of the space after a recovery without this node, if it knows of one.
    superseded_by: Option<u64>,
    /// The former members that were told of their removal a moment ago, and when.
    removal_notices: BTreeMap<u64, Time>,
    /// The requests that the leader, another member, has not answered, by number, with their deadlines.
    forwarded_requests: BTreeMap<u64, (A, Time)>,
    last_number: u64,
    last_request_id: u64,
    /// The last reported role, term and leader.
    last_role: (Role, u64, Option<u64>),
    actions: VecDeque<Action<T, A>>,
}

impl<T, A> Coordinator<T, A> {
    /// Creates the coordinator of a node that has just started. `max_forwarded_bytes` limits the size of other members'
    /// proposals that wait for a batch; the usual value is [`MAX_FORWARDED_BYTES`].
    pub fn new(me: Identity, max_forwarded_bytes: usize) -> Self {
        Self {
            me,
            batching: Batching::new(max_forwarded_bytes),
            planner: MembershipPlanner::default(),
            changes: PendingChanges { proposed: BTreeMap::new(), appended: BTreeMap::new() },
            transfer: None,
            last_heard: BTreeMap::new(),
            last_input: Time::ZERO,
            seen_requests: BTreeMap::new(),
            removed_at: None,
            superseded_by: None,
            removal_notices: BTreeMap::new(),
            forwarded_requests: BTreeMap::new(),
            last_number: 0,
            last_request_id: 0,
            last_role: (Role::Follower, 0, None),
            actions: VecDeque::new(),
        }
    }

    /// The identity of this node.
    pub fn me(&self) -> &Identity {
        &self.me
    }

    /// Whether this node was removed from the space, or the space was recovered without it.
    pub fn is_excluded(&self) -> bool {
        self.exclusion().is_some()
    }

    /// Sets the generation after a recovery of the space on this node.
    pub fn set_generation(&mut self, generation: u64) {
        self.me.generation = generation;
    }

    /// Returns a new id for a request to Raft.
    pub fn next_request_id(&mut self) -> u64 {
        self.last_request_id += 1;
        self.last_request_id
    }

    /// Handles an input. [`Coordinator::poll_action`] returns what follows from it.
    pub fn handle(&mut self, cx: &mut Context<'_, T>, input: Input<T, A>) {
        self.note_suspension(cx.now);
        match input {
            Input::Propose(command, waiter) => {
                if let Some(why) = self.exclusion() {
                    return self.actions.push_back(Action::Ended(waiter, why));
                }
                let is_alone = cx.raft.members().is_sole_voter(self.me.member);
                let deadline = (!is_alone).then(|| cx.now + PROPOSAL_TIMEOUT);
                cx.own.push(command, waiter, deadline);
            }
            Input::LeaderRequest(request, waiter) => {
                self.handle_request(cx, request, Requester::Local(waiter));
            }
            Input::Frame { peer, frame, with_snapshot } => {
                self.receive(cx, peer, frame, with_snapshot);
            }
            Input::NotSent(frame) => self.not_sent(cx, frame),
            Input::Connected(peer) => {
                // A learner that was removed sends nothing that could be answered with that.
                self.notify_removed(cx, &peer);
                let is_leader = |(id, _)| cx.raft.leader() == Some(id);
                if cx.membership.of_peer(&peer).is_some_and(is_leader) {
                    cx.own.resend_all();
                }
            }
            Input::Disconnected(peer) => {
                let members = cx.membership.members().iter();
                for (&to, _) in members.filter(|(_, member)| member.peer == peer) {
                    self.actions.push_back(Action::Raft(order::Input::Unreachable { to }));
                }
            }
            Input::Appended { request_id, term, index } => {
                self.batching.decided(request_id);
                self.changes.appended(request_id, term, index);
            }
            Input::Rejected(request_id, why) => self.rejected_by_raft(cx, request_id, &why),
            Input::Committed { index, term } => {
                for (requester, result) in self.changes.committed(index, term) {
                    self.answer(requester, result);
                }
            }
            Input::Role { role, term, leader } => self.role_changed(cx, role, term, leader),
            Input::MembersApplied => {
                self.batching.retain_members(cx.membership);
                let members = cx.membership.members();
                self.seen_requests.retain(|member, _| members.contains_key(member));
                // After a recovery on this node, the log before that may still contain its removal.
                let is_current = cx.membership.generation() >= self.me.generation;
                if let Some(at) = cx.membership.removed_at(self.me.member)
                    && is_current
                {
                    self.removed(cx, at);
                }
                self.manage_members(cx);
            }
            Input::Flush => self.send_proposals(cx),
            Input::Tick => {
                self.expire_proposals(cx);
                self.manage_members(cx);
                self.send_proposals(cx);
            }
        }
    }

    /// Excludes the time for which this node was suspended from the time since other members were heard from.
    fn note_suspension(&mut self, now: Time) {
        let pause = now.since(std::mem::replace(&mut self.last_input, now));
        if pause >= MIN_SUSPENSION {
            self.last_heard.values_mut().for_each(|at| *at = now.min(*at + pause));
        }
    }

    /// Returns the next action, if any.
    pub fn poll_action(&mut self) -> Option<Action<T, A>> {
        self.actions.pop_front()
    }

    fn receive(&mut self, cx: &mut Context<'_, T>, peer: Bytes, frame: Frame, with_snapshot: bool) {
        let frame = match frame {
            Frame::Raft(message) => {
                return self.receive_raft(cx, &peer, message, with_snapshot);
            }
            // A removed node keeps the key, and may go on by itself in a history in which this node is the removed one.
            Frame::Recovered { .. } | Frame::Removed { .. }
                if cx.membership.removed_peer(&peer).is_some() =>
            {
                return self.actions.push_back(Action::Refused("its sender was removed"));
            }
            // The sender need not be a known member: the node has checked the vouchers of a later one.
            Frame::Recovered { generation } => return self.superseded(cx, generation),
            frame => frame,
        };
        let known = cx.membership.of_peer(&peer).map(|(member, _)| member);
        // A contact may report this node's removal, although the log here does not contain the contact yet.
        let is_contact = || self.me.contacts.values().any(|contact| *contact == peer);
        let may_report = matches!(frame, Frame::Removed { .. }) && is_contact();
        let Some(member) = known.or(may_report.then_some(0)) else {
            return self.actions.push_back(Action::Refused("its sender is no member"));
        };
        match frame {
            Frame::Propose { boot, attempt, first, commands } => {
                self.receive_proposals(cx, member, boot, Run { attempt, first, commands });
            }
            Frame::Rejected { boot, attempt, first, count, reason } if boot == self.me.boot => {
                self.rejected(cx, Share { member, boot, attempt, first, count }, reason);
            }
            Frame::LeaderRequest { boot, number, request } => {
                if self.seen_requests.entry(member).or_default().is_new(boot, number) {
                    self.handle_request(cx, request, Requester::Member { peer, boot, number });
                }
            }
            Frame::Answer { boot, number, why } if boot == self.me.boot => {
                if let Some((waiter, _)) = self.forwarded_requests.remove(&number) {
                    self.actions.push_back(Action::Answer(waiter, why.map_or(Ok(()), Err)));
                }
            }
            Frame::Removed { member, index } if member == self.me.member => {
                self.removed(cx, index);
            }
            // For an earlier process of this node, or an earlier membership.
            Frame::Rejected { .. }
            | Frame::Answer { .. }
            | Frame::Removed { .. }
            | Frame::Recovered { .. }
            | Frame::Raft(_) => {}
            // Handled by the caller, which has the keys and the log.
            Frame::Mark { .. }
            | Frame::WantState { .. }
            | Frame::State
            | Frame::Status { .. }
            | Frame::Sample { .. }
            | Frame::Lacking { .. } => {}
        }
    }

    fn receive_raft(
        &mut self,
        cx: &Context<'_, T>,
        peer: &Bytes,
        message: Bytes,
        with_snapshot: bool,
    ) {
        let from = match order::peek(&message) {
            Ok((from, is_snapshot)) if is_snapshot == with_snapshot => from,
            Ok(_) => return self.actions.push_back(Action::Refused("a snapshot without its file")),
            Err(_) => return self.actions.push_back(Action::Refused("no message of Raft")),
        };
        if !self.is_member(cx.membership, from, peer) {
            self.notify_removed(cx, peer);
            let why = "its sender is not the member that it says it is";
            return self.actions.push_back(Action::Refused(why));
        }
        self.last_heard.insert(from, cx.now);
        self.actions.push_back(Action::Raft(order::Input::Message { from, bytes: message }));
    }

    fn not_sent(&mut self, cx: &mut Context<'_, T>, frame: Frame) {
        match frame {
            Frame::Propose { attempt, first, commands, .. } => {
                cx.own.not_accepted(attempt, first, batching::count(&commands));
            }
            Frame::LeaderRequest { number, .. } => {
                if let Some((waiter, _)) = self.forwarded_requests.remove(&number) {
                    let why = "the leader cannot be reached".to_owned();
                    self.actions.push_back(Action::Answer(waiter, Err(why)));
                }
            }
            _ => {}
        }
    }

    fn role_changed(
        &mut self,
        cx: &mut Context<'_, T>,
        role: Role,
        term: u64,
        leader: Option<u64>,
    ) {
        let before = std::mem::replace(&mut self.last_role, (role, term, leader));
        if leader.is_some() && (before.1, before.2) != (term, leader) {
            cx.own.resend_all();
        }
        self.finish_transfer(leader);
        if role != Role::Leader {
            self.step_down();
        } else if before.0 != role {
            // A new leader begins to measure the silence of the others.
            let all = cx.membership.members().keys();
            self.last_heard = all.map(|&id| (id, cx.now)).collect();
        }
    }

    fn rejected_by_raft(&mut self, cx: &mut Context<'_, T>, request_id: u64, why: &RequestError) {
        if let Some(requester) = self.changes.rejected(request_id) {
            return self.answer(requester, Err(why.to_string()));
        }
        let reason = match why {
            RequestError::TooLarge | RequestError::Empty => Rejection::TooLarge,
            RequestError::NotLeader { .. } | RequestError::Transferring => Rejection::NotLeader,
            RequestError::Busy | RequestError::Members(_) => Rejection::Busy,
        };
        for share in self.batching.decided(request_id) {
            self.reject(cx, share, reason);
        }
    }
}
