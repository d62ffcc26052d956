//! Messages to and from one peer, inside the session with it. Pure: the time is an argument.
//!
//! Nothing is sent twice, so a lost packet delays no other. Small messages share a packet, and large ones travel in
//! [pieces]. A [window] keeps the sender from flooding the path, which the node's other connections need, too.

mod backlog;
mod pacer;
mod pieces;
#[cfg(test)]
mod tests;
mod window;
mod wire;

use backlog::Backlog;
pub(crate) use pacer::{Paced, Pacer};
use pieces::{Assembly, cut};
use std::collections::VecDeque;
use std::time::Instant;
use synod_capability::{MAX_MESSAGE_BYTES, Message};
use window::Window;
use wire::{Ack, Body, HEAD_BYTES, LENGTH_BYTES, Packet};

/// The bytes of a message that fit into a packet of this size.
pub(crate) fn room(packet_bytes: usize) -> usize {
    packet_bytes - HEAD_BYTES - LENGTH_BYTES
}

/// Both directions between this node and a peer.
#[derive(Debug)]
pub(crate) struct Channel {
    backlog: Backlog,
    /// The rest of the large message that is being sent.
    pieces: VecDeque<Vec<u8>>,
    window: Window,
    assembly: Assembly,
    /// The number of packets that have arrived.
    received: u32,
    /// The packets that this node's socket can hold for the peer.
    capacity: u32,
}

impl Channel {
    /// `first` is the number of the first packet. It has to differ from recent ones of the process before.
    pub(crate) fn new(first: u64, capacity: u32) -> Self {
        let (backlog, pieces, assembly) = Default::default();
        Self { backlog, pieces, window: Window::new(first), assembly, received: 0, capacity }
    }

    /// Forgets what was measured, since the path has changed.
    pub(crate) fn restart(&mut self) {
        self.window = Window::new(self.window.next());
    }

    pub(crate) fn push(&mut self, message: Message, now: Instant) {
        match message.bytes.len() > MAX_MESSAGE_BYTES {
            true => message.discard(),
            false => self.backlog.push(message, now),
        }
    }

    /// Drops the messages that have waited for too long.
    pub(crate) fn expire(&mut self, now: Instant) {
        self.backlog.expire(now);
    }

    /// Returns the next packet, of at most `packet_bytes`, if one may be sent now.
    pub(crate) fn next_packet(&mut self, packet_bytes: usize, now: Instant) -> Option<Vec<u8>> {
        self.backlog.expire(now);
        if self.pieces.is_empty() && self.backlog.next_len().is_none() {
            return None;
        }
        let is_full = self.window.is_full();
        if is_full && !self.window.is_overdue(now) {
            return None;
        }
        let (number, wants_ack) = self.window.send(now);
        let is_large = self.backlog.next_len().is_some_and(|len| len > room(packet_bytes));
        if self.pieces.is_empty() && is_large {
            let message = self.backlog.pop()?;
            self.pieces = cut(number as u32, &message.bytes, packet_bytes - HEAD_BYTES).into();
        }
        if let Some(piece) = self.pieces.pop_front() {
            return Some(wire::piece(number, wants_ack, &piece));
        }
        let mut packet = wire::messages(number, wants_ack);
        while self
            .backlog
            .next_len()
            .is_some_and(|len| packet.len() + LENGTH_BYTES + len <= packet_bytes)
        {
            wire::add_message(&mut packet, &self.backlog.pop()?.bytes);
        }
        Some(packet)
    }

    /// Handles a packet of the peer, and adds the messages that it completes to `arrived`. Returns the answer, if any.
    pub(crate) fn receive(
        &mut self,
        packet: &[u8],
        now: Instant,
        arrived: &mut Vec<Vec<u8>>,
    ) -> Option<Vec<u8>> {
        match Packet::read(packet)? {
            Packet::Ack(ack) => {
                self.window.acknowledge(ack, now);
                None
            }
            Packet::Count(_) | Packet::Counted(_) => None,
            Packet::Data { number, wants_ack, body } => {
                match body {
                    Body::Messages(all) => arrived.extend(all.into_iter().map(<[u8]>::to_vec)),
                    Body::Piece(piece) => arrived.extend(self.assembly.add(piece, now)),
                }
                self.received = self.received.wrapping_add(1);
                let ack = Ack { number, received: self.received, capacity: self.capacity };
                wants_ack.then(|| ack.encode())
            }
        }
    }
}
