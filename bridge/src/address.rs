//! What an address says: its host and its transport, and the addresses of a name.

use libp2p::Multiaddr;
use libp2p::multiaddr::Protocol;
use std::net::IpAddr;

/// Returns the IP address of a peer's address, or `None` if that is relayed: then it would be the relay's.
pub fn host(address: &Multiaddr) -> Option<IpAddr> {
    if is_relayed(address) { None } else { ip(address) }
}

/// Whether an address leads through a relay.
pub fn is_relayed(address: &Multiaddr) -> bool {
    address.iter().any(|part| part == Protocol::P2pCircuit)
}

/// Returns the first IP address of an address. If it is relayed, that is the relay's.
pub fn ip(address: &Multiaddr) -> Option<IpAddr> {
    address.iter().find_map(|part| match part {
        Protocol::Ip4(ip) => Some(IpAddr::V4(ip)),
        Protocol::Ip6(ip) => Some(IpAddr::V6(ip)),
        _ => None,
    })
}

/// Whether an address names more than one host before its relay's circuit. Synod would judge the first, and a transport use
/// the last.
pub(crate) fn has_two_hosts(address: &Multiaddr) -> bool {
    use Protocol::{Dns, Dns4, Dns6, Ip4, Ip6, P2pCircuit};
    let direct = address.iter().take_while(|part| *part != P2pCircuit);
    direct.filter(|part| matches!(part, Ip4(_) | Ip6(_) | Dns(_) | Dns4(_) | Dns6(_))).count() > 1
}

/// Whether an address, or that of its relay, is of use on this host only.
pub fn is_loopback(address: &Multiaddr) -> bool {
    ip(address).is_some_and(|ip| ip.is_loopback())
}

/// Returns the `max` of a node's own addresses that are of most use to others. Those of relays come first: a node has
/// them because its other addresses cannot be dialed. Those on loopback come last.
pub fn most_useful(mut addresses: Vec<Multiaddr>, max: usize) -> Vec<Multiaddr> {
    addresses.sort_by_key(|address| (host(address).is_some(), is_loopback(address)));
    addresses.truncate(max);
    addresses
}

/// Whether an address, or that of its relay, is one of a WebSocket.
pub fn is_websocket(address: &Multiaddr) -> bool {
    address.iter().any(|part| matches!(part, Protocol::Ws(_) | Protocol::Wss(_)))
}

pub(crate) fn is_quic(address: &Multiaddr) -> bool {
    address.iter().any(|part| matches!(part, Protocol::Quic | Protocol::QuicV1 | Protocol::Udp(_)))
}

/// Replaces a DNS name by its IP addresses, as the system resolves them. Returns nothing if it does not.
pub(crate) async fn resolve(address: Multiaddr) -> Vec<Multiaddr> {
    // Its handshakes need the name. The transport below them resolves it.
    if is_websocket(&address) {
        return vec![address];
    }
    let named = address.iter().enumerate().find_map(|(at, part)| match part {
        Protocol::Dns(name) | Protocol::Dns4(name) | Protocol::Dns6(name) => {
            Some((at, name.to_string()))
        }
        _ => None,
    });
    let Some((at, name)) = named else {
        return vec![address];
    };
    let Ok(found) = tokio::net::lookup_host((name.as_str(), 0)).await else {
        return Vec::new();
    };
    let (four, six) = match address.iter().nth(at) {
        Some(Protocol::Dns4(_)) => (true, false),
        Some(Protocol::Dns6(_)) => (false, true),
        _ => (true, true),
    };
    found
        .map(|found| found.ip())
        .filter(|ip| if ip.is_ipv4() { four } else { six })
        .filter_map(|ip| address.replace(at, |_| Some(Protocol::from(ip))))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_name_becomes_its_addresses() {
        let address = |text: &str| text.parse::<Multiaddr>().unwrap();
        let found = resolve(address("/dns4/localhost/tcp/4001")).await;
        assert_eq!(found, [address("/ip4/127.0.0.1/tcp/4001")]);
        let plain = address("/ip4/10.0.0.1/tcp/1");
        assert_eq!(resolve(plain.clone()).await, [plain]);
        assert!(resolve(address("/dns4/nobody.invalid/tcp/1")).await.is_empty());
    }
}
