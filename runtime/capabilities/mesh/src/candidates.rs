//! Where a peer may be reached: the addresses of its host, as this node's connections with it and its record show them.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use synod_api::NodeRecord;
use synod_bridge::PeerId;
use synod_bridge::book::Book;
use synod_net::Net;
use synod_udp_shim::network::Prefix;

/// Addresses of a peer, at most.
const MAX_CANDIDATES: usize = 8;
/// Addresses at which this node says that it is seen, at most.
const MAX_OUTSIDE: usize = 2;

/// What the node knows of the addresses of others.
pub(crate) struct Known {
    records: Vec<NodeRecord>,
    /// It outlasts a restart, after which no introducer may be there.
    book: Book,
}

impl Known {
    pub(crate) async fn of(net: &Net) -> Self {
        let book = match net.bridge() {
            Some(bridge) => bridge.address_book().await,
            None => Book::default(),
        };
        Self { records: net.nodes().records(), book }
    }
}

/// Returns them, the likeliest first. Those inside a private network, and the aliases of a box, are none: packets would
/// travel in themselves.
pub(crate) fn candidates(
    net: &Net,
    Known { records, book }: &Known,
    peer: PeerId,
    port: u16,
    inside: &[Prefix],
) -> Vec<SocketAddr> {
    let connected = net.host_addresses(peer).into_iter().map(IpAddr::V4);
    let id = peer.to_string();
    let record = records.iter().find(|record| record.peer == id);
    let recorded =
        record.into_iter().flat_map(|record| &record.addresses).filter_map(|it| host(it));
    let stored = if record.is_none() { book.addresses(&peer) } else { Vec::new() };
    let hosts = connected.chain(recorded).chain(stored.iter().filter_map(synod_bridge::host));
    let hosts = hosts.filter(|ip| !net.bridge().is_some_and(|bridge| bridge.is_alias(peer, *ip)));
    places(hosts, port, inside).take(MAX_CANDIDATES).collect()
}

/// Returns where this node may be reached, if its router keeps the port: at the addresses at which it is seen by the peers
/// that its user has named, such as an introducer. What strangers say does not count.
pub(crate) async fn outside(net: &Net, port: u16, inside: &[Prefix]) -> Vec<SocketAddr> {
    let Some(bridge) = net.bridge() else { return Vec::new() };
    let mut named = bridge.identified().await;
    named.retain(|it| it.wanted);
    // Older connections may be from where the host was before.
    named.sort_by_key(|it| std::cmp::Reverse(it.since));
    let seen = named.iter().filter_map(|it| synod_bridge::host(&it.observed));
    places(seen, port, inside).take(MAX_OUTSIDE).collect()
}

/// The port at each of these hosts that datagrams can be sent to, once.
fn places(
    hosts: impl Iterator<Item = IpAddr>,
    port: u16,
    inside: &[Prefix],
) -> impl Iterator<Item = SocketAddr> {
    let mut seen = BTreeSet::new();
    hosts
        .filter(|ip| is_other_host(*ip) && !inside.iter().any(|range| range.contains(*ip)))
        .filter(move |ip| seen.insert(*ip))
        .map(move |ip| SocketAddr::new(ip, port))
}

/// Returns the host of an address such as `/ip4/192.0.2.1/tcp/4001`.
pub(crate) fn host(address: &str) -> Option<IpAddr> {
    synod_bridge::host(&address.parse().ok()?)
}

pub(crate) fn is_other_host(ip: IpAddr) -> bool {
    // A link-local address means nothing without its interface.
    let is_link_local = match ip {
        IpAddr::V4(ip) => ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    };
    !ip.is_loopback() && !ip.is_unspecified() && !ip.is_multicast() && !is_link_local
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_read_from_addresses() {
        assert_eq!(host("/ip4/192.0.2.1/tcp/4001"), Some(IpAddr::from([192, 0, 2, 1])));
        let v6 = host("/ip6/2001:db8::1/udp/4001/quic-v1").map(|ip| ip.to_string());
        assert_eq!(v6.as_deref(), Some("2001:db8::1"));
        for other in ["/dns4/a.example/tcp/1", "/ip4/192.0.2.1/tcp/1/p2p/x/p2p-circuit", "", "/"] {
            assert_eq!(host(other), None, "{other}");
        }
        assert!(!is_other_host([127, 0, 0, 1].into()) && is_other_host([192, 168, 1, 1].into()));
    }
}
