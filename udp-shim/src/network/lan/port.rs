//! The open sockets of one LAN, which need no privileges any more.

use crate::network::sockets::{join_groups, send_all};
use crate::site::{Delivery, Frame};
use crate::sys::{self, Outgoing, Received};
use etherparse::UdpHeader;
use socket2::Socket;
use std::io::{self, IoSlice};
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

/// Bytes of `struct virtio_net_hdr`, which comes before each frame.
const HEADER_BYTES: usize = 10;
/// Its flags for a checksum that is not computed yet, and for one that was verified.
const IS_INTACT: u8 = 1 | 2;
/// Its type for several UDP datagrams in one packet.
const SEGMENTED_UDP: u8 = 5;
/// The space for each frame.
const SLOT_BYTES: usize = 68 << 10;

/// The frames that one system call has captured.
#[derive(Debug)]
pub struct Frames {
    buffer: Box<[u8]>,
    received: Vec<Received>,
}

impl Default for Frames {
    fn default() -> Self {
        // Pages that hold no frame are never touched.
        Self { buffer: vec![0; SLOT_BYTES * sys::MAX_BATCH].into(), received: Vec::new() }
    }
}

impl Frames {
    /// Replaces them with those that wait at a tap. If there are none, the error is
    /// [`WouldBlock`](io::ErrorKind::WouldBlock).
    pub fn receive(&mut self, tap: BorrowedFd<'_>) -> io::Result<()> {
        self.received.clear();
        sys::receive_many(tap, &mut self.buffer, SLOT_BYTES, &mut self.received)
    }

    /// Whether more may be waiting.
    pub fn is_full(&self) -> bool {
        self.received.len() == sys::MAX_BATCH
    }

    /// The frames, in order.
    pub fn iter(&self) -> impl Iterator<Item = Frame<'_>> {
        self.received.iter().zip(self.buffer.as_chunks::<SLOT_BYTES>().0).filter_map(
            |(one, slot)| {
                let (header, bytes) = slot.get(..one.len)?.split_first_chunk::<HEADER_BYTES>()?;
                let len = usize::from(u16::from_ne_bytes([header[4], header[5]]));
                let segment = (header[1] == SEGMENTED_UDP).then_some(len);
                Some(Frame {
                    bytes,
                    is_intact: header[0] & IS_INTACT != 0 || segment.is_some(),
                    segment,
                })
            },
        )
    }
}

/// A box's connection with one LAN.
#[derive(Debug)]
pub struct Port {
    interface: u32,
    wire: Socket,
    taken: Socket,
    /// For each family a loud and a quiet one.
    senders: Vec<Socket>,
    /// Without members, a switch that snoops sends nothing of the groups here.
    _members: Vec<Socket>,
}

impl Port {
    /// Takes [the sockets](super::TapSpec::open) of an interface, and joins the groups there.
    pub fn new(interface: u32, sockets: Vec<OwnedFd>, groups: &[IpAddr]) -> io::Result<Self> {
        let mut sockets = sockets.into_iter().map(Socket::from);
        let (wire, taken) = sockets.next().zip(sockets.next()).ok_or(io::ErrorKind::InvalidData)?;
        let senders = sockets.collect();
        Ok(Self { interface, wire, taken, senders, _members: join_groups(groups, interface)? })
    }

    /// The tap on the LAN.
    pub fn wire(&self) -> BorrowedFd<'_> {
        self.wire.as_fd()
    }

    /// The tap for what this host's programs send to aliases.
    pub fn taken(&self) -> BorrowedFd<'_> {
        self.taken.as_fd()
    }

    /// The number of frames that the kernel has dropped at the taps, modulo 2^32.
    pub fn dropped(&self) -> u32 {
        let of = |tap| sys::drop_count(tap).unwrap_or(0);
        of(self.wire()).wrapping_add(of(self.taken()))
    }

    /// Sends a frame. What the kernel cannot take is lost, as on any wire.
    pub fn send_frame(&self, frame: &[u8]) {
        drop(self.wire.send_vectored(&[IoSlice::new(&[0; HEADER_BYTES]), IoSlice::new(frame)]));
    }

    /// Sends datagrams. Returns how many the kernel did not accept.
    pub fn deliver(&self, deliveries: &[Delivery<'_>]) -> u64 {
        let kind =
            |one: &Delivery<'_>| 2 * usize::from(one.to.is_ipv6()) + usize::from(one.is_quiet);
        let runs = deliveries.chunk_by(|a, b| kind(a) == kind(b));
        runs.map(|run| self.send(kind(&run[0]), run).unwrap_or(run.len() as u64)).sum()
    }

    fn send(&self, sender: usize, run: &[Delivery<'_>]) -> Option<u64> {
        let socket = self.senders.get(sender)?;
        let headers: Vec<_> = run.iter().map(udp_header).collect();
        let parts = headers
            .iter()
            .zip(run)
            .map(|(header, one)| [IoSlice::new(header), IoSlice::new(&one.bytes)]);
        let parts: Vec<_> = parts.collect();
        let all = parts.iter().zip(run).map(|(parts, one)| Outgoing {
            parts,
            to: one.to,
            from: Some((self.interface, one.source.ip())),
            ttl: one.ttl,
        });
        Some(send_all(socket.as_fd(), &all.collect::<Vec<_>>()))
    }
}

/// With IPv6 the kernel fills in the checksum. A payload that is too long is refused there, too.
fn udp_header(one: &Delivery<'_>) -> [u8; UdpHeader::LEN] {
    let length = (UdpHeader::LEN + one.bytes.len()) as u16;
    let (source_port, destination_port) = (one.source.port(), one.to.port());
    let mut header = UdpHeader { source_port, destination_port, length, checksum: 0 };
    if let (IpAddr::V4(source), IpAddr::V4(to)) = (one.source.ip(), one.to.ip()) {
        header.checksum =
            header.calc_checksum_ipv4_raw(source.octets(), to.octets(), &one.bytes).unwrap_or(0);
    }
    header.to_bytes()
}
