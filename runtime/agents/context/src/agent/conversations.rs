//! What an agent has lately heard and sent by UDP: whom the agent may answer, and which datagrams are its own. No I/O.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;
use synod_agent_core::echoes::Sender;
use synod_udp_shim::{Recent, UnsentCount};

/// Senders that can be answered, at least.
const MAX_SENDERS: usize = 4096;
/// Own datagrams that are recognised when they return, at least.
const MAX_ECHOES: usize = 65_536;

/// How an address was last heard of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Way {
    /// The group to which it has sent.
    pub group: SocketAddr,
    /// The node that has ordered its datagram; none if the agent's own sockets have received that.
    pub capturer: Option<Arc<str>>,
}

/// The UDP traffic of one agent.
#[derive(Debug, Default)]
pub struct Conversations {
    /// Whether a clause of its program names `datagram/2`.
    pub has_handler: bool,
    /// Whether its program asserts and retracts nothing.
    pub stores_nothing: bool,
    /// The senders that it may answer, and how each was heard.
    pub heard: Recent<SocketAddr, Way, MAX_SENDERS>,
    /// The fingerprints of what the agent has sent.
    pub sent: Recent<u64, (), MAX_ECHOES>,
    /// What it has answered, by the port from which it sends.
    pub senders: BTreeMap<u16, Sender>,
    /// How many of its answers were dropped as echoes.
    pub echoes: u64,
    /// When an answer was last dropped as an echo.
    pub last_echo: Option<Instant>,
    /// Its datagrams that were given up for other reasons.
    pub unsent: UnsentCount,
}

impl Conversations {
    /// Whether the agent has sent the datagram with this fingerprint.
    pub fn is_own(&self, fingerprint: u64) -> bool {
        self.sent.get(&fingerprint).is_some()
    }
}
