//! Sends datagrams to the applications of this host: from stand-ins, and again after they were intercepted.
//!
//! Except for what `mirror` delivers on an interface (`interface_sender.rs`), everything leaves by `lo`, so a
//! datagram whose source is not this host's never reaches a wire, whatever its time-to-live. As
//! long as any socket of this host is a member on `lo`, applications that have joined on another interface receive it
//! too, since `IP_MULTICAST_ALL` is on by default. The memberships that are held here serve this purpose.

use super::gso::{Foreign, gso_run, send_as_one};
use super::interface_sender::InterfaceSender;
use super::listeners::Listeners;
use super::local_segment::LocalSegment;
use super::monitor::PortBinder;
use super::sockets::send_all;
use crate::join::{MAX_DATAGRAM_BYTES, RECEIVE_BUFFER_BYTES};
use crate::sys::{self, Outgoing};
use crate::tunnel::is_broadcast;
use parking_lot::Mutex;
use socket2::{Domain, Protocol, Socket, Type};
use std::io::{self, IoSlice};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::os::fd::AsFd;
use std::sync::Arc;

/// Bytes of the IPv4 header and of the UDP header.
const IP_HEADER_BYTES: usize = 20;
const UDP_HEADER_BYTES: usize = 8;
const UDP: u8 = 17;

/// Sends datagrams to the applications of this host.
#[derive(Debug)]
pub struct Injector {
    /// Sockets that are members on `lo`. They are not bound, and so receive nothing.
    members: Mutex<Vec<Socket>>,
    /// A raw socket that sends intercepted datagrams again, with their original sources.
    raw: Option<Socket>,
    /// Sends from other hosts' own addresses, if these are delivered on a network interface.
    interface_sender: Option<Arc<InterfaceSender>>,
    segment: Arc<LocalSegment>,
    /// Binds privileged ports, if there is a monitor.
    binder: Option<PortBinder>,
    /// None if the kernel does not support the lookup.
    listeners: Option<Listeners>,
    /// The time-to-live of all that is sent, or 0 for that of each sender.
    ttl: u8,
}

impl Injector {
    pub(super) fn new(
        members: Vec<Socket>,
        ttl: u8,
        raw: Option<Socket>,
        interface_sender: Option<Arc<InterfaceSender>>,
        segment: Arc<LocalSegment>,
        binder: Option<PortBinder>,
    ) -> Self {
        let listeners = raw.as_ref().and_then(|_| Listeners::open());
        Self {
            members: Mutex::new(members),
            raw,
            interface_sender,
            segment,
            binder,
            listeners,
            ttl,
        }
    }

    /// One for a tunnel that serves LANs, and so has nothing to send from stand-ins.
    pub fn none() -> Self {
        Self::new(Vec::new(), 0, None, None, Arc::new(LocalSegment::none()), None)
    }

    /// Whether datagrams of other hosts can be delivered on a network interface, from their own sources.
    pub fn delivers_on_interface(&self) -> bool {
        self.interface_sender.is_some()
    }

    /// The network segment that applications here send to and hear.
    pub fn segment(&self) -> &Arc<LocalSegment> {
        &self.segment
    }

    pub(super) fn interface_sender(&self) -> Option<Arc<InterfaceSender>> {
        self.interface_sender.clone()
    }

    /// Sends other hosts' datagrams from their own addresses. Returns how many the kernel did not accept.
    pub fn deliver_from(&self, datagrams: &[Foreign<'_>]) -> u64 {
        match &self.interface_sender {
            Some(sender) => {
                sender.send(datagrams.iter().map(|one| Foreign { ttl: self.ttl(one.ttl), ..*one }))
            }
            None => datagrams.len() as u64,
        }
    }

    /// The time-to-live with which a datagram arrives here.
    fn ttl(&self, of_sender: u8) -> u8 {
        if self.ttl > 0 { self.ttl } else { of_sender }
    }

    /// Starts or stops capturing what applications here send to a source of another host.
    pub fn capture_replies(&self, source: SocketAddr, is_captured: bool) {
        if let Some(sender) = &self.interface_sender {
            sender.capture_replies(source, is_captured);
        }
    }

    /// Ends the memberships. From then on only members on `lo` receive what is sent.
    pub(super) fn leave(&self) {
        self.members.lock().clear();
        self.segment.leave();
    }

    /// Sends intercepted datagrams again, each with its source and time-to-live, if an application of this host listens.
    /// Returns how many the kernel did not accept.
    pub fn put_back<'a>(
        &self,
        to: SocketAddrV4,
        datagrams: impl Iterator<Item = (SocketAddrV4, &'a [u8], u8)> + Clone,
    ) -> u64 {
        // Without this socket nothing was intercepted.
        let Some(raw) = &self.raw else { return 0 };
        let mut sources = datagrams.clone().map(|(source, ..)| source);
        if let Some(listeners) = &self.listeners
            && !listeners.any(to, &mut sources)
        {
            return 0;
        }
        let with_headers = datagrams.map(|(source, bytes, ttl)| {
            let bytes = &bytes[..bytes.len().min(MAX_DATAGRAM_BYTES)];
            (headers(source, to, bytes.len(), self.ttl(ttl)), bytes)
        });
        let with_headers: Vec<_> = with_headers.collect();
        let parts = with_headers
            .iter()
            .map(|(headers, bytes)| [IoSlice::new(headers), IoSlice::new(bytes)]);
        let parts: Vec<_> = parts.collect();
        let to = to.into();
        let all: Vec<_> =
            parts.iter().map(|parts| Outgoing { parts, to, from: None, ttl: 0 }).collect();
        send_all(raw.as_fd(), &all)
    }

    /// As [`Self::deliver`], but on the network interface if they can arrive there. Sockets that hear only the interface
    /// on which they have joined need that: those of IPv6 in a group of IPv4, and Java's.
    pub fn deliver_as_on_segment(
        &self,
        stand_in: &UdpSocket,
        (to, ttl): (SocketAddr, u8),
        datagrams: &[&[u8]],
    ) -> u64 {
        let sender = self.interface_sender.as_ref().zip(stand_in.local_addr().ok());
        match sender.filter(|(sender, source)| sender.takes_stand_in(*source, to.ip())) {
            Some((sender, source)) => {
                let (ttl, is_led) = (self.ttl(ttl), false);
                sender.send(datagrams.iter().map(|bytes| Foreign {
                    source,
                    to,
                    bytes,
                    ttl,
                    is_led,
                }))
            }
            None => self.deliver(stand_in, (to, ttl), datagrams),
        }
    }

    /// Sends datagrams from a stand-in's socket to one destination and with one time-to-live, those of equal length in one GSO packet. Returns
    /// how many the kernel did not accept.
    pub fn deliver(
        &self,
        stand_in: &UdpSocket,
        (to, ttl): (SocketAddr, u8),
        datagrams: &[&[u8]],
    ) -> u64 {
        let (mut failed, ttl) = (0, self.ttl(ttl));
        // No subnet's address can be sent to by `lo`.
        let to = if is_broadcast(to.ip()) { (Ipv4Addr::BROADCAST, to.port()).into() } else { to };
        let mut rest = datagrams;
        while !rest.is_empty() {
            let (run, later) = rest.split_at(gso_run(rest));
            rest = later;
            if send_as_one(stand_in, (to, ttl), run) {
                continue;
            }
            let parts: Vec<IoSlice<'_>> = run.iter().map(|bytes| IoSlice::new(bytes)).collect();
            let one = |part| Outgoing { parts: std::slice::from_ref(part), to, from: None, ttl };
            let all: Vec<_> = parts.iter().map(one).collect();
            failed += send_all(stand_in.as_fd(), &all);
        }
        failed
    }

    /// Opens a stand-in's socket, bound to this address, or to another port if that is taken.
    pub fn stand_in(&self, address: SocketAddr) -> io::Result<UdpSocket> {
        let SocketAddr::V4(address) = address else {
            return Err(io::ErrorKind::AddrNotAvailable.into());
        };
        let mut socket = Socket::new(Domain::IPV4, Type::DGRAM.nonblocking(), Some(Protocol::UDP))?;
        if socket.bind(&address.into()).is_err() {
            match self.binder.as_ref().and_then(|binder| binder.bind(address)) {
                Some(bound) => socket = bound,
                None => socket.bind(&SocketAddrV4::new(*address.ip(), 0).into())?,
            }
        }
        // Set after binding: no other stand-in can have this address, but applications that start later can bind its
        // port on all addresses, if they share it.
        socket.set_reuse_address(true)?;
        // The system may shorten it.
        socket.set_recv_buffer_size(RECEIVE_BUFFER_BYTES)?;
        sys::enable_ttl(socket.as_fd(), false)?;
        self.sending_on_lo(socket)
    }

    /// Opens a socket that only sends, from a stand-in's address and a port that applications of this host share.
    pub fn sender_at(&self, address: SocketAddr) -> io::Result<UdpSocket> {
        let socket = Socket::new(Domain::IPV4, Type::DGRAM.nonblocking(), Some(Protocol::UDP))?;
        socket.set_reuse_address(true)?;
        socket.bind(&address.into())?;
        self.sending_on_lo(socket)
    }

    fn sending_on_lo(&self, socket: Socket) -> io::Result<UdpSocket> {
        socket.set_broadcast(true)?;
        socket.set_multicast_if_v4(&Ipv4Addr::LOCALHOST)?;
        socket.set_multicast_ttl_v4(u32::from(self.ttl))?;
        Ok(socket.into())
    }
}

/// Receives what an application has sent to a [stand-in](Injector::stand_in), and returns its length, its source and its
/// time-to-live. If there is nothing, the error is [`WouldBlock`](io::ErrorKind::WouldBlock).
pub fn try_recv_reply(
    stand_in: impl AsFd,
    buffer: &mut [u8],
) -> io::Result<(usize, SocketAddr, u8)> {
    let mut received = Vec::with_capacity(1);
    sys::receive_many(stand_in.as_fd(), buffer, buffer.len(), &mut received)?;
    let one = received.first().ok_or(io::ErrorKind::WouldBlock)?;
    Ok((one.len, one.source, one.ttl))
}

/// The IPv4 header, whose checksum the kernel fills in, and the UDP header, which has none.
fn headers(
    source: SocketAddrV4,
    to: SocketAddrV4,
    len: usize,
    ttl: u8,
) -> [u8; IP_HEADER_BYTES + UDP_HEADER_BYTES] {
    let mut headers = [0; IP_HEADER_BYTES + UDP_HEADER_BYTES];
    let udp = UDP_HEADER_BYTES + len;
    headers[0] = 0x45;
    headers[2..4].copy_from_slice(&((IP_HEADER_BYTES + udp) as u16).to_be_bytes());
    headers[8] = ttl;
    headers[9] = UDP;
    headers[12..16].copy_from_slice(&source.ip().octets());
    headers[16..20].copy_from_slice(&to.ip().octets());
    headers[20..22].copy_from_slice(&source.port().to_be_bytes());
    headers[22..24].copy_from_slice(&to.port().to_be_bytes());
    headers[24..26].copy_from_slice(&(udp as u16).to_be_bytes());
    headers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_headers_are_those_of_a_datagram() {
        let (source, to) = ("10.0.0.1:5000".parse().unwrap(), "239.0.0.2:20005".parse().unwrap());
        let headers = headers(source, to, MAX_DATAGRAM_BYTES, 0);
        assert_eq!(
            headers,
            [
                0x45, 0, 0xff, 0xff, 0, 0, 0, 0, 0, 17, 0, 0, 10, 0, 0, 1, 239, 0, 0, 2, 0x13,
                0x88, 0x4e, 0x25, 0xff, 0xeb, 0, 0
            ]
        );
    }
}
