//! Frames and snapshots to and from other members.

use super::divergence::{lacks_sample, sample};
use super::{ApplierInput, Delivery, Event, Message, Sequencer, SequencerDriver, token};
use crate::group::{self, Frame};
use crate::order::{self, MessageError, Position, Role, SnapshotMeta};
use bytes::Bytes;
use std::path::PathBuf;

impl<D: SequencerDriver> Sequencer<D> {
    /// Sends a frame. Returns false if the peer is not connected.
    pub(super) fn send(&self, driver: &mut D, peer: &Bytes, urgent: bool, frame: &Frame) -> bool {
        driver.send(peer, urgent, self.encoded(peer, frame))
    }

    fn encoded(&self, peer: &Bytes, frame: &Frame) -> Bytes {
        frame.encode(&token(&self.key, self.generation(), &self.me().peer, peer))
    }

    /// Tells Raft how slow the links to the voters are.
    pub(super) fn report_round_trips(&mut self, driver: &D) {
        let membership = driver.membership();
        let round_trip =
            |&id: &u64| Some((id, driver.round_trip(&self.coordinator.peer_of(&membership, id)?)?));
        let round_trips = self.order.members().voters.iter().filter_map(round_trip).collect();
        self.order.handle(driver.now(), order::Input::RoundTrips(round_trips));
    }

    /// Sends a message of Raft.
    pub(super) fn send_message(&mut self, driver: &mut D, message: Message) {
        let Message { to, bytes, urgent, snapshot } = message;
        let peer = self.coordinator.peer_of(&driver.membership(), to);
        let frame = Frame::Raft(bytes);
        if let Some(meta) = snapshot {
            if let (Some(file), Some(peer)) = (self.snapshots.file_of(&meta), peer) {
                let frame = self.encoded(&peer, &frame);
                return driver.send_snapshot(&peer, file, frame, Delivery::Raft(to));
            }
            return self.order.handle(driver.now(), order::Input::SnapshotSent { to, ok: false });
        }
        // So that a leader knows the clocks of those that elect it before its first batch.
        if let Some(peer) = peer.as_ref().filter(|_| self.order.leader().is_none()) {
            self.send_status(driver, peer, self.census.status(false));
        }
        let is_sent = peer.is_some_and(|peer| self.send(driver, &peer, urgent, &frame));
        if !is_sent && !urgent {
            self.order.handle(driver.now(), order::Input::Unreachable { to });
        }
    }

    pub(super) fn receive(&mut self, driver: &mut D, peer: Bytes, bytes: &Bytes) {
        let why = match Frame::decode(bytes) {
            Ok(Frame::Mark { mark, signature }) => {
                let member = driver.membership().of_peer(&peer).map(|(member, _)| member);
                if let Some(member) = member {
                    return self.receive_mark(driver, member, &peer, mark, &signature);
                }
                "its sender is no member".to_owned()
            }
            Ok(Frame::WantState { first }) => {
                if driver.membership().of_peer(&peer).is_some() {
                    let frame = self.encoded(&peer, &Frame::State);
                    return self.snapshots.send_state(driver, &peer, first, frame);
                }
                "its sender is no member".to_owned()
            }
            Ok(Frame::Status { clock, status }) => {
                return self.receive_status(driver, &peer, clock, status);
            }
            Ok(Frame::Sample { at, hash }) => return self.check_sample(driver, &peer, at, hash),
            Ok(Frame::Lacking { index }) => return self.receive_lacking(driver, &peer, index),
            Ok(Frame::Raft(_)) if self.divergence.has_diverged() => {
                "this log is of another history".to_owned()
            }
            Ok(Frame::State) => "a state without its file".to_owned(),
            Ok(frame) => {
                let input = group::Input::Frame { peer, frame, with_snapshot: false };
                return self.notify(driver, input);
            }
            Err(e) => format!("a frame that cannot be read: {e}"),
        };
        driver.report(Event::Refused(why));
    }

    pub(super) fn receive_snapshot(
        &mut self,
        driver: &mut D,
        peer: Bytes,
        file: PathBuf,
        meta: SnapshotMeta,
        frame: &Bytes,
    ) {
        match Frame::decode(frame) {
            Ok(frame @ Frame::Raft(_)) if !self.divergence.has_diverged() => {
                self.snapshots.receive(meta, file);
                self.notify(driver, group::Input::Frame { peer, frame, with_snapshot: true });
            }
            Ok(Frame::State) => {
                let SnapshotMeta { position: at, members } = meta;
                driver.apply(ApplierInput::State { file, at, members });
            }
            _ => driver.report(Event::Refused("a snapshot without its message".to_owned())),
        }
    }

    /// Asks a member for its state, because this node's is wrong.
    pub(super) fn request_state(&mut self, driver: &mut D, member: u64) {
        if let Some(peer) = self.coordinator.peer_of(&driver.membership(), member) {
            let first = driver.log().first_index();
            self.send(driver, &peer, false, &Frame::WantState { first });
        }
    }

    /// Sends the leader a sample of what is committed here.
    pub(super) fn send_sample(&mut self, driver: &mut D, leader: Option<u64>) {
        let leader =
            leader.filter(|leader| *leader != self.me().member && !self.divergence.is_muted());
        let peer = leader.and_then(|leader| self.coordinator.peer_of(&driver.membership(), leader));
        if let Some(peer) = peer
            && let Some(frame) = sample(driver, self.through.index)
        {
            self.send(driver, &peer, true, &frame);
        }
    }

    /// Sends a sample if a peer that has connected is the leader, since the last one may have been lost.
    pub(super) fn send_sample_again(&mut self, driver: &mut D, peer: &Bytes) {
        let member = driver.membership().of_peer(peer).map(|(member, _)| member);
        self.send_sample(driver, member.filter(|_| member == self.order.leader()));
    }

    /// Answers a sample that this log lacks. Only a leader is sure to have all that is committed.
    fn check_sample(&mut self, driver: &mut D, peer: &Bytes, at: Position, hash: [u8; 32]) {
        let membership = driver.membership();
        if self.order.role() != Role::Leader || membership.of_peer(peer).is_none() {
            return;
        }
        if lacks_sample(driver, &self.order, at, hash) {
            self.send(driver, peer, true, &Frame::Lacking { index: at.index });
        }
    }

    /// Handles the answer that the leader lacks an entry which is committed here.
    fn receive_lacking(&mut self, driver: &mut D, peer: &Bytes, index: u64) {
        let leader = self.order.leader().filter(|_| index <= self.through.index);
        let sender = |leader: &u64| self.coordinator.peer_of(&driver.membership(), *leader);
        if let Some(leader) = leader.filter(|leader| sender(leader).as_ref() == Some(peer)) {
            self.check_log_loss(driver, leader, &MessageError::Diverged { index });
        }
    }
}
