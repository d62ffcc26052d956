//! Sends datagrams on a network interface from other hosts' addresses, so that applications here receive them as on a
//! common network segment.
//!
//! For each family there are two sockets: a raw one, and one for batches (`gso.rs`). A socket that is bound to such an
//! address would keep applications here from binding its port. So these are bound to the node's virtual address, or to
//! one that no host has, and receive nothing.

use super::gso::Foreign;
use super::gso::{self, GsoSender};
use super::mirror::{
    ASK_LENGTH, ASK_STAND_IN_LENGTH, CAPTURE_REPLIES, FORGET_LENGTH, LEARN_LENGTH, NO_MESSAGE,
    disguised,
};
use super::multicast_interface::MulticastInterface;
use super::rules::MARK;
use super::sockets::{is_source_specific, join_groups, send_all};
use super::{NetworkError, kernel, members, set_transparent};
use crate::interface::Interfaces;
use crate::join::{MAX_DATAGRAM_BYTES, RECEIVE_BUFFER_BYTES};
use crate::sys::{self, Outgoing};
use crate::tunnel::{Family, Groups, SUBNET_BROADCAST, is_broadcast};
use parking_lot::Mutex;
use socket2::{Domain, Protocol, Socket, Type};
use std::io::{self, IoSlice};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicBool, Ordering};

/// Sockets for each family.
const SOCKETS: usize = 2;
const UDP_HEADER_BYTES: usize = 8;
/// An address of the discard-only prefix (RFC 6666).
const DISCARD: Ipv6Addr = Ipv6Addr::new(0x100, 0, 0, 0, 0, 0, 0, 1);
/// The groups of which every interface is a member.
const ALL_HOSTS: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 1);
const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);

#[derive(Debug)]
pub(super) struct InterfaceSender {
    /// One for each family of the tunnel.
    senders: Vec<Sender>,
    groups: Vec<IpAddr>,
    /// One of the tunnel's ports, which firewalls let pass.
    port: u16,
    target: Mutex<Target>,
    /// Whether the last datagram of a stand-in had to go by `lo`.
    has_refused: AtomicBool,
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
    /// The broadcast address of the interface's subnet, or 255.255.255.255 if it has none.
    broadcast: Ipv4Addr,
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
    socket.set_broadcast(true)?;
    socket.set_mark(MARK)?;
    socket.bind(&address(family, own).into())?;
    socket.set_send_buffer_size(RECEIVE_BUFFER_BYTES)?;
    Ok(socket)
}

impl InterfaceSender {
    /// `raws` are [the sockets](sockets) of each family.
    pub(super) fn new(raws: Vec<Socket>, to: &Groups) -> Result<Self, NetworkError> {
        let (mut senders, mut raws) = (Vec::new(), raws.into_iter());
        for family in to.families() {
            let (Some(raw), Some(batches)) = (raws.next(), raws.next()) else { break };
            // With this, multicast stays on the host even if there are no rules.
            for socket in [&raw, &batches] {
                let set = match family {
                    Family::V4 => socket.set_multicast_ttl_v4(0),
                    Family::V6 => socket.set_multicast_hops_v6(0),
                };
                set.map_err(kernel("setting a time-to-live"))?;
            }
            senders.push(Sender { family, raw, batches: GsoSender::new(batches, to) });
        }
        let groups = to.groups().to_vec();
        let target = Target::new(MulticastInterface::of(&groups)?, &groups)?;
        let port = to.ports().first().map_or(0, |ports| ports.first());
        Ok(Self {
            senders,
            groups,
            port,
            target: Mutex::new(target),
            has_refused: AtomicBool::default(),
        })
    }

    /// Sends datagrams. Returns how many the kernel did not accept, or claim to be from this host.
    pub(super) fn send<'a>(&self, datagrams: impl ExactSizeIterator<Item = Foreign<'a>>) -> u64 {
        let (target, count) = (self.target.lock(), datagrams.len());
        let disguise = |one: Foreign<'a>| Foreign {
            source: SocketAddr::new(disguised(one.source.ip()), one.source.port()),
            ..one
        };
        let others = datagrams.filter(|one| !target.is_own(one.source.ip()));
        let others: Vec<_> = others.map(disguise).collect();
        let claimed = (count - others.len()) as u64;
        drop(target);
        let is_same =
            |one: &Foreign<'_>, other: &Foreign<'_>| one.to.is_ipv4() == other.to.is_ipv4();
        let failed = others.chunk_by(is_same).map(|datagrams| match self.sender(datagrams[0].to) {
            // The rules keep them from leaving by the interface.
            Some(sender) if self.is_refused(sender, datagrams[0].source, None, ASK_LENGTH) => {
                self.send_of_one_family(sender, datagrams)
            }
            Some(sender) => self.send_without_rules(sender, datagrams),
            None => datagrams.len() as u64,
        });
        claimed + failed.sum::<u64>()
    }

    /// Sends what stays on this host by itself. The rules are missing for some seconds after another program has flushed
    /// them, or after the interface has appeared. A broadcast would leave, whatever its time-to-live.
    fn send_without_rules(&self, sender: &Sender, datagrams: &[Foreign<'_>]) -> u64 {
        let staying = datagrams.iter().filter(|one| !is_broadcast(one.to.ip())).map(|one| {
            Foreign { ttl: if one.to.ip().is_multicast() { 0 } else { one.ttl }, ..*one }
        });
        let staying: Vec<_> = staying.collect();
        // The ports of a batch are set by a rule.
        (datagrams.len() - staying.len()) as u64 + self.send_each(&sender.raw, &staying)
    }

    /// Whether what a stand-in sends to this address can be [sent](Self::send). Members of a source-specific group would
    /// not accept its address on their interface.
    pub(super) fn takes_stand_in(&self, source: SocketAddr, to: IpAddr) -> bool {
        let is_for_all = (to.is_multicast() && !is_source_specific(to)) || is_broadcast(to);
        let Some(sender) = self.sender(source).filter(|_| is_for_all) else { return false };
        let source = SocketAddr::new(disguised(source.ip()), source.port());
        let group = to.is_multicast().then_some(to);
        let is_taken = self.is_refused(sender, source, group, ASK_STAND_IN_LENGTH);
        self.has_refused.store(!is_taken, Ordering::Relaxed);
        is_taken
    }

    /// Asks the rules a question. They say yes by refusing it, so rules that are missing say no.
    fn is_refused(
        &self,
        sender: &Sender,
        source: SocketAddr,
        group: Option<IpAddr>,
        question: u16,
    ) -> bool {
        let sent = self.tell_rules(sender, (source, group), question, NO_MESSAGE);
        sent.is_err_and(|e| e.kind() == io::ErrorKind::PermissionDenied)
    }

    /// Sends a packet that only the rules read, with these values in its UDP header. It cannot leave the host.
    fn tell_rules(
        &self,
        sender: &Sender,
        (source, group): (SocketAddr, Option<IpAddr>),
        length: u16,
        checksum: u16,
    ) -> io::Result<usize> {
        // A firewall treats it as it treats what is delivered.
        let all_hosts = if source.is_ipv6() { ALL_NODES.into() } else { ALL_HOSTS.into() };
        let first = || self.groups.iter().copied().find(|group| sender.family.has(*group));
        let group = group.or_else(first).unwrap_or(all_hosts);
        let header = [source.port(), self.port, length, checksum].map(u16::to_be_bytes);
        let (parts, to) =
            ([IoSlice::new(header.as_flattened())], SocketAddr::new(group, self.port));
        let from = Some((self.target.lock().interface.index, source.ip()));
        sys::send_many(sender.raw.as_fd(), &[Outgoing { parts: &parts, to, from, ttl: 0 }])
    }

    fn sender(&self, of: SocketAddr) -> Option<&Sender> {
        self.senders.iter().find(|sender| sender.family.has(of.ip()))
    }

    /// Sends datagrams in order. Those that form no batch are collected until the next batch.
    fn send_of_one_family(&self, sender: &Sender, datagrams: &[Foreign<'_>]) -> u64 {
        let interface = self.target.lock().interface.index;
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
        let target = self.target.lock();
        let all = slices.iter().zip(datagrams).map(|(parts, one)| Outgoing {
            parts,
            to: target.actual(one.to),
            from: Some((target.interface_to(one.to.ip()), one.source.ip())),
            ttl: one.ttl,
        });
        let all = all.collect::<Vec<_>>();
        drop(target);
        send_all(raw.as_fd(), &all)
    }

    /// Starts or stops capturing what applications here send to this source.
    pub(super) fn capture_replies(&self, source: SocketAddr, is_captured: bool) {
        if is_captured && self.target.lock().is_own(source.ip()) {
            return;
        }
        let Some(sender) = self.sender(source) else { return };
        let (length, checksum) = match is_captured {
            true => (LEARN_LENGTH, CAPTURE_REPLIES),
            false => (FORGET_LENGTH, 0),
        };
        drop(self.tell_rules(sender, (source, None), length, checksum));
    }

    /// Names members of the groups that may not receive what is sent, since they have joined on another interface.
    /// The socket for beacons is a member of `beacons`.
    pub(super) fn unserved(&self, beacons: Option<Ipv4Addr>) -> Option<String> {
        let (interface, mut all) = (self.target.lock().interface.name.clone(), members::list());
        beacons.into_iter().for_each(|group| members::discount(&mut all, group.into(), &interface));
        members::unserved(&all, &self.groups, &interface)
    }

    /// Says which listeners miss what stand-ins send, if that has gone by `lo`.
    pub(super) fn stand_ins_on_lo(&self) -> Option<String> {
        self.has_refused.load(Ordering::Relaxed).then(|| {
            format!(
                "sources with stand-ins are heard on lo, because the group's route leads there or \
                 a firewall drops 127.64.0.0/10 on {}: listeners that are bound to that \
                 interface, as Java's do, miss them",
                self.target.lock().interface.name
            )
        })
    }

    /// Moves to the interface where the route to the groups leads now. Returns its name if it has changed.
    pub(super) fn follow_route(&self) -> Result<Option<String>, NetworkError> {
        let interface = MulticastInterface::of(&self.groups)?;
        if self.target.lock().interface == interface {
            let addresses = addresses(interface.index)?;
            let target = &mut *self.target.lock();
            (target.own, target.broadcast) = addresses;
            return Ok(None);
        }
        let (name, target) = (interface.name.clone(), Target::new(interface, &self.groups)?);
        *self.target.lock() = target;
        Ok(Some(name))
    }
}

impl Target {
    fn new(interface: MulticastInterface, groups: &[IpAddr]) -> Result<Self, NetworkError> {
        let groups: Vec<_> =
            groups.iter().copied().filter(|group| !is_source_specific(*group)).collect();
        let members = join_groups(&groups, interface.index);
        let _members = members.map_err(kernel(format!("joining on {}", interface.name)))?;
        let (own, broadcast) = addresses(interface.index)?;
        Ok(Self { interface, own, broadcast, _members })
    }

    fn actual(&self, to: SocketAddr) -> SocketAddr {
        if to.ip() == SUBNET_BROADCAST { (self.broadcast, to.port()).into() } else { to }
    }

    fn is_own(&self, address: IpAddr) -> bool {
        self.own.iter().any(|(own, _)| address == *own)
    }

    fn interface_to(&self, to: IpAddr) -> u32 {
        let own = self.own.iter().find(|(address, _)| to == *address);
        own.map_or(self.interface.index, |(_, index)| *index)
    }
}

/// The addresses of a [`Target`].
fn addresses(interface: u32) -> Result<(Vec<(Ipv6Addr, u32)>, Ipv4Addr), NetworkError> {
    let interfaces = Interfaces::list().map_err(kernel("listing the interfaces"))?;
    let own = interfaces.non_loopback().flat_map(|one| one.ipv6.iter().map(|ip| (*ip, one.index)));
    let found = interfaces.non_loopback().find(|one| one.index == interface);
    Ok((
        own.collect(),
        found.and_then(|one| one.broadcasts().next()).unwrap_or(Ipv4Addr::BROADCAST),
    ))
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
