//! Keeps connections out of overlays: networks whose packets for a peer may travel in the connection with that peer,
//! which would then have to carry itself. Peers that an overlay reaches by way of another one are not concerned.

use crate::address::host;
use crate::book::split_peer_id;
use libp2p::{Multiaddr, PeerId};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

/// Why an overlay hands the packets for an address to a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Carried {
    /// It is the peer's address there, which that announces only if its user says so. It is dialed, but replaces no
    /// relayed connection.
    Own,
    /// It is in a range behind the peer. The peer itself is dialed there only if [`Config::peers`](crate::Config::peers)
    /// names it.
    Behind,
    /// It is an address of the local network that stands for a far one, whatever this host's routes say. No connection
    /// is made with it.
    Alias,
}

type Overlay = Box<dyn Fn(PeerId, IpAddr) -> Option<Carried> + Send>;

#[derive(Debug, thiserror::Error)]
#[error(
    "routing loop: the address leads through the private network or the tunnel that this \
     connection would carry"
)]
pub(crate) struct Loop;

pub(crate) struct Overlays {
    /// Whether an address of this host is in an overlay.
    pub(crate) is_hidden: fn(IpAddr) -> bool,
    /// The hosts that the user has named.
    named: Vec<IpAddr>,
    by_name: Mutex<HashMap<String, Overlay>>,
}

impl Overlays {
    pub(crate) fn new(is_hidden: fn(IpAddr) -> bool, named: &[Multiaddr]) -> Self {
        Self {
            is_hidden,
            named: named.iter().filter_map(host).collect(),
            by_name: Mutex::default(),
        }
    }

    pub(crate) fn set(&self, name: &str, overlay: Overlay) {
        self.by_name.lock().insert(name.to_owned(), overlay);
    }

    /// Returns why a peer would carry a connection with itself at an address, by this host's routes of now.
    pub(crate) fn carried(&self, peer: PeerId, address: &Multiaddr) -> Option<Carried> {
        let ip = host(address)?;
        let all: Vec<_> = self.by_name.lock().values().filter_map(|it| it(peer, ip)).collect();
        if all.contains(&Carried::Alias) {
            return Some(Carried::Alias);
        }
        all.first().copied().filter(|_| source_for(ip).is_some_and(self.is_hidden))
    }

    pub(crate) fn is_alias(&self, peer: PeerId, ip: IpAddr) -> bool {
        self.by_name.lock().values().any(|overlay| overlay(peer, ip) == Some(Carried::Alias))
    }

    pub(crate) fn refuses_dial(&self, to: &Multiaddr) -> bool {
        match split_peer_id(to).1.and_then(|peer| self.carried(peer, to)) {
            Some(Carried::Alias) => true,
            Some(Carried::Behind) => !host(to).is_some_and(|ip| self.named.contains(&ip)),
            Some(Carried::Own) | None => false,
        }
    }
}

/// Asks the kernel from which address it would send to a host. Nothing is sent.
fn source_for(to: IpAddr) -> Option<IpAddr> {
    let any: IpAddr =
        if to.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect((to, 9)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}
