//! Finds peers with which this node is connected by another network than the one that its applications use.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, UdpSocket};
use synod_bridge::{Multiaddr, host};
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
    let record = net.record_of(place.peer)?;
    let (better, source) = record.addresses.iter().find_map(|text| {
        let IpAddr::V4(to) = host(&text.parse::<Multiaddr>().ok()?)? else { return None };
        // Many hosts share an address, such as that of Docker's bridge.
        let from = own_address(to).filter(|from| *from != to && !from.is_loopback())?;
        Some((to, from))
    })?;
    let node = &place.node;
    Some(format!(
        "{node} is connected at {used}, not by the card from which programs here send ({source}), so they are heard \
         there from stand-ins, and not by listeners that are tied to a card: if this host reaches it at {better}, let \
         both nodes --listen at the addresses of these cards alone, and give those as --peer"
    ))
}

/// The address that this host would send from. Connecting a socket of UDP sends nothing.
fn source_for(to: Ipv4Addr) -> Option<Ipv4Addr> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
    socket.connect((to, DISCARD_PORT)).ok()?;
    match socket.local_addr().ok()?.ip() {
        IpAddr::V4(from) => Some(from),
        IpAddr::V6(_) => None,
    }
}
