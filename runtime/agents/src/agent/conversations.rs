//! What an agent has lately heard and sent by UDP: whom the agent may answer, and which datagrams are its own. No I/O.

use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddrV4;
use synod_udp_shim::Recent;

/// Senders that can be answered, at least.
const MAX_SENDERS: usize = 4096;
/// Own datagrams that are recognised when they return, at least.
const MAX_ECHOES: usize = 65_536;

/// An event's index in the log, and its number within the command.
pub(crate) type Event = (u64, u32);

/// How an address was last heard of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Heard {
    /// At the agent's sockets for this group.
    InGroup(SocketAddrV4),
    /// As the source of an ordered datagram.
    InLog(Event),
}

#[derive(Debug, Default)]
pub(crate) struct Conversations {
    pub(crate) heard: Recent<SocketAddrV4, Heard, MAX_SENDERS>,
    /// Hashes of the port and the payload of what the agent has sent. Tunnels change a source's address.
    sent: Recent<u64, (), MAX_ECHOES>,
    hasher: RandomState,
}

impl Conversations {
    /// Notes what the agent sends.
    pub(crate) fn sent_from(&mut self, port: u16, bytes: &[u8]) {
        self.sent.insert(self.hasher.hash_one((port, bytes)), ());
    }

    /// Whether the agent has sent this datagram.
    pub(crate) fn is_echo(&self, port: u16, bytes: &[u8]) -> bool {
        !self.sent.is_empty() && self.sent.get(&self.hasher.hash_one((port, bytes))).is_some()
    }
}
