//! Whether a port is free for a listener.

use socket2::{Domain, Socket, Type};
use std::net::SocketAddr;

/// Binds a port of UDP or TCP for a moment, as libp2p does: `::` leaves the same port of IPv4 to another listener.
pub fn try_bind(at: SocketAddr, is_udp: bool) -> std::io::Result<()> {
    let kind = if is_udp { Type::DGRAM } else { Type::STREAM };
    let socket = Socket::new(Domain::for_address(at), kind, None)?;
    if at.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    // Connections of the last start may linger. With UDP it would let two sockets share the port.
    socket.set_reuse_address(!is_udp)?;
    socket.bind(&at.into())
}
