//! A multicast membership that moves when the route to its group changes. The kernel ties a membership to one
//! interface, and ends it when that interface is removed.

use super::device::is_device;
use super::netlink::{LO, interface_to};
use socket2::{InterfaceIndexOrAddress, SockRef, Socket};
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::BorrowedFd;

#[derive(Debug)]
pub(super) struct Membership {
    /// A duplicate of the socket's descriptor.
    socket: Socket,
    group: Ipv4Addr,
    /// None while no route leads to an interface that a tunnel may listen on.
    interface: Option<u32>,
    /// Whether it is a member on `lo` as well.
    has_lo: bool,
}

/// Makes a socket that has just joined a group, where the route leads or else on `lo`, a member on `lo` if and only if the
/// route leads there or that is asked for.
pub(super) fn settle_lo(socket: BorrowedFd<'_>, group: Ipv4Addr, has_lo: bool) -> io::Result<()> {
    let socket = SockRef::from(&socket);
    match interface_to(group.into())? {
        None if !has_lo => leave(&socket, group, LO),
        Some(_) if has_lo => join(&socket, group, LO)?,
        _ => {}
    }
    Ok(())
}

impl Membership {
    /// The membership of a socket that is [settled](settle_lo).
    pub(super) fn new(socket: BorrowedFd<'_>, group: Ipv4Addr, has_lo: bool) -> io::Result<Self> {
        let interface = interface_to(group.into())?;
        Ok(Self { socket: socket.try_clone_to_owned()?.into(), group, interface, has_lo })
    }

    pub(super) fn group(&self) -> Ipv4Addr {
        self.group
    }

    /// Moves to the interface where the route leads now. Returns false if that is the same, or if there is none.
    pub(super) fn follow_route(&mut self) -> io::Result<bool> {
        let Some(new) = interface_to(self.group.into())? else { return Ok(false) };
        // What is sent in a private network is not for a tunnel.
        let new = Some(new).filter(|new| !is_device(*new));
        if new == self.interface {
            return Ok(false);
        }
        if let Some(new) = new {
            join(&self.socket, self.group, new)?;
        }
        let old = std::mem::replace(&mut self.interface, new);
        if let Some(old) = old.filter(|old| *old != LO || !self.has_lo) {
            leave(&self.socket, self.group, old);
        }
        Ok(new.is_some())
    }
}

fn join(socket: &Socket, group: Ipv4Addr, interface: u32) -> io::Result<()> {
    match socket.join_multicast_v4_n(&group, &InterfaceIndexOrAddress::Index(interface)) {
        // It is a member there already.
        Err(e) if e.kind() == io::ErrorKind::AddrInUse => Ok(()),
        joined => joined,
    }
}

fn leave(socket: &Socket, group: Ipv4Addr, interface: u32) {
    // This fails if the interface was removed.
    let _ = socket.leave_multicast_v4_n(&group, &InterfaceIndexOrAddress::Index(interface));
}
