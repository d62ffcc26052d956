//! Peers on this host's network segment. What an application sends there reaches them by itself, so the sending node
//! leaves it out if it hears the peer's beacons, and the receiving node drops it if it hears those of the sender. On a
//! segment that a box serves, both are left to that.

use super::{Link, Shared, State};
use crate::remarks;
use std::net::{IpAddr, Ipv4Addr};
use synod_bridge::PeerId;
use synod_udp_shim::network::{BEACON_PORT, Mode};
use synod_udp_shim::site::SiteBeacon;
use synod_udp_shim::tunnel::segment::{Beacon, Neighbour};
use synod_udp_shim::tunnel::{Carried, is_broadcast};

/// Whether a datagram is a beacon. One that was carried would make nodes of different segments withhold everything from
/// each other.
pub(super) fn is_beacon(carried: &Carried<'_>) -> bool {
    carried.to.port() == BEACON_PORT && Beacon::read(carried.bytes).is_some()
}

/// Whether a datagram is for all who listen, and not a reply.
pub(super) fn is_for_all(carried: &Carried<'_>) -> bool {
    carried.to.ip().is_multicast() || is_broadcast(carried.to.ip())
}

impl Shared {
    /// What a peer's beacons say, if its datagrams on the segment are heard here.
    pub(super) fn heard_neighbour(&self, peer: PeerId, is_gossiped: bool) -> Option<Neighbour> {
        let local = self.injector.segment();
        let neighbour = self.segment().neighbour(self.now(), &peer.to_bytes());
        let neighbour = neighbour.filter(|_| local.is_heard())?;
        // A peer that joins sends nothing here by stream, and the rules of `mirror` notice what it gossips.
        let is_on_segment = self.lock().links.values().any(|link| link.place.peer == peer);
        (is_on_segment || (is_gossiped && local.mode() == Mode::Join)).then_some(neighbour)
    }

    /// Whether a datagram of such a peer has arrived by the segment.
    pub(super) fn was_heard(&self, neighbour: Neighbour, carried: &Carried<'_>) -> bool {
        let is_on_segment = |source: IpAddr| self.injector.segment().has(source);
        is_for_all(carried) && neighbour.has_sent(carried.source.ip(), is_on_segment)
    }

    /// Notes a box's beacon whose signature was verified. Anybody on the segment could silence this node if a stranger's
    /// counted.
    pub(crate) fn add_box(&self, beacon: &SiteBeacon) {
        let is_peer = self.lock().tunnel.has_peer(&beacon.id);
        if is_peer
            && beacon.is_forwarder
            && !beacon.is_cut_off
            && self.injector.segment().is_heard()
        {
            self.segment().heard_box(self.now(), &beacon.id, beacon.number, beacon.address);
        }
    }

    /// Whether a beacon that was broadcast has come by the tunnel's segment. Its socket hears all interfaces.
    pub(crate) fn is_on_segment(&self, source: IpAddr) -> bool {
        self.injector.segment().has(source)
    }

    /// Whether the tunnel redirects, which its beacons say.
    pub(crate) fn redirects(&self) -> bool {
        self.injector.segment().mode() == Mode::Redirect
    }

    /// Says that the node does not hear its own beacons. With `join` it captures nothing then; otherwise that matters only
    /// if a peer may be on the segment.
    pub(super) fn deafness(&self, state: &State) -> Option<String> {
        let (local, net) = (self.injector.segment(), self.net.upgrade()?);
        let is_close = |link: &Link| {
            net.host_addresses(link.place.peer).into_iter().any(|ip: Ipv4Addr| local.has(ip.into()))
        };
        if !self.segment().is_deaf() || !local.is_heard() {
            return None;
        }
        match local.mode() {
            Mode::Lo => None,
            Mode::Join => Some(remarks::deaf(state.tunnel.groups())),
            Mode::Mirror | Mode::Redirect => {
                state.links.values().any(is_close).then(remarks::deaf_to_neighbours)
            }
        }
    }
}
