//! Handling of events from the network, the clock and the disk.

use super::commit_broadcast::{inform, is_notice};
use super::probation::OwnLog;
use super::store::Store;
use super::types::{Entry, HardState, Output, RequestError, Role, SnapshotMeta};
use super::{Config, Order};
use crate::time::Time;
use bytes::Bytes;
use raft::{RawNode, SnapshotStatus};
use std::time::Duration;

/// Raft's current hard state.
pub(super) fn hard_state(raft: &RawNode<Store>) -> HardState {
    let raft = &raft.raft;
    HardState { term: raft.term, vote: raft.vote, commit: raft.raft_log.committed }
}

/// The next tick. Ticks are at multiples of their interval, so that all groups of a node have theirs at the same time,
/// and the heartbeats of their leaders to one peer are sent together.
pub(super) fn next_tick(now: Time, tick: Duration) -> Time {
    now.next_multiple(tick).unwrap_or(now)
}

impl Order {
    // The network.

    pub(super) fn message(&mut self, from: u64, bytes: &Bytes) {
        let (term, log) = (self.raft.raft.term, self.own_log());
        match self.check_message(from, bytes) {
            Ok(message) if !self.probation.passes(&message, term, log, &self.members) => {}
            Ok(mut message) => {
                self.reads.stamp(&mut message);
                self.slow_links.note_answer_to_probe(&message);
                let (is_notice, replies) =
                    (is_notice(&self.raft.raft, &message), self.raft.raft.msgs.len());
                // Raft only fails for local messages and unknown senders, which were rejected before.
                drop(self.raft.step(message));
                if is_notice {
                    self.raft.raft.msgs.truncate(replies);
                }
            }
            Err(why) => self.outputs.push_back(Output::Refused { from, why }),
        }
    }

    pub(super) fn snapshot_sent(&mut self, to: u64, ok: bool) {
        let status = if ok { SnapshotStatus::Finish } else { SnapshotStatus::Failure };
        self.raft.report_snapshot(to, status);
    }

    pub(super) fn transfer(&mut self, to: u64) {
        // A follower would forward the request, and raft-rs panics if it comes back.
        if self.role() == Role::Leader && self.members.voters.contains(&to) {
            self.raft.transfer_leader(to);
        }
    }

    // Time and elections.

    pub(super) fn timeout(&mut self, now: Time) {
        let is_leader = self.role() == Role::Leader;
        if let Some(informed) = self.commit_broadcast.take_due(now).filter(|_| is_leader) {
            inform(&mut self.raft.raft, |id| !informed.contains(id));
        }
        if now < self.next_tick {
            return;
        }
        // Missed ticks are skipped: a node that was suspended must not conclude that its leader was silent.
        self.next_tick = next_tick(now, self.config.tick);
        self.persist_commit();
        let expired = self.reads.tick();
        let leader = self.leader();
        for request_id in expired {
            self.drop_request(request_id, RequestError::NotLeader { leader });
        }
        if self.role() == Role::Leader || self.is_disk_ready_for_election() {
            self.set_election_timeout();
            if self.can_lead || self.is_leader_recent() {
                self.slow_links.extend_election_timeout(&mut self.raft.raft, &self.config);
                self.raft.tick();
            }
        }
    }

    pub(super) fn stop_voting(&mut self) {
        self.can_vote = false;
        self.set_can_lead(false);
    }

    pub(super) fn set_can_lead(&mut self, can_lead: bool) {
        self.can_lead = can_lead && self.can_vote;
        if !can_lead && self.role() != Role::Follower {
            let term = self.raft.raft.term;
            self.raft.raft.become_follower(term, raft::INVALID_ID);
        }
    }

    /// Whether the minimum election timeout has not passed. A member that cannot lead counts its ticks only that far:
    /// from there on it grants votes to others, but further ticks would make it campaign.
    fn is_leader_recent(&self) -> bool {
        self.raft.raft.election_elapsed < self.config.election_ticks as usize
    }

    pub(super) fn campaign(&mut self) {
        if self.role() != Role::Leader && self.may_campaign() {
            // Only local messages can fail.
            drop(self.raft.campaign());
        }
    }

    /// Whether this member can campaign without violating an assumption of Raft.
    pub(super) fn may_campaign(&self) -> bool {
        self.can_lead && self.raft.raft.promotable() && self.is_disk_ready_for_election()
    }

    /// Raft panics in an election if a received snapshot is not on disk yet, since it cannot search the log for
    /// unapplied membership changes, or if a sole voter elects itself before its whole log is on disk.
    fn is_disk_ready_for_election(&self) -> bool {
        let sole = self.members.is_sole_voter(self.config.node);
        !self.writes.has_pending_snapshot() && (!sole || self.is_log_on_disk())
    }

    pub(super) fn own_log(&self) -> OwnLog {
        OwnLog { last: self.last(), is_on_disk: self.is_log_on_disk() }
    }

    /// Whether the whole log is on disk.
    pub(super) fn is_log_on_disk(&self) -> bool {
        let log = &self.raft.raft.raft_log;
        log.persisted == log.last_index()
    }

    /// Replaces Raft's random election timeout, which comes from a thread-local generator, by one from the seed. So the
    /// same inputs lead to the same outputs. Raft uses it only in ticks.
    fn set_election_timeout(&mut self) {
        let Config { seed, node, election_ticks, .. } = self.config;
        let random = mix(seed ^ mix(node ^ mix(self.raft.raft.term)));
        let ticks = u64::from(election_ticks);
        // A member that cannot lead gets the maximum.
        let timeout = if self.can_lead { ticks + random % ticks } else { 2 * ticks - 1 };
        self.raft.raft.set_randomized_election_timeout(timeout as usize);
    }

    // The disk.

    pub(super) fn persisted(&mut self, number: u64) {
        let done = self.writes.persisted(number);
        self.raft.on_persist_ready(done);
        while let Some(index) = self.writes.take_snapshot(done) {
            self.raft.advance_apply_to(index);
        }
    }

    pub(super) fn compacted(&mut self, snapshot: SnapshotMeta, first_index: u64) {
        // Ignored if a snapshot from the leader has replaced the log meanwhile.
        if snapshot.position.index <= self.committed && !self.writes.has_pending_snapshot() {
            self.raft.mut_store().compact(snapshot, first_index);
        }
    }

    pub(super) fn fetched(&mut self, first: u64, entries: Vec<Entry>) {
        let Some((first, last)) = self.raft.mut_store().open_window(first, entries) else {
            return;
        };
        for peer in self.progress() {
            self.send_window(peer.id, first, last);
        }
        self.raft.mut_store().close_window();
    }

    /// Sends a member the entries of the window that it lacks, as far as the limit of appends in flight allows.
    fn send_window(&mut self, id: u64, first: u64, last: u64) {
        let raft = &mut self.raft.raft;
        let next = |raft: &raft::Raft<Store>| {
            raft.prs().get(id).filter(|p| !p.is_paused()).map(|p| p.next_idx)
        };
        while let Some(before) = next(raft).filter(|next| (first..=last).contains(next)) {
            raft.send_append(id);
            if next(raft).is_none_or(|after| after <= before) {
                break;
            }
        }
    }
}

/// The finaliser of SplitMix64 (Steele, Lea and Flood 2014), in which each input bit affects each output bit.
fn mix(n: u64) -> u64 {
    let n = n.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let n = (n ^ (n >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let n = (n ^ (n >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    n ^ (n >> 31)
}
