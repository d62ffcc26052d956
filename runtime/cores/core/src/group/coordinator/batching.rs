//! How proposals get into the log: members forward theirs, and the leader makes batches of all.

use super::super::{Frame, Rejection, Run};
use super::{Action, Context, Coordinator, ProposalError};
use crate::apply::Membership;
use crate::command::{Batch, Command, Tag};
use crate::order::{Input, Role};
use crate::restricted;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The maximum number of commands in a batch.
const MAX_BATCH: usize = 4096;
/// The size of its commands, in bytes, at which a batch is closed.
const MAX_BATCH_BYTES: usize = 1 << 20;
/// The maximum size of other members' proposals that wait for a batch, in bytes. A single run may be larger.
pub const MAX_FORWARDED_BYTES: usize = 32 << 20;
/// The maximum number of processes per member whose numbers are remembered.
const MAX_BOOTS: usize = 4;
/// An empty CBOR array.
const NO_COMMAND: &[u8] = &[0x80];

/// Proposals of a member that wait for a batch.
#[derive(Debug)]
struct Pending {
    member: u64,
    boot: u64,
    run: Run,
}

/// Recognises frames that arrive twice, by their numbers.
///
/// For each of a member's last few processes it has the highest number, and which of the 64 numbers up to it have been
/// seen. An older number counts as seen. Nothing is lost by that, because proposals are sent again.
#[derive(Debug, Default)]
pub(super) struct SeenNumbers {
    boots: VecDeque<(u64, u64, u64)>,
}

impl SeenNumbers {
    /// Adds a number. Returns false if it has been seen, or may have been.
    pub(super) fn is_new(&mut self, boot: u64, number: u64) -> bool {
        let known = self.boots.iter_mut().find(|(known, ..)| *known == boot);
        let Some((_, highest, window)) = known else {
            self.boots.push_back((boot, number, 1));
            if self.boots.len() > MAX_BOOTS {
                self.boots.pop_front();
            }
            return true;
        };
        if number > *highest {
            let by = u32::try_from(number - *highest).unwrap_or(u32::MAX);
            *window = window.checked_shl(by).unwrap_or(0) | 1;
            *highest = number;
            return true;
        }
        let back = u32::try_from(*highest - number).unwrap_or(u32::MAX);
        let bit = 1u64.checked_shl(back).unwrap_or(0);
        let is_new = bit != 0 && *window & bit == 0;
        *window |= bit;
        is_new
    }
}

/// One member's part of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Share {
    pub(super) member: u64,
    pub(super) boot: u64,
    pub(super) attempt: u64,
    pub(super) first: u64,
    pub(super) count: u32,
}

/// The proposals of other members, and the batches that Raft has not appended yet.
#[derive(Debug, Default)]
pub(super) struct Batching {
    max_forwarded_bytes: usize,
    /// Other members' proposals.
    pending: VecDeque<Pending>,
    pending_bytes: usize,
    /// Batches that were passed to Raft, by request id.
    proposed: BTreeMap<u64, Vec<Share>>,
    /// The numbers of each member's attempts that have arrived.
    seen: BTreeMap<u64, SeenNumbers>,
}

impl Pending {
    fn share(&self) -> Share {
        let Run { attempt, first, ref commands } = self.run;
        Share { member: self.member, boot: self.boot, attempt, first, count: count(commands) }
    }

    fn bytes(&self) -> usize {
        self.run.commands.iter().map(Bytes::len).sum()
    }

    fn add_to(self, batch: &mut Batch, shares: &mut Vec<Share>) {
        let share @ Share { member, boot, first, count, .. } = self.share();
        let place = u32::try_from(batch.commands.len()).unwrap_or(u32::MAX);
        batch.tags.push(Tag { place, count, member, boot, first });
        shares.push(share);
        batch.commands.extend(self.run.commands);
    }
}

impl Batching {
    pub(super) fn new(max_forwarded_bytes: usize) -> Self {
        Self { max_forwarded_bytes, ..Self::default() }
    }

    /// Forgets the numbers of former members.
    pub(super) fn retain_members(&mut self, membership: &Membership) {
        self.seen.retain(|member, _| membership.members().contains_key(member));
    }

    /// Returns the shares of a batch that Raft has appended or rejected.
    pub(super) fn decided(&mut self, request_id: u64) -> Vec<Share> {
        self.proposed.remove(&request_id).unwrap_or_default()
    }

    fn has_room(&self, bytes: usize) -> bool {
        self.pending_bytes == 0 || self.pending_bytes + bytes <= self.max_forwarded_bytes
    }

    fn push(&mut self, pending: Pending) {
        self.pending_bytes += pending.bytes();
        self.pending.push_back(pending);
    }

    fn pop(&mut self) -> Option<Pending> {
        let pending = self.pending.pop_front()?;
        self.pending_bytes -= pending.bytes();
        Some(pending)
    }

    /// Returns the next proposals that fit into a batch of this many commands with this much room left. An empty batch
    /// takes any.
    fn next(&mut self, commands: usize, left: usize) -> Option<Pending> {
        let next = self.pending.front()?;
        let fits = commands + next.run.commands.len() <= MAX_BATCH && next.bytes() <= left;
        if fits || commands == 0 { self.pop() } else { None }
    }
}

impl<T, A> Coordinator<T, A> {
    /// Receives proposals that another member has forwarded.
    pub(super) fn receive_proposals(
        &mut self,
        cx: &mut Context<'_, T>,
        member: u64,
        boot: u64,
        mut run: Run,
    ) {
        if !self.batching.seen.entry(member).or_default().is_new(boot, run.attempt) {
            // The first copy was accepted or rejected. Another answer could contradict that.
            return;
        }
        if cx.membership.is_restricted(member) {
            // All replicas refuse what stands in its place, and its proposer learns that as any outcome.
            let barred = run.commands.iter_mut().filter(|it| !restricted::may_propose(it));
            barred.for_each(|command| *command = Bytes::from_static(NO_COMMAND));
        }
        let pending = Pending { member, boot, run };
        if cx.raft.role() != Role::Leader {
            self.reject(cx, pending.share(), Rejection::NotLeader);
        } else if !self.batching.has_room(pending.bytes()) {
            self.reject(cx, pending.share(), Rejection::Busy);
        } else {
            self.batching.push(pending);
        }
    }

    /// Puts pending proposals into batches if this node is the leader, otherwise forwards them.
    pub(super) fn send_proposals(&mut self, cx: &mut Context<'_, T>) {
        if cx.raft.role() == Role::Leader {
            return self.propose_batches(cx);
        }
        while let Some(pending) = self.batching.pop() {
            self.reject(cx, pending.share(), Rejection::NotLeader);
        }
        let Some(leader) = cx.raft.leader() else { return };
        let boot = self.me.boot;
        while let Some(run) = cx.own.next_run(cx.now, MAX_BATCH, MAX_BATCH_BYTES) {
            let Run { attempt, first, commands } = run;
            let frame = Frame::Propose { boot, attempt, first, commands };
            match self.peer_of(cx.membership, leader) {
                Some(peer) => self.actions.push_back(Action::Send { peer, urgent: false, frame }),
                None => self.not_sent(cx, frame),
            }
        }
    }

    fn propose_batches(&mut self, cx: &mut Context<'_, T>) {
        let (member, boot) = (self.me.member, self.me.boot);
        loop {
            let mut batch = Batch { time: cx.wall, ..Batch::default() };
            let (mut shares, mut left) = (Vec::new(), MAX_BATCH_BYTES);
            while let Some(pending) = self.batching.next(batch.commands.len(), left) {
                left = left.saturating_sub(pending.bytes());
                pending.add_to(&mut batch, &mut shares);
            }
            let room = MAX_BATCH - batch.commands.len();
            if room > 0
                && (left > 0 || batch.commands.is_empty())
                && let Some(run) = cx.own.next_run(cx.now, room, left)
            {
                Pending { member, boot, run }.add_to(&mut batch, &mut shares);
            }
            if batch.commands.is_empty() {
                return;
            }
            // A follower waits until it learns that its proposal is committed, or that it has its turn.
            let waiting = match batch.commands.iter().any(|it| Command::may_end_reservation(it)) {
                true => BTreeSet::from_iter(cx.membership.members().keys().copied()),
                false => shares.iter().map(|share| share.member).collect(),
            };
            for to in waiting.into_iter().filter(|it| *it != member) {
                self.actions.push_back(Action::Raft(Input::AnnounceNextCommit { to }));
            }
            let request_id = self.next_request_id();
            self.batching.proposed.insert(request_id, shares);
            let data = batch.encode();
            self.actions.push_back(Action::Raft(Input::Propose { request_id, data }));
        }
    }

    /// Notifies the member that has proposed these commands that they are not in the log.
    pub(super) fn reject(&mut self, cx: &mut Context<'_, T>, share: Share, reason: Rejection) {
        let Share { member, boot, attempt, first, count } = share;
        if member == self.me.member {
            return self.rejected(cx, share, reason);
        }
        if let Some(peer) = self.peer_of(cx.membership, member) {
            let frame = Frame::Rejected { boot, attempt, first, count, reason };
            self.actions.push_back(Action::Send { peer, urgent: true, frame });
        }
    }

    /// Handles the rejection of this node's proposals.
    pub(super) fn rejected(&mut self, cx: &mut Context<'_, T>, share: Share, reason: Rejection) {
        let Share { attempt, first, count, .. } = share;
        let why = match reason {
            Rejection::NotLeader => return cx.own.not_accepted(attempt, first, count),
            Rejection::Busy => ProposalError::Busy,
            Rejection::TooLarge => ProposalError::TooLarge,
        };
        let end = |waiter| self.actions.push_back(Action::Ended(waiter, why));
        cx.own.rejected(attempt, first, count, end);
    }

    /// Ends proposals that have timed out, and schedules those to be sent again that may have been lost on the way.
    pub(super) fn expire_proposals(&mut self, cx: &mut Context<'_, T>) {
        cx.own.expire(cx.now, |waiter, is_certain| {
            let why = if is_certain { ProposalError::NoQuorum } else { ProposalError::Unknown };
            self.actions.push_back(Action::Ended(waiter, why));
        });
        if cx.raft.role() != Role::Leader {
            cx.own.resend_late(cx.now);
        }
    }
}

pub(super) fn count(commands: &[Bytes]) -> u32 {
    u32::try_from(commands.len()).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_number_is_new_once(numbers in prop::collection::vec((0..3u64, 0..200u64), 0..400)) {
            let (mut seen, mut taken) = (SeenNumbers::default(), BTreeSet::new());
            let mut highest = BTreeMap::new();
            for (boot, number) in numbers {
                let highest = highest.entry(boot).or_insert(0);
                let is_new = seen.is_new(boot, number);
                if is_new {
                    prop_assert!(taken.insert((boot, number)), "{number} of {boot} is accepted twice");
                } else {
                    let is_old = number + 64 <= *highest;
                    prop_assert!(is_old || taken.contains(&(boot, number)), "{number} is lost");
                }
                *highest = number.max(*highest);
            }
        }
    }

    #[test]
    fn large_gaps_and_many_processes_are_bounded() {
        let mut seen = SeenNumbers::default();
        assert!(seen.is_new(1, 0) && seen.is_new(1, u64::MAX) && !seen.is_new(1, u64::MAX));
        assert!(!seen.is_new(1, 0), "it may have been seen");
        for boot in 2..9 {
            assert!(seen.is_new(boot, 5) && !seen.is_new(boot, 5));
        }
        assert_eq!(seen.boots.len(), MAX_BOOTS);
    }
}
