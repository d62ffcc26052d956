//! TCP, which WebSockets use, too.

use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, tcp};
use socket2::{Domain, Socket, Type};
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
                return try_bind(SocketAddr::new(host, port));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Binds as libp2p does: `::` leaves the same port of IPv4 to another listener.
fn try_bind(at: SocketAddr) -> std::io::Result<()> {
    let socket = Socket::new(Domain::for_address(at), Type::STREAM, None)?;
    if at.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    socket.set_reuse_address(true)?;
    socket.bind(&at.into())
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
