//! Sends datagrams on a network interface from other hosts' addresses, so that applications here receive them as on a
//! common network segment.
//!
//! For each family there are two sockets: a raw one, and one for batches (`gso.rs`). A socket that is bound to such an
//! address would keep applications here from binding its port. So these are bound to the node's virtual address, or to
//! one that no host has, and receive nothing.

use super::gso::Foreign;
use super::gso::{self, GsoSender};
use super::mirror::{CAPTURE_REPLIES, FORGET_LENGTH, LEARN_LENGTH};
use super::multicast_interface::MulticastInterface;
use super::rules::MARK;
use super::sockets::{is_source_specific, join_groups, send_all};
use super::{NetworkError, kernel, members, set_transparent};
use crate::interface::Interfaces;
use crate::join::{MAX_DATAGRAM_BYTES, RECEIVE_BUFFER_BYTES};
use crate::lock;
use crate::sys::{self, Outgoing};
use crate::tunnel::{Family, Groups};
use socket2::{Domain, Protocol, Socket, Type};
use std::io::{self, IoSlice};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::AsFd;
use std::sync::Mutex;

/// Sockets for each family.
const SOCKETS: usize = 2;
const UDP_HEADER_BYTES: usize = 8;
/// An address of the discard-only prefix (RFC 6666).
const DISCARD: Ipv6Addr = Ipv6Addr::new(0x100, 0, 0, 0, 0, 0, 0, 1);

#[derive(Debug)]
pub(super) struct InterfaceSender {
    /// One for each family of the tunnel.
    senders: Vec<Sender>,
    groups: Vec<IpAddr>,
    /// One of the tunnel's ports, which firewalls let pass.
    port: u16,
    target: Mutex<Target>,
}

#[derive(Debug)]
struct Sender {
    family: Family,
    raw: Socket,
    batches: GsoSender,
}

#[derive(Debug)]
struct Target {
    interface: MulticastInterface,
    /// This host's IPv6 addresses, and the interface of each: what is sent to them must go by that interface.
    own: Vec<(Ipv6Addr, u32)>,
    /// Sockets that are members there. Without a member, the kernel only transmits what is sent to the groups.
    _members: Vec<Socket>,
}

/// Opens the raw socket and the one for batches, and returns the port of the latter.
pub(super) fn sockets(family: Family, own: Ipv4Addr) -> io::Result<([Socket; SOCKETS], u16)> {
    let batches = gso::socket(family, address(family, own))?;
    let port = batches.local_addr()?.as_socket().map_or(0, |at| at.port());
    Ok(([raw(family, own)?, batches], port))
}

fn address(family: Family, own: Ipv4Addr) -> SocketAddr {
    match family {
        Family::V4 => (own, 0).into(),
        Family::V6 => (DISCARD, 0).into(),
    }
}

/// Opens a raw socket. A process without CAP_NET_RAW cannot remove its mark, so what it sends is not captured, and does
/// not leave the host.
pub(super) fn raw(family: Family, own: Ipv4Addr) -> io::Result<Socket> {
    let domain = if family == Family::V6 { Domain::IPV6 } else { Domain::IPV4 };
    let socket = Socket::new(domain, Type::RAW.nonblocking(), Some(Protocol::UDP))?;
    set_transparent(&socket, family)?;
    if family == Family::V6 {
        sys::enable_udp_checksum(socket.as_fd())?;
    }
    socket.set_mark(MARK)?;
    socket.bind(&address(family, own).into())?;
    socket.set_send_buffer_size(RECEIVE_BUFFER_BYTES)?;
    Ok(socket)
}

impl InterfaceSender {
    /// `raws` are [the sockets](sockets) of each family.
    pub(super) fn new(raws: Vec<Socket>, to: &Groups, ttl: u8) -> Result<Self, NetworkError> {
        let (mut senders, mut raws) = (Vec::new(), raws.into_iter());
        for family in to.families() {
            let (Some(raw), Some(batches)) = (raws.next(), raws.next()) else { break };
            for socket in [&raw, &batches] {
                let set = match family {
                    Family::V4 => socket.set_multicast_ttl_v4(u32::from(ttl)),
                    Family::V6 => socket.set_multicast_hops_v6(u32::from(ttl)),
                };
                set.map_err(kernel("setting a time-to-live"))?;
            }
            senders.push(Sender { family, raw, batches: GsoSender::new(batches, to) });
        }
        let groups = to.groups().to_vec();
        let target = Target::new(MulticastInterface::of(&groups)?, &groups)?;
        let port = to.ports().first().map_or(0, |ports| ports.first());
        Ok(Self { senders, groups, port, target: Mutex::new(target) })
    }

    /// Sends datagrams. Returns how many the kernel did not accept, or claim to be from this host.
    pub(super) fn send(&self, datagrams: &[Foreign<'_>]) -> u64 {
        let target = lock(&self.target);
        let is_other = |one: &&Foreign<'_>| !target.is_own(one.source.ip());
        let others: Vec<_> = datagrams.iter().filter(is_other).copied().collect();
        drop(target);
        let is_same =
            |one: &Foreign<'_>, other: &Foreign<'_>| one.to.is_ipv4() == other.to.is_ipv4();
        let failed = others.chunk_by(is_same).map(|datagrams| match self.sender(datagrams[0].to) {
            Some(sender) => self.send_of_one_family(sender, datagrams),
            None => datagrams.len() as u64,
        });
        (datagrams.len() - others.len()) as u64 + failed.sum::<u64>()
    }

    fn sender(&self, of: SocketAddr) -> Option<&Sender> {
        self.senders.iter().find(|sender| sender.family.has(of.ip()))
    }

    /// Sends datagrams in order. Those that form no batch are collected until the next batch.
    fn send_of_one_family(&self, sender: &Sender, datagrams: &[Foreign<'_>]) -> u64 {
        let interface = lock(&self.target).interface.index;
        let (mut failed, mut waits, mut at) = (0, 0, 0);
        while at < datagrams.len() {
            let run = sender.batches.run(&datagrams[at..]).max(1);
            let batch = &datagrams[at..at + run];
            if run > 1 {
                failed += self.send_each(&sender.raw, &datagrams[waits..at]);
                waits = at;
                if sender.batches.send(batch, interface).is_ok() {
                    waits += run;
                }
            }
            at += run;
        }
        failed + self.send_each(&sender.raw, &datagrams[waits..])
    }

    fn send_each(&self, raw: &Socket, datagrams: &[Foreign<'_>]) -> u64 {
        let parts = datagrams.iter().map(|one| {
            let bytes = &one.bytes[..one.bytes.len().min(MAX_DATAGRAM_BYTES)];
            (udp_header(one, bytes.len()), bytes)
        });
        let parts: Vec<_> = parts.collect();
        let slices =
            parts.iter().map(|(header, bytes)| [IoSlice::new(header), IoSlice::new(bytes)]);
        let slices: Vec<_> = slices.collect();
        let target = lock(&self.target);
        let all = slices.iter().zip(datagrams).map(|(parts, one)| Outgoing {
            parts,
            to: one.to,
            from: Some((target.interface_to(one.to.ip()), one.source.ip())),
        });
        let all = all.collect::<Vec<_>>();
        drop(target);
        send_all(raw.as_fd(), &all)
    }

    /// Starts or stops capturing what applications here send to this source.
    pub(super) fn capture_replies(&self, source: SocketAddr, is_captured: bool) {
        if is_captured && lock(&self.target).is_own(source.ip()) {
            return;
        }
        let group = self.groups.iter().find(|group| group.is_ipv4() == source.is_ipv4());
        let (Some(sender), Some(group)) = (self.sender(source), group) else { return };
        let to = SocketAddr::new(*group, self.port);
        let mut header = udp_header(&Foreign { source, to, bytes: b"", is_led: is_captured }, 0);
        let length = if is_captured { LEARN_LENGTH } else { FORGET_LENGTH };
        header[4..6].copy_from_slice(&length.to_be_bytes());
        let from = Some((lock(&self.target).interface.index, source.ip()));
        let parts = [IoSlice::new(&header)];
        send_all(sender.raw.as_fd(), &[Outgoing { parts: &parts, to, from }]);
    }

    /// Names members of the groups that may not receive what is sent, since they have joined on another interface.
    pub(super) fn unserved(&self) -> Option<String> {
        let interface = lock(&self.target).interface.name.clone();
        members::unserved(&members::list(), &self.groups, &interface)
    }

    /// Moves to the interface where the route to the groups leads now. Returns its name if it has changed.
    pub(super) fn follow_route(&self) -> Result<Option<String>, NetworkError> {
        let interface = MulticastInterface::of(&self.groups)?;
        if lock(&self.target).interface == interface {
            let own = own_addresses()?;
            lock(&self.target).own = own;
            return Ok(None);
        }
        let (name, target) = (interface.name.clone(), Target::new(interface, &self.groups)?);
        *lock(&self.target) = target;
        Ok(Some(name))
    }
}

impl Target {
    fn new(interface: MulticastInterface, groups: &[IpAddr]) -> Result<Self, NetworkError> {
        let groups: Vec<_> =
            groups.iter().copied().filter(|group| !is_source_specific(*group)).collect();
        let members = join_groups(&groups, interface.index);
        let _members = members.map_err(kernel(format!("joining on {}", interface.name)))?;
        Ok(Self { interface, own: own_addresses()?, _members })
    }

    fn is_own(&self, address: IpAddr) -> bool {
        self.own.iter().any(|(own, _)| address == *own)
    }

    fn interface_to(&self, to: IpAddr) -> u32 {
        let own = self.own.iter().find(|(address, _)| to == *address);
        own.map_or(self.interface.index, |(_, index)| *index)
    }
}

fn own_addresses() -> Result<Vec<(Ipv6Addr, u32)>, NetworkError> {
    let interfaces = Interfaces::list().map_err(kernel("listing the interfaces"))?;
    let own = interfaces.non_loopback().flat_map(|one| one.ipv6.iter().map(|ip| (*ip, one.index)));
    Ok(own.collect())
}

/// The UDP header. With IPv6 the kernel fills in the checksum. With IPv4 there is none, since the datagram never
/// reaches a wire. In its place is [`CAPTURE_REPLIES`] if replies are to be captured, which a rule reads and removes.
fn udp_header(one: &Foreign<'_>, len: usize) -> [u8; UDP_HEADER_BYTES] {
    let mut header = [0; UDP_HEADER_BYTES];
    header[..2].copy_from_slice(&one.source.port().to_be_bytes());
    header[2..4].copy_from_slice(&one.to.port().to_be_bytes());
    header[4..6].copy_from_slice(&((UDP_HEADER_BYTES + len) as u16).to_be_bytes());
    if one.is_led && one.to.is_ipv4() {
        header[6..].copy_from_slice(&CAPTURE_REPLIES.to_be_bytes());
    }
    header
}
