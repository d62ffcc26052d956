//! The listeners of a running bridge, as its user lists, adds and removes them.

use crate::address::is_quic;
use crate::{Error, websocket};
use libp2p::Multiaddr;
use libp2p::core::transport::ListenerId;
use libp2p::multiaddr::Protocol;
use std::collections::HashSet;

/// Why a bridge has a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// It was started with it.
    Configured,
    /// By [`Bridge::listen`](crate::Bridge::listen).
    Added,
    /// A relay listens for it.
    Relay,
}

/// A listener.
#[derive(Clone, Debug)]
pub struct Listener {
    /// None for a relay that has not been reached.
    pub(crate) id: Option<ListenerId>,
    /// The address that it was asked for, or that of the relay.
    pub asked: Multiaddr,
    /// Why it is there.
    pub origin: Origin,
    /// Where it is reached.
    pub addresses: Vec<Multiaddr>,
}

impl Listener {
    pub(crate) fn new(id: Option<ListenerId>, asked: Multiaddr, origin: Origin) -> Self {
        Self { id, asked, origin, addresses: Vec::new() }
    }

    /// Returns the address that was asked for, with the port that the system has assigned.
    pub fn with_port(&self) -> Multiaddr {
        let is_port = |part: &Protocol<'_>| matches!(part, Protocol::Tcp(_) | Protocol::Udp(_));
        let port = self.addresses.first().and_then(|address| address.iter().find(is_port));
        let parts = self.asked.iter();
        parts.map(|part| port.clone().filter(|_| is_port(&part)).unwrap_or(part)).collect()
    }
}

impl Listening {
    pub(crate) fn listener(&mut self, id: ListenerId) -> Option<&mut Listener> {
        self.listeners.iter_mut().find(|listener| listener.id == Some(id))
    }

    pub(crate) fn get(&self, id: Option<ListenerId>) -> Option<&Listener> {
        self.listeners.iter().find(|listener| listener.id == id)
    }
}

/// Checks that the transports can listen on an address.
pub(crate) fn check(
    address: &Multiaddr,
    is_private: bool,
    has_certificate: bool,
) -> Result<(), Error> {
    if is_private && is_quic(address) {
        return Err(Error::QuicInPrivate(address.clone()));
    }
    if !has_certificate && websocket::is_secure(address) {
        let why =
            "this address needs a certificate: give --listen-cert and --listen-key".to_owned();
        return Err(Error::Listen { address: address.clone(), why });
    }
    Ok(())
}

/// What a bridge listens on.
#[derive(Debug, Default)]
pub(crate) struct Listening {
    pub(crate) addresses: Vec<Multiaddr>,
    /// The configured listeners that have reported no address yet.
    pub(crate) pending: HashSet<ListenerId>,
    pub(crate) listeners: Vec<Listener>,
}
