//! The socket by which the hosts of a network reach each other: datagrams in batches, over IPv6 and IPv4.

use super::offload::MAX_PACKET;
use super::plane::{Drops, Reason, is_data};
use quinn_udp::{RecvMeta, Transmit, UdpSocketState};
use socket2::{Domain, Protocol, Type};
use std::io::{self, IoSliceMut};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::os::fd::AsFd;
use std::sync::Arc;
use synod_udp_shim::{allow_fragments, drop_count};

/// The kernel's buffers for a socket. An unprivileged process gets less.
const BUFFER_BYTES: usize = 8 << 20;
/// Bytes of the headers that the kernel adds to a batch, at most.
const HEADERS: usize = 64;
/// What the kernel charges to a socket's buffer for a full packet.
const PACKET_COST: usize = 2304;

/// Returns a port if nobody uses it, and for 0 any such port.
pub(crate) fn free_port(port: u16) -> io::Result<u16> {
    let bound = open(port, false)?;
    Ok(bound.local_addr()?.port())
}

/// Binds a socket to a port of all addresses, which it shares with others of this node.
pub(crate) fn bind(port: u16) -> io::Result<UdpSocket> {
    open(port, true)
}

/// Binds a socket to a free port, which it shares with nobody.
pub(crate) fn bind_any() -> io::Result<UdpSocket> {
    open(0, false)
}

fn open(port: u16, is_shared: bool) -> io::Result<UdpSocket> {
    let bound = |at: SocketAddr| {
        let domain = Domain::for_address(at);
        let socket = socket2::Socket::new(domain, Type::DGRAM, Some(Protocol::UDP))?;
        if at.is_ipv6() {
            socket.set_only_v6(false)?;
        }
        socket.set_reuse_port(is_shared)?;
        socket.bind(&at.into())?;
        io::Result::Ok(UdpSocket::from(socket))
    };
    match bound((Ipv6Addr::UNSPECIFIED, port).into()) {
        // A host may be without IPv6.
        Err(e) if e.kind() != io::ErrorKind::AddrInUse => {
            bound((Ipv4Addr::UNSPECIFIED, port).into())
        }
        both => both,
    }
}

/// Datagrams of one length to one address, which are sent together, and the socket.
#[derive(Debug)]
pub(crate) struct Batch {
    socket: Arc<UdpSocket>,
    port: u16,
    state: UdpSocketState,
    is_ipv6: bool,
    /// Datagrams that the kernel takes at once. The library lowers its own number for good when one path refuses a batch.
    max_count: usize,
    drops: Drops,
    /// What the kernel had dropped at the socket when that was last counted.
    overflowed: u32,
    to: Option<SocketAddr>,
    size: usize,
    count: usize,
    bytes: Vec<u8>,
}

impl Batch {
    pub(crate) fn new(socket: UdpSocket, drops: Drops) -> io::Result<Self> {
        let state = UdpSocketState::new((&socket).into())?;
        for set in [UdpSocketState::set_send_buffer_size, UdpSocketState::set_recv_buffer_size] {
            if let Err(e) = set(&state, (&socket).into(), BUFFER_BYTES) {
                tracing::debug!("a private network's socket has a small buffer: {e}");
            }
        }
        let is_ipv6 = socket.local_addr()?.is_ipv6();
        // The library forbids them, as QUIC has to. A full packet would then not fit into another VPN.
        allow_fragments(socket.as_fd(), is_ipv6)?;
        let max_count = state.max_gso_segments();
        let (overflowed, to, size, count, bytes) = Default::default();
        let (port, socket) = (socket.local_addr()?.port(), Arc::new(socket));
        Ok(Self {
            socket,
            port,
            state,
            is_ipv6,
            max_count,
            drops,
            overflowed,
            to,
            size,
            count,
            bytes,
        })
    }

    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    pub(crate) fn socket(&self) -> Arc<UdpSocket> {
        Arc::clone(&self.socket)
    }

    /// The packets of one peer that may wait in the socket: half of what fits, since others send, too.
    pub(crate) fn capacity(&self) -> u32 {
        let bytes = self.state.recv_buffer_size((&self.socket).into()).unwrap_or_default();
        (bytes / PACKET_COST / 2) as u32
    }

    /// Counts what the kernel has dropped at the socket since the last time.
    pub(crate) fn count_overflow(&mut self) {
        if let Ok(total) = drop_count(self.socket.as_fd()) {
            self.drops.add(Reason::ReceiveFull, total.wrapping_sub(self.overflowed) as usize);
            self.overflowed = total;
        }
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
            && self.count < self.max_count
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

    /// Sends a datagram at once, to an address to which the host may have no way.
    pub(crate) fn attempt(&mut self, to: SocketAddr, datagram: &[u8]) {
        self.flush();
        self.send(to, datagram, None);
    }

    pub(crate) fn flush(&mut self) {
        if let Some(to) = self.to.take()
            && (self.count == 1 || !self.send(to, &self.bytes, Some(self.size)))
        {
            // The kernel refuses a batch whose datagrams it would have to split, and any on some interfaces.
            let all = self.bytes.chunks(self.size.max(1));
            let lost = all.filter(|datagram| !self.send(to, datagram, None) && is_data(datagram));
            self.drops.add(Reason::SendFailed, lost.count());
        }
        self.bytes.clear();
        self.count = 0;
    }

    /// Returns whether the kernel has taken it.
    fn send(&self, to: SocketAddr, contents: &[u8], segment_size: Option<usize>) -> bool {
        let destination = match to.ip() {
            IpAddr::V4(ip) if self.is_ipv6 => SocketAddr::from((ip.to_ipv6_mapped(), to.port())),
            _ => to,
        };
        let transmit = Transmit { destination, ecn: None, contents, segment_size, src_ip: None };
        let sent = self.state.try_send((&self.socket).into(), &transmit);
        sent.inspect_err(|e| tracing::trace!("datagrams to {to} are not sent: {e}")).is_ok()
    }
}
