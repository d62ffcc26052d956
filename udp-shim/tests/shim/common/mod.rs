//! Sockets of applications, and helpers to receive datagrams.

pub(crate) mod host;

use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::time::Duration;
use synod_udp_shim::{Join, JoinSpec, MAX_DATAGRAM_BYTES};

/// How long to wait for a datagram. Only a test that fails waits for so long.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(20);

/// A received datagram.
pub(crate) type Received = (SocketAddr, Vec<u8>);

pub(crate) fn join(spec: &str) -> Join {
    Join::open(&spec.parse::<JoinSpec>().unwrap()).unwrap()
}

/// A socket that sends on `lo` without a route, and its address.
pub(crate) fn sender() -> (UdpSocket, SocketAddr) {
    let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::DGRAM, None).unwrap();
    socket.bind(&SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0).into()).unwrap();
    socket.set_multicast_if_v4(&Ipv4Addr::LOCALHOST).unwrap();
    let socket = UdpSocket::from(socket);
    let from = socket.local_addr().unwrap();
    (socket, from)
}

/// An application's socket as SWI-Prolog's `udp_broadcast` opens it: bound to any address with SO_REUSEADDR, and a
/// member of the group on the interface with the address `on`.
pub(crate) fn member(group: SocketAddrV4, on: Ipv4Addr) -> UdpSocket {
    member_that(group, on, |socket| socket.set_reuse_address(true))
}

/// The same, with another way to share the port.
pub(crate) fn member_that(
    group: SocketAddrV4,
    on: Ipv4Addr,
    shares: impl Fn(&socket2::Socket) -> io::Result<()>,
) -> UdpSocket {
    let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::DGRAM, None).unwrap();
    shares(&socket).unwrap();
    socket.bind(&SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, group.port()).into()).unwrap();
    socket.join_multicast_v4(group.ip(), &on).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    socket.into()
}

/// A free port.
pub(crate) fn free_port() -> u16 {
    UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).unwrap().local_addr().unwrap().port()
}

/// The next `count` datagrams.
pub(crate) fn receive(join: &Join, count: usize) -> Vec<Received> {
    let mut buffer = [0; MAX_DATAGRAM_BYTES];
    let mut next = |i| match join.recv(&mut buffer, Some(TIMEOUT)).unwrap() {
        Some(datagram) => (datagram.source, datagram.bytes.to_vec()),
        None => panic!("{i} of {count} came, then nothing"),
    };
    (0..count).map(&mut next).collect()
}

/// Whether no datagram is waiting.
pub(crate) fn drained(join: &Join) -> bool {
    let mut buffer = [0; MAX_DATAGRAM_BYTES];
    join.try_recv(&mut buffer).is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
}
