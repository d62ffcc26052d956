//! TCP, which WebSockets use, too.

use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, tcp};
use std::net::IpAddr;

pub(crate) fn transport() -> tcp::tokio::Transport {
    tcp::tokio::Transport::new(tcp::Config::default().nodelay(true))
}

/// Fails if a TCP address is in use. libp2p would not: its sockets set `SO_REUSEPORT`, so two nodes on one port would
/// each get some of the connections.
pub(crate) fn check_free(address: &Multiaddr) -> std::io::Result<()> {
    let mut host = None;
    for part in address {
        match (part, host) {
            (Protocol::Ip4(ip), _) => host = Some(IpAddr::V4(ip)),
            (Protocol::Ip6(ip), _) => host = Some(IpAddr::V6(ip)),
            (Protocol::Tcp(port), Some(host)) if port != 0 => {
                return std::net::TcpListener::bind((host, port)).map(drop);
            }
            _ => {}
        }
    }
    Ok(())
}
