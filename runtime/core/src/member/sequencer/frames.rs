//! Frames and snapshots to and from other members.

use super::{ApplierInput, Delivery, Event, Message, Sequencer, SequencerDriver, token};
use crate::group::{self, Frame, StateAnswer};
use crate::log;
use crate::order::{self, SnapshotMeta};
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
            let known = self.snapshot.as_ref().filter(|(known, _)| *known == meta);
            if let (Some((_, file)), Some(peer)) = (known, peer) {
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
                    return self.send_state(driver, &peer, first);
                }
                "its sender is no member".to_owned()
            }
            Ok(Frame::Status { clock, status }) => {
                return self.receive_status(driver, &peer, clock, status);
            }
            Ok(Frame::Sample { at, hash }) => return self.check_sample(driver, &peer, at, hash),
            Ok(Frame::Lacking { index }) => return self.receive_lacking(driver, &peer, index),
            Ok(Frame::Raft(_)) if self.has_diverged => "this log is of another history".to_owned(),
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
            Ok(frame @ Frame::Raft(_)) if !self.has_diverged => {
                self.received_snapshots.push(meta, file);
                self.notify(driver, group::Input::Frame { peer, frame, with_snapshot: true });
            }
            Ok(Frame::State) => {
                let SnapshotMeta { position: at, members } = meta;
                driver.apply(ApplierInput::State { file, at, members });
            }
            _ => driver.report(Event::Refused("a snapshot without its message".to_owned())),
        }
    }

    /// Replaces the log and the state with a received snapshot.
    pub(super) fn install(&mut self, driver: &mut D, wanted: &SnapshotMeta) {
        let SnapshotMeta { position: at, members } = wanted.clone();
        let Some(file) = self.received_snapshots.take(at) else {
            let why = "the file of a snapshot that Raft has taken is not there";
            return driver.report(Event::Fatal(why.to_owned()));
        };
        if let Err(e) = driver.log().install(log::Position { term: at.term, index: at.index }) {
            let why = format!("the log does not go on behind a snapshot: {e}");
            return driver.report(Event::Fatal(why));
        }
        self.through = at;
        driver.apply(ApplierInput::Install { file: file.clone(), at, members });
        self.snapshot = Some((wanted.clone(), file));
        self.refresh_snapshots(driver);
    }

    /// Asks a member for its state, because this node's is wrong.
    pub(super) fn request_state(&mut self, driver: &mut D, member: u64) {
        if let Some(peer) = self.coordinator.peer_of(&driver.membership(), member) {
            let first = driver.log().first_index();
            self.send(driver, &peer, false, &Frame::WantState { first });
        }
    }

    /// Sends the newest snapshot to a member whose state is wrong, if its log can continue it. Otherwise takes a newer
    /// one for the member's next request.
    fn send_state(&mut self, driver: &mut D, peer: &Bytes, first: u64) {
        let is_busy = self.is_repairing || self.is_sending_state;
        let newest = self.snapshot.as_ref().map(|(meta, _)| meta.position.index);
        match (StateAnswer::to(first, newest, is_busy), &self.snapshot) {
            (StateAnswer::Send, Some((_, file))) => {
                self.is_sending_state = true;
                let frame = self.encoded(peer, &Frame::State);
                driver.send_snapshot(peer, file, frame, Delivery::State);
            }
            (StateAnswer::TakeSnapshot(at_least), _) => {
                driver.apply(ApplierInput::SnapshotWanted { at_least });
            }
            (StateAnswer::Send | StateAnswer::Nothing, _) => {}
        }
    }
}
