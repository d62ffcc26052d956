//! The sockets that capture: one for each group and port of a tunnel, or one for all of a family.

use super::{Mode, set_transparent};
use crate::buffers::raise_receive_buffer;
use crate::join::MAX_DATAGRAM_BYTES;
use crate::sys::{self, Received};
use crate::tunnel::{Carried, Family, is_broadcast};
use socket2::{Domain, Protocol, Socket, Type};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

/// The space for each datagram in the buffer.
const SLOT_BYTES: usize = 64 << 10;

/// Datagrams that one system call has captured.
#[derive(Debug)]
pub struct Captured {
    buffer: Box<[u8]>,
    received: Vec<Received>,
    /// The destination of all datagrams, if the kernel does not report it for each.
    to: Option<SocketAddrV4>,
}

impl Default for Captured {
    fn default() -> Self {
        // Pages that hold no datagram are never touched.
        let buffer = vec![0; SLOT_BYTES * sys::MAX_BATCH].into_boxed_slice();
        Self { buffer, received: Vec::with_capacity(sys::MAX_BATCH), to: None }
    }
}

impl Captured {
    /// The source, the destination and the payload of each datagram.
    pub fn datagrams(&self) -> impl Iterator<Item = (SocketAddr, SocketAddr, &[u8])> + Clone {
        self.all().map(|one| (one.source, one.to, one.bytes))
    }

    /// The datagrams, without those that their senders have meant for this host alone, by a time-to-live of 0.
    pub fn for_other_hosts(&self) -> impl Iterator<Item = Carried<'_>> + Clone {
        self.all().filter(|one| one.ttl > 0)
    }

    /// The datagrams, each with its actual source.
    pub fn all(&self) -> impl Iterator<Item = Carried<'_>> + Clone {
        let to = self.to.map(SocketAddr::V4);
        let each = self.received.iter().zip(self.buffer.as_chunks::<SLOT_BYTES>().0);
        // [`retain`](Self::retain) sets the port of what it removes to 0.
        let each = each.filter(|(one, _)| one.source.port() != 0);
        each.filter_map(move |(one, bytes)| {
            let (source, ttl) = (one.source, one.ttl);
            Some(Carried { source, to: one.to.or(to)?, bytes: &bytes[..one.len], ttl })
        })
    }

    /// Whether more datagrams may be waiting.
    pub fn is_full(&self) -> bool {
        self.received.len() == sys::MAX_BATCH
    }

    /// Whether there are at least two datagrams.
    pub fn are_several(&self) -> bool {
        self.received.len() > 1
    }

    /// Removes the datagrams whose source does not satisfy the predicate. Returns their number.
    pub fn retain(&mut self, mut stays: impl FnMut(SocketAddr) -> bool) -> u64 {
        let mut left_out = 0;
        for one in &mut self.received {
            if one.source.port() != 0 && !stays(one.source) {
                one.source.set_port(0);
                left_out += 1;
            }
        }
        left_out
    }
}

/// A socket that captures datagrams.
#[derive(Debug)]
pub struct Capture {
    to: Option<SocketAddrV4>,
    mode: Mode,
    socket: UdpSocket,
    /// Whether it receives what is sent by `lo`, which is not to be carried.
    skips_lo: bool,
}

impl Capture {
    /// Wraps a socket. `to` is none if the socket captures all groups and ports.
    pub(super) fn new(to: Option<SocketAddrV4>, mode: Mode, socket: UdpSocket) -> Self {
        // Nothing diverts a broadcast: with `redirect`, too, sockets listen to it.
        let mode =
            if to.is_some_and(|to| is_broadcast((*to.ip()).into())) { Mode::Join } else { mode };
        Self { to, mode, socket, skips_lo: false }
    }

    /// Leaves out what is broadcast by `lo`. For groups, rules and memberships do that.
    pub(super) fn skip_broadcast_on_lo(&mut self) {
        self.skips_lo = self.to.is_some_and(|to| is_broadcast((*to.ip()).into()));
    }

    /// The address that it is bound to.
    pub(super) fn address(&self) -> Option<IpAddr> {
        Some(self.socket.local_addr().ok()?.ip())
    }

    /// Opens a socket to which datagrams are redirected. It does not share its port: with `SO_REUSEADDR` a socket that
    /// binds the port later would receive them instead.
    pub(super) fn redirected(to: SocketAddrV4) -> io::Result<Self> {
        let socket = socket(Family::V4)?;
        Ok(Self::new(Some(to), Mode::Redirect, socket.into()))
    }

    /// Wraps a socket that is a member of the group.
    pub(super) fn joined(to: SocketAddrV4, mode: Mode, socket: UdpSocket) -> io::Result<Self> {
        sys::enable_ttl(socket.as_fd(), false)?;
        Ok(Self::new(Some(to), mode, socket))
    }

    /// Opens a socket that receives copies of what is sent to all groups of a family, with their original addresses.
    pub(super) fn mirrored(family: Family) -> io::Result<Self> {
        let socket = socket(family)?;
        set_transparent(&socket, family)?;
        sys::enable_original_destination(socket.as_fd(), family == Family::V6)?;
        Ok(Self::new(None, Mode::Mirror, socket.into()))
    }

    pub(super) fn into_fd(self) -> OwnedFd {
        self.socket.into()
    }

    /// The destination of what it captures; none if it captures all groups and ports.
    pub fn to(&self) -> Option<SocketAddrV4> {
        self.to
    }

    /// Whether it also receives what other hosts send.
    pub fn receives_other_hosts(&self) -> bool {
        self.mode.listens()
    }

    /// Whether captured datagrams are withheld from the applications here, and have to be sent again.
    pub fn is_taken(&self) -> bool {
        self.mode.withholds()
    }

    /// Receives the next datagram, and returns its length and source. If there is none, the error is
    /// [`WouldBlock`](io::ErrorKind::WouldBlock).
    pub fn try_recv(
        &self,
        buffer: &mut [u8; MAX_DATAGRAM_BYTES],
    ) -> io::Result<(usize, SocketAddrV4)> {
        match self.socket.recv_from(buffer)? {
            (len, SocketAddr::V4(source)) => Ok((len, source)),
            (_, SocketAddr::V6(_)) => Err(io::ErrorKind::InvalidData.into()),
        }
    }

    /// Replaces the contents of `captured` with the datagrams that are waiting, up to a limit. If there are none, the
    /// error is [`WouldBlock`](io::ErrorKind::WouldBlock).
    pub fn try_recv_many(&self, captured: &mut Captured) -> io::Result<()> {
        captured.received.clear();
        captured.to = self.to;
        let Captured { buffer, received, .. } = captured;
        sys::receive_many(self.as_fd(), buffer, SLOT_BYTES, received)?;
        if self.skips_lo {
            captured.retain(|source| !source.ip().is_loopback());
        }
        Ok(())
    }

    /// The number of datagrams that the kernel has dropped at this socket, modulo 2^32.
    pub fn dropped(&self) -> u32 {
        sys::drop_count(self.as_fd()).unwrap_or(0)
    }

    pub(super) fn port(&self) -> io::Result<u16> {
        Ok(self.socket.local_addr()?.port())
    }
}

/// Opens a socket on `lo` to which rules redirect datagrams. It does not share its port.
fn socket(family: Family) -> io::Result<Socket> {
    let (domain, lo) = match family {
        Family::V4 => (Domain::IPV4, SocketAddr::from((Ipv4Addr::LOCALHOST, 0))),
        Family::V6 => (Domain::IPV6, SocketAddr::from((Ipv6Addr::LOCALHOST, 0))),
    };
    let socket = Socket::new(domain, Type::DGRAM.nonblocking(), Some(Protocol::UDP))?;
    socket.bind(&lo.into())?;
    sys::enable_ttl(socket.as_fd(), family == Family::V6)?;
    raise_receive_buffer(&socket)?;
    Ok(socket)
}

impl AsFd for Capture {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}
