//! Finds out that this log is not the space's, and stops voting then.
//!
//! Raft takes entries of the same index and term for the same. A voter that was started from an old copy of its folder
//! has forgotten its votes, so a term can get a second leader, with other entries. Therefore a member sends each leader
//! a *sample* of what it has committed before anything else, and so has the answer before that to a read.

use super::{Event, Sequencer, SequencerDriver};
use crate::command::Checkpoint;
use crate::group::{Frame, LocalStatus, Loss, statement};
use crate::log::Entry;
use crate::order::{Input, MessageError, Position, Role};
use bytes::Bytes;

/// How many entries are searched for one with data. Each election adds an empty one.
const MAX_SAMPLE_DISTANCE: usize = 16;

impl<D: SequencerDriver> Sequencer<D> {
    /// Sends the leader the last committed entry that has data, as a batch with the time of its leader.
    pub(super) fn send_sample(&mut self, driver: &mut D, leader: Option<u64>) {
        let leader = leader.filter(|leader| *leader != self.me().member && !self.is_muted);
        let peer = leader.and_then(|leader| self.coordinator.peer_of(&driver.membership(), leader));
        let Some(peer) = peer else { return };
        let newest = (1..=self.through.index).rev().take(MAX_SAMPLE_DISTANCE);
        let mut entries = newest.filter_map(|index| stored_entry(driver, index));
        if let Some(Entry { term, index, data, .. }) = entries.find(|entry| !entry.data.is_empty())
        {
            let (at, hash) = (Position { term, index }, blake3::hash(&data).into());
            self.send(driver, &peer, true, &Frame::Sample { at, hash });
        }
    }

    /// Sends a sample if a peer that has connected is the leader, since the last one may have been lost.
    pub(super) fn send_sample_again(&mut self, driver: &mut D, peer: &Bytes) {
        let member = driver.membership().of_peer(peer).map(|(member, _)| member);
        self.send_sample(driver, member.filter(|_| member == self.order.leader()));
    }

    /// Answers a sample that this log lacks. Only a leader is sure to have all that is committed.
    pub(super) fn check_sample(
        &mut self,
        driver: &mut D,
        peer: &Bytes,
        at: Position,
        hash: [u8; 32],
    ) {
        let membership = driver.membership();
        if self.order.role() != Role::Leader || membership.of_peer(peer).is_none() {
            return;
        }
        // The file may still have an entry that is about to be replaced.
        let differs = |own: Entry| own.term == at.term && blake3::hash(&own.data) != hash;
        if self.order.lacks(at) || stored_entry(driver, at.index).is_some_and(differs) {
            self.send(driver, peer, true, &Frame::Lacking { index: at.index });
        }
    }

    /// Handles the answer that the leader lacks an entry which is committed here.
    pub(super) fn receive_lacking(&mut self, driver: &mut D, peer: &Bytes, index: u64) {
        let leader = self.order.leader().filter(|_| index <= self.through.index);
        let sender = |leader: &u64| self.coordinator.peer_of(&driver.membership(), *leader);
        if let Some(leader) = leader.filter(|leader| sender(leader).as_ref() == Some(peer)) {
            self.check_log_loss(driver, leader, &MessageError::Diverged { index });
        }
    }

    /// Handles a checkpoint with another history than this log. If the voters have signed it, this log has lost entries
    /// that were replaced by others in the same terms.
    pub(super) fn check_divergence(&mut self, driver: &mut D, checkpoint: &Checkpoint) {
        if self.is_muted {
            return;
        }
        let Checkpoint { mark, signatures, .. } = checkpoint;
        let signed = statement(&self.space, self.generation(), mark);
        if !signatures.iter().all(|s| driver.is_signed_by(&s.peer, &signed, &s.bytes)) {
            let why = format!(
                "the log says of index {} that the voters have another history there, and they have not signed it",
                mark.index
            );
            return driver.report(Event::Warning(why));
        }
        let (count, index) = (signatures.len(), mark.index);
        let what = format!("as {count} voters have signed, a command up to index {index}");
        self.stop_voting(driver, Loss::diverged(&what));
    }

    /// Checks whether a message was refused because this log has lost entries that this node had acknowledged.
    pub(super) fn check_log_loss(&mut self, driver: &mut D, from: u64, refusal: &MessageError) {
        if self.is_muted {
            return;
        }
        let local = LocalStatus::new(self.me().member, &self.order, &driver.membership(), from);
        if let Some(loss) = self.loss_detector.check(driver.now(), from, refusal, local) {
            if let Some(peer) = self.coordinator.peer_of(&driver.membership(), from) {
                driver.report(Event::Witness(from, peer));
            }
            self.stop_voting(driver, loss);
        }
    }

    /// Stops voting for good, also after a restart. The node will join the space again as a new member.
    fn stop_voting(&mut self, driver: &mut D, loss: Loss) {
        (self.is_muted, self.has_diverged) = (true, loss.has_diverged);
        if loss.has_diverged {
            self.census.set_lost_writes(true);
        }
        self.order.handle(driver.now(), Input::StopVoting);
        driver.report(Event::LogLost(loss.proof));
    }
}

/// Reads one entry, if it is safe on the disk and readable.
fn stored_entry<D: SequencerDriver>(driver: &mut D, index: u64) -> Option<Entry> {
    driver.log().reader().entries(index, index.saturating_add(1)).ok()?.next()?.ok()
}
