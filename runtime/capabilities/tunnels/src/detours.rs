//! Finds peers with which this node is connected by another network than the one that its applications use.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, UdpSocket};
use synod_bridge::{Multiaddr, PeerId, host};
use synod_net::{Net, Place};

/// Any port will do to look up a route.
const DISCARD_PORT: u16 = 9;

/// Describes the detour to a peer, if there is one. `sources` are the addresses that applications here have sent from.
pub(super) fn find(net: &Net, place: &Place, sources: &BTreeSet<Ipv4Addr>) -> Option<String> {
    let connected = net.host_addresses(place.peer);
    let used = connected.first()?;
    let own_address = |to: Ipv4Addr| source_for(to).filter(|from| sources.contains(from));
    if connected.iter().any(|to| own_address(*to).is_some()) {
        return None;
    }
    let (better, source) = listed_addresses(net, place.peer).into_iter().find_map(|to| {
        // Many hosts share an address, such as that of Docker's bridge.
        let from = own_address(to).filter(|from| *from != to)?;
        Some((to, from))
    })?;
    let node = &place.node;
    Some(format!(
        "{node} is connected at {used}, not on the interface from which programs here send \
         ({source}), so they are heard there from stand-ins, and not by listeners that are bound \
         to an interface: if this host reaches it at {better}, let both nodes --listen at the \
         addresses of these interfaces only, and give those as --peer"
    ))
}

/// The IPv4 addresses in a peer's record, without those of loopback, in order.
pub(super) fn listed_addresses(net: &Net, peer: PeerId) -> Vec<Ipv4Addr> {
    let Some(record) = net.nodes().record_of(peer) else { return Vec::new() };
    let address = |text: &String| match host(&text.parse::<Multiaddr>().ok()?)? {
        IpAddr::V4(ip) if !ip.is_loopback() => Some(ip),
        IpAddr::V4(_) | IpAddr::V6(_) => None,
    };
    record.addresses.iter().filter_map(address).collect::<BTreeSet<_>>().into_iter().collect()
}

/// The address that this host would send from. Connecting a socket of UDP sends nothing.
pub(super) fn source_for(to: Ipv4Addr) -> Option<Ipv4Addr> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
    socket.connect((to, DISCARD_PORT)).ok()?;
    match socket.local_addr().ok()?.ip() {
        IpAddr::V4(from) => Some(from),
        IpAddr::V6(_) => None,
    }
}
