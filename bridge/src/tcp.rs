//! TCP, which WebSockets use, too.

use crate::port::try_bind;
use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, tcp};
use std::net::{IpAddr, SocketAddr};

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
                return try_bind(SocketAddr::new(host, port), false);
            }
            _ => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_of_ipv4_leaves_that_of_ipv6_free() {
        let four = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = four.local_addr().unwrap().port();
        let check = |host: &str| check_free(&format!("{host}/tcp/{port}").parse().unwrap());
        assert!(check("/ip4/0.0.0.0").is_err());
        check("/ip6/::").unwrap();
    }
}
