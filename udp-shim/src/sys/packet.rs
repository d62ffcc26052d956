//! Packet sockets (packet(7)).

use super::set_option;
use std::os::fd::{AsRawFd, BorrowedFd};
use std::{io, mem};

/// Has a packet socket receive the frames of an interface, each behind a `virtio_net_hdr`.
pub(crate) fn bind_tap(
    socket: BorrowedFd<'_>,
    interface: u32,
    protocol: libc::c_int,
) -> io::Result<()> {
    /// `linux/if_packet.h`
    const PACKET_VNET_HDR: libc::c_int = 15;
    set_option(socket, (libc::SOL_PACKET, PACKET_VNET_HDR), 1)?;
    // SAFETY: all zeroes is a valid value of this structure.
    let mut name: libc::sockaddr_ll = unsafe { mem::zeroed() };
    name.sll_family = libc::AF_PACKET as u16;
    name.sll_protocol = (protocol as u16).to_be();
    name.sll_ifindex = interface.cast_signed();
    let len = size_of_val(&name) as libc::socklen_t;
    // SAFETY: the kernel reads `len` bytes, which is the size of `name`.
    let status = unsafe { libc::bind(socket.as_raw_fd(), (&raw const name).cast(), len) };
    if status < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

/// Keeps whoever gets a socket from taking its filter off.
pub(crate) fn lock_filter(socket: BorrowedFd<'_>) -> io::Result<()> {
    set_option(socket, (libc::SOL_SOCKET, libc::SO_LOCK_FILTER), 1)
}

/// Has an interface pass all multicast for as long as a packet socket is open.
pub(crate) fn hear_all_groups(socket: BorrowedFd<'_>, interface: u32) -> io::Result<()> {
    let request = libc::packet_mreq {
        mr_ifindex: interface.cast_signed(),
        mr_type: libc::PACKET_MR_ALLMULTI as u16,
        mr_alen: 0,
        mr_address: [0; 8],
    };
    set_option(socket, (libc::SOL_PACKET, libc::PACKET_ADD_MEMBERSHIP), request)
}
