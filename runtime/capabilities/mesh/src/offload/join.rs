//! Putting the packets of a peer together again, as the kernel would (GRO).

use super::MAX_PACKET;
use super::checksum;
use super::header::{Gso, HEADER_BYTES, Header};
use super::packet::{Packet, Transport, Version, double, word};

const ACK: u8 = 0x10;
const PSH: u8 = 0x08;
const SEQUENCE_AT: usize = 4;
const FLAGS_AT: usize = 13;
/// Flows that are put together at the same time.
const MAX_FLOWS: usize = 8;
/// Datagrams of UDP in a super packet, at most. The kernel refuses all of a longer one (`UDP_MAX_SEGMENTS`, which is 128 in
/// later kernels).
const MAX_DATAGRAMS: usize = 64;

/// Puts packets together that arrive in one go. Packets of one flow stay in order.
#[derive(Debug)]
pub struct Joiner {
    /// Super packets that may grow, each behind room for its header.
    flows: Vec<Flow>,
    /// Buffers for the next ones.
    spare: Vec<Vec<u8>>,
    /// Whether the kernel accepts super packets of UDP.
    joins_udp: bool,
}

#[derive(Debug)]
struct Flow {
    bytes: Vec<u8>,
    of: Packet,
    /// The payload of each part but the last.
    size: usize,
    parts: usize,
    /// The last part was shorter, or the sender wants it to be delivered.
    is_complete: bool,
}

impl Joiner {
    /// Creates one for a kernel that joins datagrams of UDP, too, or not.
    pub fn new(joins_udp: bool) -> Self {
        Self { flows: Vec::new(), spare: Vec::new(), joins_udp }
    }

    /// Adds a packet. What can be written to the device now is passed to `write`: a header and a packet.
    pub fn add(&mut self, packet: &[u8], mut write: impl FnMut(&[u8])) {
        let Some(of) = Packet::parse(packet).filter(|of| self.can_join(packet, of)) else {
            self.flush_flow_of(packet, &mut write);
            return write_alone(&mut self.spare, packet, &mut write);
        };
        if let Some(n) = self.flows.iter().position(|flow| flow.is_same(packet, &of)) {
            if self.flows[n].append(packet, &of) {
                if self.flows[n].is_complete {
                    self.write_flow(n, &mut write);
                }
                return;
            }
            self.write_flow(n, &mut write);
        }
        if self.flows.len() >= MAX_FLOWS {
            self.write_flow(0, &mut write);
        }
        let mut bytes = self.spare.pop().unwrap_or_default();
        bytes.clear();
        bytes.resize(HEADER_BYTES, 0);
        bytes.extend_from_slice(packet);
        let size = packet.len() - of.payload_at;
        let is_complete = of.transport == Transport::Tcp && has_flag(packet, &of, PSH);
        self.flows.push(Flow { bytes, of, size, parts: 1, is_complete });
        if is_complete {
            self.write_flow(self.flows.len() - 1, &mut write);
        }
    }

    /// Writes all that has waited for further packets.
    pub fn flush(&mut self, mut write: impl FnMut(&[u8])) {
        while !self.flows.is_empty() {
            self.write_flow(0, &mut write);
        }
    }

    /// Whether a packet may be part of a super packet, without a loss of what it says.
    fn can_join(&self, packet: &[u8], of: &Packet) -> bool {
        let is_whole = of.stated_len(packet) == packet.len() && packet.len() > of.payload_at;
        let is_plain = match of.transport {
            Transport::Tcp => {
                let flags = packet[of.transport_at + FLAGS_AT];
                flags & !PSH == ACK
            }
            Transport::Udp => self.joins_udp && word(packet, of.transport_at + 6) != 0,
        };
        // Options of IP are rare, and a wrong checksum must stay wrong.
        let has_no_options = of.version == Version::V6 || of.transport_at == 20;
        is_whole && is_plain && has_no_options && checksum::is_right(packet, of)
    }

    /// Writes the super packet of the same flow, since a packet that cannot be joined must not overtake it.
    fn flush_flow_of(&mut self, packet: &[u8], write: &mut impl FnMut(&[u8])) {
        match Packet::parse(packet) {
            Some(of) => {
                if let Some(n) = self.flows.iter().position(|flow| flow.has_ends_of(packet, &of)) {
                    self.write_flow(n, write);
                }
            }
            // A fragment may belong to any flow.
            None => {
                while !self.flows.is_empty() {
                    self.write_flow(0, write);
                }
            }
        }
    }

    fn write_flow(&mut self, n: usize, write: &mut impl FnMut(&[u8])) {
        let mut flow = self.flows.remove(n);
        flow.finish();
        write(&flow.bytes);
        self.spare.push(flow.bytes);
    }
}

fn write_alone(spare: &mut Vec<Vec<u8>>, packet: &[u8], write: &mut impl FnMut(&[u8])) {
    let mut bytes = spare.pop().unwrap_or_default();
    bytes.clear();
    // The kernel has to check the sum by itself.
    bytes.resize(HEADER_BYTES, 0);
    bytes.extend_from_slice(packet);
    write(&bytes);
    spare.push(bytes);
}

fn has_flag(packet: &[u8], of: &Packet, flag: u8) -> bool {
    packet[of.transport_at + FLAGS_AT] & flag != 0
}

impl Flow {
    fn packet(&self) -> &[u8] {
        &self.bytes[HEADER_BYTES..]
    }

    /// Whether a packet has the same addresses and ports.
    fn has_ends_of(&self, packet: &[u8], of: &Packet) -> bool {
        let (own, at) = (self.packet(), self.of.transport_at);
        let addresses = if of.version == Version::V4 { 12..20 } else { 8..40 };
        self.of.version == of.version
            && self.of.transport == of.transport
            && own[addresses.clone()] == packet[addresses]
            && own[at..at + 4] == packet[of.transport_at..of.transport_at + 4]
    }

    /// Whether the headers are equal but for what differs between the parts of a super packet.
    fn is_same(&self, packet: &[u8], of: &Packet) -> bool {
        self.of == *of && self.has_ends_of(packet, of)
    }

    /// Adds a packet that continues the flow. Returns false if it does not.
    fn append(&mut self, packet: &[u8], of: &Packet) -> bool {
        let (own, payload) = (self.packet(), &packet[of.payload_at..]);
        let len = own.len() + payload.len();
        let is_next = match of.transport {
            Transport::Tcp => {
                let at = of.transport_at;
                let next = double(own, at + SEQUENCE_AT)
                    .wrapping_add((own.len() - self.of.payload_at) as u32);
                // Acknowledgement and window, and the options behind the checksum and the urgent pointer.
                double(packet, at + SEQUENCE_AT) == next
                    && own[at + 8..at + FLAGS_AT] == packet[at + 8..at + FLAGS_AT]
                    && own[at + 14..at + 16] == packet[at + 14..at + 16]
                    && own[at + 18..of.payload_at] == packet[at + 18..of.payload_at]
            }
            Transport::Udp => self.parts < MAX_DATAGRAMS,
        };
        let is_same_ip = match of.version {
            Version::V4 => {
                let id = word(own, 4).wrapping_add(self.parts as u16);
                own[..2] == packet[..2] && own[6..9] == packet[6..9] && word(packet, 4) == id
            }
            Version::V6 => own[..4] == packet[..4] && own[6..8] == packet[6..8],
        };
        if !is_next || !is_same_ip || payload.len() > self.size || len > MAX_PACKET {
            return false;
        }
        self.is_complete = payload.len() < self.size
            || (of.transport == Transport::Tcp && has_flag(packet, of, PSH));
        if of.transport == Transport::Tcp && has_flag(packet, of, PSH) {
            self.bytes[HEADER_BYTES + of.transport_at + FLAGS_AT] |= PSH;
        }
        self.bytes.extend_from_slice(payload);
        self.parts += 1;
        true
    }

    /// Writes the header, and makes the packet's own headers those of a super packet.
    fn finish(&mut self) {
        let of = self.of;
        let mut header = Header { headers: of.payload_at as u16, ..Header::default() };
        if self.parts > 1 {
            let packet = &mut self.bytes[HEADER_BYTES..];
            of.set_lengths(packet);
            checksum::set_ip(packet, &of);
            // The kernel computes the rest if it has to split the packet again.
            let sum = checksum::pseudo_header(packet, &of, packet.len() - of.transport_at);
            let at = of.transport_at + of.transport.checksum_at();
            packet[at..at + 2].copy_from_slice(&checksum::fold(sum).to_be_bytes());
            let gso = match (of.transport, of.version) {
                (Transport::Tcp, Version::V4) => Gso::Tcp4,
                (Transport::Tcp, Version::V6) => Gso::Tcp6,
                (Transport::Udp, _) => Gso::Udp,
            };
            header.gso = Some((gso, self.size as u16));
            header.checksum = Some((of.transport_at as u16, of.transport.checksum_at() as u16));
        }
        self.bytes[..HEADER_BYTES].copy_from_slice(&header.write());
    }
}
