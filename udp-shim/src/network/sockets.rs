//! Sockets that deliver: raw ones that send from any address, and those that only hold memberships.

use super::rules::REDIRECT_MARK;
use crate::join::RECEIVE_BUFFER_BYTES;
use crate::sys;
use crate::sys::Outgoing;
use socket2::{Domain, InterfaceIndexOrAddress, Protocol, Socket, Type};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::os::fd::{AsFd, BorrowedFd};

/// Opens a socket that can send on `lo` with any source. A process without CAP_NET_RAW cannot remove its mark, and the
/// tunnel's rules let nothing with the mark leave by another interface under an address that is not this host's.
pub(super) fn raw_sender() -> io::Result<Socket> {
    let socket = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::from(libc::IPPROTO_RAW)))?;
    socket.bind_device(Some(b"lo"))?;
    socket.set_multicast_if_v4(&Ipv4Addr::LOCALHOST)?;
    socket.set_mark(REDIRECT_MARK)?;
    socket.set_send_buffer_size(RECEIVE_BUFFER_BYTES)?;
    Ok(socket)
}

/// Opens a socket that sends diverted datagrams on to the segment. The kernel adds the IP header, and so can fragment. It
/// is bound to the node's virtual address, so that it does not receive all of UDP.
pub(super) fn segment_sender(own: Ipv4Addr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::IPV4, Type::RAW.nonblocking(), Some(Protocol::UDP))?;
    socket.set_mark(REDIRECT_MARK)?;
    socket.bind(&SocketAddrV4::new(own, 0).into())?;
    // Applications here get them by `lo`.
    socket.set_multicast_loop_v4(false)?;
    socket.set_send_buffer_size(RECEIVE_BUFFER_BYTES)?;
    Ok(socket)
}

/// Sends datagrams, and returns how many the kernel did not accept. Each is tried twice: the first attempt may fail
/// with the error of an earlier datagram, which no socket received.
pub(super) fn send_all(socket: BorrowedFd<'_>, datagrams: &[Outgoing<'_>]) -> u64 {
    let (mut next, mut failed) = (0, 0);
    let mut is_retry = false;
    while next < datagrams.len() {
        let sent = sys::send_many(socket, &datagrams[next..]).unwrap_or(0);
        next += sent;
        if sent > 0 {
            is_retry = false;
        } else if std::mem::replace(&mut is_retry, true) {
            (next, failed, is_retry) = (next + 1, failed + 1, false);
        }
    }
    failed
}

/// Joins groups on an interface. On `lo` this happens before any datagram is sent, so that all applications receive it.
pub(super) fn join_groups(groups: &[IpAddr], interface: u32) -> io::Result<Vec<Socket>> {
    let is_same = |a: &IpAddr, b: &IpAddr| a.is_ipv4() == b.is_ipv4();
    let groups = groups.chunk_by(is_same).flat_map(|groups| groups.chunks(MAX_MEMBERSHIPS));
    groups.map(|groups| join_family(groups, interface)).collect()
}

/// Whether a group's members name their sources (RFC 4607). One member for any source would make the host report that
/// in place of their sources, and routers ignore such a report (RFC 4604).
pub(super) fn is_source_specific(group: IpAddr) -> bool {
    match group {
        IpAddr::V4(group) => group.octets()[0] == 232,
        IpAddr::V6(group) => matches!(group.segments(), [0xff30..=0xff3f, 0, ..]),
    }
}

/// Joins a group on an interface, so that at least these sources are received.
pub(super) fn join_for(
    group: IpAddr,
    sources: &[IpAddr],
    interface: u32,
) -> io::Result<Vec<Socket>> {
    if !group.is_multicast() {
        return Ok(Vec::new());
    }
    if !is_source_specific(group) {
        return join_groups(&[group], interface);
    }
    let domain = if group.is_ipv6() { Domain::IPV6 } else { Domain::IPV4 };
    // One socket may name only a few (`igmp_max_msf`).
    let join = |source: &IpAddr| {
        let socket = Socket::new(domain, Type::DGRAM, Some(Protocol::UDP))?;
        sys::join_source(socket.as_fd(), group, *source, interface)?;
        Ok(socket)
    };
    sources.iter().map(join).collect()
}

/// Memberships of one socket, at most (`igmp_max_memberships`).
const MAX_MEMBERSHIPS: usize = 20;

/// Joins groups of one family.
fn join_family(groups: &[IpAddr], interface: u32) -> io::Result<Socket> {
    let is_ipv6 = groups.first().is_some_and(IpAddr::is_ipv6);
    let domain = if is_ipv6 { Domain::IPV6 } else { Domain::IPV4 };
    let socket = Socket::new(domain, Type::DGRAM, Some(Protocol::UDP))?;
    for group in groups {
        match group {
            IpAddr::V4(group) => {
                socket.join_multicast_v4_n(group, &InterfaceIndexOrAddress::Index(interface))?;
            }
            IpAddr::V6(group) => socket.join_multicast_v6(group, interface)?,
        }
    }
    Ok(socket)
}
