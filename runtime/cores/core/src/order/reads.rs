//! Reads that wait for an index.
//!
//! All reads that arrive while a request is in progress share the next one (Raft thesis §6.4). Raft silently drops some
//! requests: those to a leader that has not committed an entry in its term, and lost messages. They are repeated, and a
//! late reply to an earlier attempt is still accepted.
//!
//! **Raft must never see a context twice.** It confirms a read by heartbeats with the read's context, and their replies
//! release all reads that are queued before it. If a context were queued again, the reply to its first heartbeat would
//! release reads that began after that reply was sent, perhaps under another leader. So each attempt has a context of
//! its own, and the leader stamps those of other members: a message can arrive twice, and version 0.2.0 repeats them.

use bytes::BufMut;
use raft::eraftpb::{Message, MessageType};
use std::collections::BTreeMap;

/// The maximum number of waiting reads.
pub(super) const MAX_READS: usize = 16_384;
/// The number of heartbeats after which a request is repeated.
const RETRY_HEARTBEATS: u32 = 2;
/// The timeout of a read, in election timeouts.
const TIMEOUT_ELECTIONS: u32 = 5;
/// The size of what a leader appends to the context of another member.
pub(super) const STAMP_BYTES: usize = size_of::<u64>();

/// A waiting read.
#[derive(Clone, Copy)]
struct Read {
    id: u64,
    /// The ticks that remain until it times out.
    remaining: u32,
}

/// The waiting reads.
pub(super) struct Reads {
    /// The node and its seed. It distinguishes the requests of this run from all others.
    prefix: [u8; 16],
    retry_ticks: u32,
    timeout_ticks: u32,
    /// The number of the next attempt.
    next_number: u64,
    next_stamp: u64,
    /// The ticks that remain until the last attempt counts as lost.
    due: u32,
    /// Reads without a request.
    unrequested: Vec<Read>,
    /// Reads by the number of the first attempt after their start.
    requests: BTreeMap<u64, Vec<Read>>,
    len: usize,
}

impl Reads {
    pub(super) fn new(node: u64, seed: u64, heartbeat_ticks: u32, election_ticks: u32) -> Self {
        let mut prefix = [0; 16];
        let mut to = &mut prefix[..];
        to.put_u64(node);
        to.put_u64(seed);
        Self {
            prefix,
            retry_ticks: heartbeat_ticks.saturating_mul(RETRY_HEARTBEATS),
            timeout_ticks: election_ticks.saturating_mul(TIMEOUT_ELECTIONS),
            next_number: 0,
            next_stamp: 0,
            due: 0,
            unrequested: Vec::new(),
            requests: BTreeMap::new(),
            len: 0,
        }
    }

    /// Adds a read. Returns false if too many wait.
    pub(super) fn push(&mut self, id: u64) -> bool {
        let has_room = self.len < MAX_READS;
        if has_room {
            self.unrequested.push(Read { id, remaining: self.timeout_ticks });
            self.len += 1;
        }
        has_room
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns the context of the request to send now, and schedules its repetition.
    pub(super) fn take_due(&mut self) -> Option<Vec<u8>> {
        // A further request is only sent when the earlier ones may have been lost.
        if self.is_empty() || (self.due > 0 && !self.requests.is_empty()) {
            return None;
        }
        if !self.unrequested.is_empty() {
            self.requests.insert(self.next_number, std::mem::take(&mut self.unrequested));
        }
        let mut context = self.prefix.to_vec();
        context.put_u64(self.next_number);
        self.next_number += 1;
        self.due = self.retry_ticks;
        Some(context)
    }

    /// Makes the context of a received request unique.
    pub(super) fn stamp(&mut self, message: &mut Message) {
        if let (MessageType::MsgReadIndex, [entry]) =
            (message.get_msg_type(), message.entries.as_mut_slice())
        {
            entry.data = [&entry.data[..], &self.next_stamp.to_be_bytes()].concat().into();
            self.next_stamp += 1;
        }
    }

    /// Gives a reply the context that its request came with.
    pub(super) fn unstamp(message: &mut Message) {
        if let (MessageType::MsgReadIndexResp, [entry]) =
            (message.get_msg_type(), message.entries.as_mut_slice())
        {
            entry.data.truncate(entry.data.len().saturating_sub(STAMP_BYTES));
        }
    }

    /// Removes and returns the reads that a reply finishes: those of its request and of earlier ones, for which its
    /// index is sufficient, too.
    pub(super) fn finish(&mut self, context: &[u8]) -> Vec<u64> {
        let number = context.strip_prefix(&self.prefix[..]).and_then(|n| n.try_into().ok());
        let was_sent = |n: &u64| *n < self.next_number;
        let Some(number) = number.map(u64::from_be_bytes).filter(was_sent) else {
            return Vec::new();
        };
        let later = self.requests.split_off(&(number + 1));
        let finished = std::mem::replace(&mut self.requests, later);
        let reads: Vec<_> = finished.into_values().flatten().collect();
        self.len -= reads.len();
        reads.into_iter().map(|read| read.id).collect()
    }

    /// Makes all requests due, since the leader has changed.
    pub(super) fn retry_all(&mut self) {
        self.due = 0;
    }

    /// Counts a tick. Removes and returns the reads that have timed out.
    pub(super) fn tick(&mut self) -> Vec<u64> {
        let mut expired = Vec::new();
        let mut is_waiting = |read: &mut Read| {
            read.remaining = read.remaining.saturating_sub(1);
            if read.remaining == 0 {
                expired.push(read.id);
            }
            read.remaining > 0
        };
        self.unrequested.retain_mut(&mut is_waiting);
        self.due = self.due.saturating_sub(1);
        self.requests.retain(|_, reads| {
            reads.retain_mut(&mut is_waiting);
            !reads.is_empty()
        });
        self.len -= expired.len();
        expired
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_of_one_time_share_a_request_that_is_repeated_until_the_reply() {
        let mut reads = Reads::new(1, 5, 1, 10);
        assert_eq!(reads.take_due(), None);
        assert!(reads.push(7) && reads.push(8));
        let first = reads.take_due().unwrap();
        assert!(reads.push(9) && reads.push(10));
        assert_eq!(reads.take_due(), None, "a request is in progress");
        assert_eq!(reads.finish(&first), [7, 8]);
        assert_eq!(reads.finish(&first), [0; 0], "already finished");
        let second = reads.take_due().unwrap();
        reads.tick();
        assert_eq!(reads.take_due(), None);
        reads.tick();
        let repeated = reads.take_due().expect("it may have been lost");
        assert_ne!(repeated, second);
        assert!(reads.push(11));
        reads.retry_all();
        reads.take_due().unwrap();
        assert_eq!(
            reads.finish(&repeated),
            [9, 10],
            "a late reply counts for the reads before its request"
        );
        assert!(reads.push(12));
        reads.retry_all();
        let last = reads.take_due().unwrap();
        assert_eq!(reads.finish(&last), [11, 12], "earlier reads are finished, too");
        assert!(reads.is_empty());
    }

    #[test]
    fn a_request_that_arrives_twice_has_two_contexts_in_raft_and_its_own_in_the_replies() {
        let mut reads = Reads::new(1, 5, 1, 10);
        let mut request = Message::default();
        request.set_msg_type(MessageType::MsgReadIndex);
        request.entries.push_default().data = b"context".to_vec().into();
        let mut both = [request.clone(), request];
        both.iter_mut().for_each(|it| reads.stamp(it));
        assert_ne!(both[0], both[1]);
        for mut reply in both {
            reply.set_msg_type(MessageType::MsgReadIndexResp);
            Reads::unstamp(&mut reply);
            assert_eq!(reply.entries[0].data, b"context"[..]);
        }
    }

    #[test]
    fn replies_to_another_run_or_node_are_ignored() {
        let mut reads = Reads::new(1, 5, 1, 10);
        assert!(reads.push(7));
        reads.take_due();
        for mut other in [Reads::new(1, 6, 1, 10), Reads::new(2, 5, 1, 10)] {
            assert!(other.push(7));
            assert_eq!(reads.finish(&other.take_due().unwrap()), [0; 0]);
        }
        assert_eq!(reads.finish(b"garbage"), [0; 0]);
        assert!(!reads.is_empty());
    }

    #[test]
    fn the_time_and_the_number_of_reads_are_limited() {
        let mut reads = Reads::new(1, 5, 1, 2);
        assert!((0..MAX_READS as u64).all(|id| reads.push(id)));
        assert!(!reads.push(0));
        reads.take_due();
        let expired: Vec<_> = (0..10).map(|_| reads.tick().len()).collect();
        assert_eq!(expired, [0, 0, 0, 0, 0, 0, 0, 0, 0, MAX_READS]);
        assert!(reads.is_empty() && reads.take_due().is_none());
    }
}
