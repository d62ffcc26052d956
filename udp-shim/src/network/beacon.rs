//! The socket for beacons: multicast with which the nodes on a network segment detect each other. It does not leave the
//! segment.

use super::Mode;
use super::local_segment::LocalSegment;
use super::sockets::is_source_specific;
use crate::join::{Join, JoinError, MAX_DATAGRAM_BYTES};
use crate::spec::{Interface, JoinSpec};
use crate::tunnel::Groups;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::os::fd::{AsFd, BorrowedFd};

/// The port of beacons. They are sent to the tunnel's first group, so that they take the same interface as the
/// applications' datagrams. The port differs, so that the applications do not receive them. A tunnel without
/// groups broadcasts them.
pub const BEACON_PORT: u16 = 47_083;

/// Sends beacons, and may receive them.
#[derive(Debug)]
pub struct BeaconSocket {
    join: Option<Join>,
    sender: UdpSocket,
    to: SocketAddrV4,
}

impl BeaconSocket {
    /// Opens a tunnel's socket, unless its beacons cannot reach a segment.
    pub(super) fn of(groups: &Groups, segment: &LocalSegment) -> Result<Option<Self>, JoinError> {
        let broadcast = groups.has_broadcast().then_some(Ipv4Addr::BROADCAST);
        let Some(group) = groups.ipv4().first().copied().or(broadcast) else { return Ok(None) };
        let (to, mode) = (SocketAddrV4::new(group, BEACON_PORT), segment.mode());
        let interface = match segment.name() {
            _ if !mode.routes_to_lo() => Interface::ByRoute,
            Some(name) if !groups.contains(to.into()) => Interface::Name(name),
            _ => return Ok(None),
        };
        let join = |interface| match Join::open(&JoinSpec::new(to, interface)) {
            // A route may be added later.
            Err(JoinError::NoRoute(_)) => {
                Join::open(&JoinSpec::new(to, Interface::Name("lo".into())))
            }
            join => join,
        };
        let join = match mode {
            Mode::Lo => return Ok(None),
            Mode::Join => Some(join(interface)?),
            Mode::Mirror if is_source_specific(group.into()) => None,
            // These need no port of their own to work.
            Mode::Mirror | Mode::Redirect => join(interface).ok(),
        };
        let kernel = |source| JoinError::Kernel { call: "opening a socket for beacons", source };
        let sender = match &join {
            Some(join) if mode.routes_to_lo() => join.spec().voice()?,
            _ => UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).map_err(kernel)?,
        };
        sender.set_nonblocking(true).map_err(kernel)?;
        sender.set_broadcast(true).map_err(kernel)?;
        // The default is also 1, but a beacon must not leave the segment.
        sender.set_multicast_ttl_v4(1).map_err(kernel)?;
        Ok(Some(Self { join, sender, to }))
    }

    /// The group that its beacons are sent to, or 255.255.255.255.
    pub fn group(&self) -> Ipv4Addr {
        *self.to.ip()
    }

    /// Whether it receives other nodes' beacons.
    pub fn hears(&self) -> bool {
        self.join.is_some()
    }

    /// Sends a beacon to the segment.
    pub fn say(&self, beacon: &[u8]) -> io::Result<()> {
        self.sender.send_to(beacon, self.to).map(drop)
    }

    /// Sends a beacon to a group, unless [`Self::say`] sends it there.
    pub fn say_also_to(&self, group: Ipv4Addr, beacon: &[u8]) -> io::Result<()> {
        if group == self.group() {
            return Ok(());
        }
        self.sender.send_to(beacon, (group, BEACON_PORT)).map(drop)
    }

    /// Receives the next beacon and returns its length and source. If there is none, the error is
    /// [`WouldBlock`](io::ErrorKind::WouldBlock).
    pub fn try_recv(
        &self,
        buffer: &mut [u8; MAX_DATAGRAM_BYTES],
    ) -> io::Result<(usize, SocketAddr)> {
        let join = self.join.as_ref().ok_or(io::ErrorKind::WouldBlock)?;
        join.try_recv(buffer).map(|got| (got.bytes.len(), got.source))
    }
}

impl AsFd for BeaconSocket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.join.as_ref().map_or(self.sender.as_fd(), AsFd::as_fd)
    }
}
