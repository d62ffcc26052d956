//! The socket by which the hosts of a network reach each other: datagrams in batches, over IPv6 and IPv4.

use super::offload::MAX_PACKET;
use quinn_udp::{RecvMeta, Transmit, UdpSocketState};
use socket2::{Domain, Protocol, Type};
use std::io::{self, IoSliceMut};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::os::fd::{AsFd, BorrowedFd};

/// The kernel's buffers for a socket. An unprivileged process gets less.
const BUFFER_BYTES: usize = 8 << 20;
/// Bytes of the headers that the kernel adds to a batch, at most.
const HEADERS: usize = 64;

/// Returns a port that nobody uses.
pub(crate) fn free_port() -> io::Result<u16> {
    let any = UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0));
    let any = any.or_else(|_| UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)))?;
    Ok(any.local_addr()?.port())
}

/// Binds a socket to a port of all addresses, which it shares with others of this node.
pub(crate) fn bind(port: u16) -> io::Result<UdpSocket> {
    let both = || {
        let socket = socket2::Socket::new(Domain::IPV6, Type::DGRAM, Some(Protocol::UDP))?;
        socket.set_only_v6(false)?;
        socket.set_reuse_port(true)?;
        socket.bind(&SocketAddr::from((Ipv6Addr::UNSPECIFIED, port)).into())?;
        Ok(socket.into())
    };
    // A host may be without IPv6.
    both().or_else(|_: io::Error| {
        let socket = socket2::Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP))?;
        socket.set_reuse_port(true)?;
        socket.bind(&SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)).into())?;
        Ok(socket.into())
    })
}

/// Datagrams of one length to one address, which are sent together, and the socket.
#[derive(Debug)]
pub(crate) struct Batch {
    socket: UdpSocket,
    state: UdpSocketState,
    is_ipv6: bool,
    to: Option<SocketAddr>,
    size: usize,
    count: usize,
    bytes: Vec<u8>,
}

impl Batch {
    pub(crate) fn new(socket: UdpSocket) -> io::Result<Self> {
        let state = UdpSocketState::new((&socket).into())?;
        for set in [UdpSocketState::set_send_buffer_size, UdpSocketState::set_recv_buffer_size] {
            if let Err(e) = set(&state, (&socket).into(), BUFFER_BYTES) {
                tracing::debug!("a private network's socket has a small buffer: {e}");
            }
        }
        let is_ipv6 = socket.local_addr()?.is_ipv6();
        Ok(Self { socket, state, is_ipv6, to: None, size: 0, count: 0, bytes: Vec::new() })
    }

    /// Receives datagrams of one length from one address. Returns their bytes together, that length, and the address.
    pub(crate) fn receive(&self, into: &mut [u8]) -> Option<(usize, usize, SocketAddr)> {
        let mut meta = [RecvMeta::default()];
        let count = self.state.recv((&self.socket).into(), &mut [IoSliceMut::new(into)], &mut meta);
        let [RecvMeta { addr, len, stride, .. }] = meta;
        let from = SocketAddr::new(addr.ip().to_canonical(), addr.port());
        matches!(count, Ok(1..)).then_some((len, stride.max(1), from))
    }

    pub(crate) fn add(&mut self, to: SocketAddr, datagram: &[u8]) {
        let fits = self.to == Some(to)
            && datagram.len() <= self.size
            && self.count < self.state.max_gso_segments()
            && self.bytes.len() + datagram.len() <= MAX_PACKET - HEADERS;
        if !fits {
            self.flush();
            (self.to, self.size) = (Some(to), datagram.len());
        }
        self.bytes.extend_from_slice(datagram);
        self.count += 1;
        // Only the last one may be shorter.
        if datagram.len() < self.size {
            self.flush();
        }
    }

    pub(crate) fn flush(&mut self) {
        if let Some(to) = self.to.take() {
            let destination = match to.ip() {
                IpAddr::V4(ip) if self.is_ipv6 => {
                    SocketAddr::from((ip.to_ipv6_mapped(), to.port()))
                }
                _ => to,
            };
            let segment_size = (self.count > 1).then_some(self.size);
            let contents = &self.bytes;
            let transmit =
                Transmit { destination, ecn: None, contents, segment_size, src_ip: None };
            // What is lost here is sent again by those who need it.
            if let Err(e) = self.state.try_send((&self.socket).into(), &transmit) {
                tracing::trace!("datagrams to {to} are lost: {e}");
            }
        }
        self.bytes.clear();
        self.count = 0;
    }
}

impl AsFd for Batch {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}
