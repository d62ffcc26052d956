//! A multicast membership that moves when the route to its group changes. The kernel ties a membership to one
//! interface, and ends it when that interface is removed.

use super::device::is_device;
use super::netlink::{LO, interface_to};
use socket2::{InterfaceIndexOrAddress, Socket};
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::BorrowedFd;

#[derive(Debug)]
pub(super) struct Membership {
    /// A duplicate of the socket's descriptor.
    socket: Socket,
    group: Ipv4Addr,
    interface: u32,
}

impl Membership {
    /// The membership of a socket that has just joined the group where the route leads, or on `lo` if there is none.
    pub(super) fn new(socket: BorrowedFd<'_>, group: Ipv4Addr) -> io::Result<Self> {
        let interface = interface_to(group.into())?.unwrap_or(LO);
        Ok(Self { socket: socket.try_clone_to_owned()?.into(), group, interface })
    }

    pub(super) fn group(&self) -> Ipv4Addr {
        self.group
    }

    /// Moves to the interface where the route leads now. Returns false if that is the same, or if there is no route.
    pub(super) fn follow_route(&mut self) -> io::Result<bool> {
        // What is sent in a private network is not for a tunnel.
        let new = interface_to(self.group.into())?.map(|new| if is_device(new) { LO } else { new });
        let Some(new) = new.filter(|new| *new != self.interface) else {
            return Ok(false);
        };
        match self.socket.join_multicast_v4_n(&self.group, &InterfaceIndexOrAddress::Index(new)) {
            // It is a member there already.
            Err(e) if e.kind() != io::ErrorKind::AddrInUse => return Err(e),
            _ => {}
        }
        // This fails if the old interface was removed.
        let old = InterfaceIndexOrAddress::Index(std::mem::replace(&mut self.interface, new));
        let _ = self.socket.leave_multicast_v4_n(&self.group, &old);
        Ok(true)
    }
}
