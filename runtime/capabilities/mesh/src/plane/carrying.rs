//! The way of a host's packet into the session with a peer: split if the path is narrow, and kept until there is a session.

use super::fragments::fragments;
use super::probe::Probe;
use super::width::NARROW;
use super::{Key, Output, Plane, Reason};
use gotatun::packet::{Packet, WgKind};
use std::time::Instant;
use synod_udp_shim::network::DEVICE_MTU;

/// Packets that wait for the session with a peer, at most.
const MAX_WAITING: usize = 512;

impl Plane {
    /// Sends a packet of a host to a peer. Returns false if nobody knows where that may be.
    pub(super) fn carry(
        &mut self,
        key: &Key,
        packet: &[u8],
        now: Instant,
        output: &mut impl Output,
    ) -> bool {
        let is_known = self.is_known(key);
        let Some(peer) = self.peers.get_mut(key).filter(|_| is_known) else {
            self.drops.add(Reason::NoPath, 1);
            return false;
        };
        peer.paths.sends(now);
        if !peer.width.splits(packet.len()) {
            self.pace(key, packet, now, output);
            return true;
        }
        self.split = self.split.wrapping_add(1);
        let Some(parts) = fragments(packet, NARROW, self.split) else {
            self.drops.add(Reason::Malformed, 1);
            return true;
        };
        for part in parts {
            self.pace(key, &part, now, output);
        }
        true
    }

    /// Encrypts a packet and sends it, or has it wait for a session.
    pub(super) fn seal(
        &mut self,
        key: &Key,
        packet: Packet,
        now: Instant,
        output: &mut impl Output,
    ) {
        let Some(peer) = self.peers.get_mut(key) else { return };
        let message = match peer.tunnel.encapsulate_with_session(packet) {
            Ok(sealed) => Some(WgKind::from(sealed)),
            Err(packet) => {
                match peer.waiting.len() < MAX_WAITING {
                    true => peer.waiting.push_back(packet),
                    false => self.drops.add(Reason::NoSession, 1),
                }
                peer.tunnel.format_handshake_initiation(false).map(WgKind::from)
            }
        };
        if let Some(message) = message {
            self.transmit(key, message, now, output);
        }
    }

    /// Sends the packets of hosts that have waited for a session.
    pub(super) fn carry_waiting(&mut self, key: &Key, now: Instant, output: &mut impl Output) {
        let Some(peer) = self.peers.get_mut(key) else { return };
        for packet in std::mem::take(&mut peer.waiting) {
            self.seal(key, packet, now, output);
        }
    }

    /// Finds out whether the path that is used carries packets of full size, if it is time for that.
    pub(super) fn measure(&mut self, key: &Key, now: Instant, output: &mut impl Output) {
        let Some(peer) = self.peers.get_mut(key) else { return };
        let path = peer.paths.proven().filter(|path| peer.width.is_due(*path, now));
        let (Some(path), Some(to)) = (path, peer.address()) else { return };
        self.probes += 2;
        let tokens = [self.probes - 1, self.probes];
        peer.width.asks(path, tokens, now);
        let from = self.address;
        let [first, small] =
            tokens.map(|token| Probe { is_request: true, from, to, token }.encode());
        // Every peer ignores what follows a packet, since WireGuard pads them.
        let mut padded = first.to_vec();
        padded.resize(DEVICE_MTU as usize, 0);
        self.say_by(path, key, &padded, now, output);
        self.say_by(path, key, &small, now, output);
    }
}
