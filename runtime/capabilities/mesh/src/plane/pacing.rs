//! Leads the packets of hosts through the [`Pacer`] of their peer.

use super::header::is_tcp;
use super::{Key, Output, Plane, Reason};
use crate::channel::{Paced, Pacer};
use gotatun::packet::Packet;
use std::time::Instant;

impl Plane {
    /// Sends a packet as soon as the path has room for it. Guests know no questions, and streams have their own control.
    pub(super) fn pace(
        &mut self,
        key: &Key,
        packet: &[u8],
        now: Instant,
        output: &mut impl Output,
    ) {
        let path = if is_tcp(packet) { None } else { self.channel_path(key) };
        let peer = self.peers.get_mut(key).filter(|it| !it.config.is_guest);
        let Some((peer, (path, _))) = peer.zip(path) else {
            return self.seal(key, Packet::copy_from(packet), now, output);
        };
        if peer.paced_path.replace(path) != Some(path) {
            peer.pacer.restart();
        }
        match peer.pacer.push(packet, now) {
            Some(paced) => self.send_paced(key, (packet, paced), now, output),
            None => self.send_backlog(key, now, output),
        }
    }

    /// Sends the waiting packets for which the path has room.
    pub(super) fn send_backlog(&mut self, key: &Key, now: Instant, output: &mut impl Output) {
        while let Some(peer) = self.peers.get_mut(key) {
            let Some((packet, paced)) = peer.pacer.pop(now) else {
                return self.drops.add(Reason::Congested, peer.pacer.take_dropped());
            };
            self.send_paced(key, (&packet, paced), now, output);
        }
    }

    fn send_paced(
        &mut self,
        key: &Key,
        (packet, paced): (&[u8], Paced),
        now: Instant,
        output: &mut impl Output,
    ) {
        self.seal(key, Packet::copy_from(packet), now, output);
        if let Some(question) = paced.question {
            self.send_on_channel(key, &question, now, output);
        }
    }

    /// Counts a packet that a peer's host has sent.
    pub(super) fn count_paced(&mut self, key: &Key, packet: &[u8]) {
        if !is_tcp(packet)
            && let Some(peer) = self.peers.get_mut(key)
        {
            peer.pacer.count();
        }
    }

    /// Handles a packet of the channel with a peer.
    pub(super) fn receive_on_channel(
        &mut self,
        key: &Key,
        packet: &[u8],
        now: Instant,
        output: &mut impl Output,
    ) {
        if !Pacer::is_own(packet) {
            return output.receive_on_channel(key, packet);
        }
        match self.peers.get_mut(key).and_then(|it| it.pacer.receive(packet, now)) {
            Some(answer) => self.send_on_channel(key, &answer, now, output),
            None => self.send_backlog(key, now, output),
        }
    }
}
