//! The datagrams that agents send through a tunnel.

use std::net::SocketAddr;
use std::sync::Arc;

/// A datagram of an agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AgentDatagram {
    /// The node that has captured the datagram which this one answers, if it answers one.
    pub capturer: Option<Arc<str>>,
    /// Selects the tunnel.
    pub group: SocketAddr,
    /// The group, or a source that has sent to the group.
    pub to: SocketAddr,
    /// The payload.
    pub bytes: Vec<u8>,
}

impl AgentDatagram {
    /// Whether it goes to the whole group.
    pub fn is_for_group(&self) -> bool {
        self.to == self.group
    }
}
