//! The network segment on which a tunnel's groups are sent and heard, as they would be without the tunnel.
//!
//! `mirror` and `join` leave that as it is. `redirect` diverts what is sent, and makes applications join on `lo`. So it
//! sends each datagram on to the segment, and is a member there in their place.

use super::device::is_device;
use super::multicast_interface::MulticastInterface;
use super::netlink::{self, LO};
use super::sockets::{join_groups, send_all};
use super::{Mode, NetworkError, kernel};
use crate::interface::{InterfaceInfo, Interfaces};
use crate::sys::Outgoing;
use crate::tunnel::{Carried, is_virtual};
use parking_lot::Mutex;
use socket2::Socket;
use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4};
use std::os::fd::AsFd;

/// The segment of a tunnel on this host.
#[derive(Debug)]
pub struct LocalSegment {
    mode: Mode,
    groups: Vec<IpAddr>,
    is_heard: bool,
    /// With `redirect`, the raw socket that sends on.
    raw: Option<Socket>,
    /// None once the tunnel is closed.
    found: Mutex<Option<Found>>,
}

#[derive(Debug, Default)]
struct Found {
    interface: Option<InterfaceInfo>,
    all: Vec<InterfaceInfo>,
    /// With `redirect`, the interface of the segment of each group that has one.
    routes: BTreeMap<Ipv4Addr, u32>,
    /// Sockets that are members there.
    members: Vec<Socket>,
}

impl LocalSegment {
    pub(super) fn new(
        mode: Mode,
        groups: &[IpAddr],
        is_heard: bool,
        raw: Option<Socket>,
    ) -> Result<Self, NetworkError> {
        let found = Mutex::new(Some(Found::default()));
        let segment = Self { mode, groups: groups.to_vec(), is_heard, raw, found };
        segment.follow_routes().map(|()| segment)
    }

    /// That of a tunnel which has none, since it serves LANs.
    pub(super) fn none() -> Self {
        Self {
            mode: Mode::Join,
            groups: Vec::new(),
            is_heard: false,
            raw: None,
            found: Mutex::new(None),
        }
    }

    /// The mode in which the tunnel captures.
    pub fn mode(&self) -> Mode {
        self.mode
    }

    /// Whether applications here hear the segment. They do not if a firewall was found to be in the way.
    pub fn is_heard(&self) -> bool {
        self.is_heard
    }

    /// Whether an address is on the segment: in a subnet of its interface, or with IPv6 the interface's own.
    pub fn has(&self, address: IpAddr) -> bool {
        self.with_interface(|interface| match address {
            IpAddr::V4(ip) => interface.subnets.iter().any(|subnet| subnet.contains(&ip)),
            IpAddr::V6(ip) => interface.ipv6.contains(&ip),
        })
        .unwrap_or(false)
    }

    /// Whether what an application of this host sends from this address reaches the segment.
    pub fn is_reached_from(&self, source: IpAddr) -> bool {
        match source {
            IpAddr::V4(ip) if is_virtual(ip) => self.raw.is_some() && self.name().is_some(),
            _ => self.has(source),
        }
    }

    pub(super) fn name(&self) -> Option<Box<str>> {
        self.with_interface(|interface| interface.name.clone())
    }

    /// The broadcast address of its subnet.
    pub(super) fn broadcast(&self) -> Option<Ipv4Addr> {
        self.with_interface(|interface| interface.broadcasts().next()).flatten()
    }

    fn with_interface<T>(&self, get: impl FnOnce(&InterfaceInfo) -> T) -> Option<T> {
        self.found.lock().as_ref()?.interface.as_ref().map(get)
    }

    /// Sends diverted datagrams where they would have gone. What the kernel refuses, it would have refused their senders.
    pub fn send_on<'a>(&self, datagrams: impl Iterator<Item = Carried<'a>>) {
        let Some(raw) = &self.raw else { return };
        let found = self.found.lock();
        let leaving = datagrams.filter_map(|one| {
            let (SocketAddr::V4(source), SocketAddr::V4(to)) = (one.source, one.to) else {
                return None;
            };
            let (interface, ip) = found.as_ref()?.way(*source.ip(), *to.ip())?;
            let header = udp_header(SocketAddrV4::new(ip, source.port()), to, one.bytes);
            Some((one, header, (interface, IpAddr::V4(ip))))
        });
        let leaving: Vec<_> = leaving.collect();
        drop(found);
        let parts =
            leaving.iter().map(|(one, header, _)| [IoSlice::new(header), IoSlice::new(one.bytes)]);
        let parts: Vec<_> = parts.collect();
        let all = leaving.iter().zip(&parts).map(|((one, _, from), parts)| Outgoing {
            parts,
            to: one.to,
            from: Some(*from),
            ttl: one.ttl,
        });
        send_all(raw.as_fd(), &all.collect::<Vec<_>>());
    }

    /// Takes over what has changed of the host's interfaces and routes.
    pub(super) fn follow_routes(&self) -> Result<(), NetworkError> {
        let interfaces = Interfaces::list().map_err(kernel("listing the interfaces"))?;
        let (index, routes) = match self.mode.routes_to_lo() {
            true => {
                let mut routes = routes_of_host(&self.groups)?;
                routes.retain(|_, index| *index != LO && !is_device(*index));
                (routes.values().next().copied(), routes)
            }
            false if !self.mode.has_segment() => (None, BTreeMap::new()),
            false => {
                (MulticastInterface::of(&self.groups).ok().map(|it| it.index), BTreeMap::new())
            }
        };
        let Some(found) = &mut *self.found.lock() else { return Ok(()) };
        if self.is_heard && found.routes != routes {
            let routes: Vec<_> = routes.iter().collect();
            let joined = routes.chunk_by(|one, other| one.1 == other.1).map(|same| {
                let groups: Vec<_> = same.iter().map(|(group, _)| IpAddr::V4(**group)).collect();
                join_groups(&groups, *same[0].1)
            });
            let joined = joined.collect::<io::Result<Vec<_>>>();
            found.members =
                joined.map_err(kernel("joining a group"))?.into_iter().flatten().collect();
        }
        found.all = interfaces.non_loopback().cloned().collect();
        found.interface = found.all.iter().find(|one| Some(one.index) == index).cloned();
        found.routes = routes;
        Ok(())
    }

    /// Ends the memberships.
    pub(super) fn leave(&self) {
        *self.found.lock() = None;
    }
}

impl Found {
    /// The interface and the source address that the kernel would have chosen.
    fn way(&self, source: Ipv4Addr, group: Ipv4Addr) -> Option<(u32, Ipv4Addr)> {
        if is_virtual(source) {
            let index = *self.routes.get(&group)?;
            return Some((index, self.all.iter().find(|one| one.index == index)?.address()?));
        }
        let has = |one: &&InterfaceInfo| one.subnets.iter().any(|subnet| subnet.addr() == source);
        Some((self.all.iter().find(has)?.index, source))
    }
}

/// The interface to which the host's own routes lead each IPv4 group that has one. The route of a redirecting tunnel hides
/// that, and then the closest group without such a route tells.
pub(super) fn routes_of_host(groups: &[IpAddr]) -> Result<BTreeMap<Ipv4Addr, u32>, NetworkError> {
    let own = netlink::own_routes().map_err(kernel("listing the routes"))?;
    let hidden = own.into_iter().filter(|(_, source)| source.is_loopback());
    let hidden: BTreeMap<_, _> = hidden.collect();
    let mut routes = BTreeMap::new();
    for group in groups {
        let IpAddr::V4(group) = *group else { continue };
        let mut close = (0..).map(|bits| Ipv4Addr::from_bits(group.to_bits() ^ bits));
        let asked = close.find(|other| !hidden.contains_key(other)).unwrap_or(group);
        // An error says that the route is a black hole, or the like.
        routes.extend(netlink::interface_to(asked.into()).ok().flatten().map(|to| (group, to)));
    }
    Ok(routes)
}

/// The UDP header, with the checksum of RFC 768.
fn udp_header(source: SocketAddrV4, to: SocketAddrV4, bytes: &[u8]) -> [u8; 8] {
    let [high, low] = ((8 + bytes.len()) as u16).to_be_bytes();
    let ([a, b], [c, d]) = (source.port().to_be_bytes(), to.port().to_be_bytes());
    let header = [a, b, c, d, high, low];
    let covered =
        [&source.ip().octets()[..], &to.ip().octets(), &[0, 17, high, low], &header, bytes];
    let word = |two: &[u8]| u64::from(u16::from_be_bytes([two[0], *two.get(1).unwrap_or(&0)]));
    let sum: u64 = covered.iter().flat_map(|part| part.chunks(2)).map(word).sum();
    // The complement of the sum in ones' complement. It is never 0, which would say that there is none.
    let [e, f] = (0xffff - (sum % 0xffff) as u16).to_be_bytes();
    [a, b, c, d, high, low, e, f]
}
