//! The parts of an IP packet that matter for offload.

const TCP: u8 = 6;
const UDP: u8 = 17;
const TCP_HEADER: usize = 20;
const UDP_HEADER: usize = 8;

/// A packet that the kernel should not have sent, or a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Malformed;

/// The version of IP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Version {
    V4,
    V6,
}

/// The protocol above IP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// TCP.
    Tcp,
    /// UDP.
    Udp,
}

impl Transport {
    pub(super) fn number(self) -> u8 {
        match self {
            Self::Tcp => TCP,
            Self::Udp => UDP,
        }
    }

    /// Where the checksum is in the transport's header.
    pub(super) fn checksum_at(self) -> usize {
        match self {
            Self::Tcp => 16,
            Self::Udp => 6,
        }
    }
}

/// Where the parts of a TCP or UDP packet are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Packet {
    pub(super) version: Version,
    /// The protocol above IP.
    pub transport: Transport,
    pub(super) transport_at: usize,
    /// Where the payload begins.
    pub payload_at: usize,
}

impl Packet {
    /// Finds the parts of a packet. `None` if it is not TCP or UDP, or a fragment, or has extension headers.
    pub fn parse(packet: &[u8]) -> Option<Self> {
        let (version, protocol, transport_at) = match packet.first()? >> 4 {
            4 => {
                let header = packet.get(..20)?;
                let (length, fragment) =
                    (usize::from(header[0] & 15) * 4, [header[6] & 0x3f, header[7]]);
                (length >= 20 && fragment == [0, 0]).then_some((Version::V4, header[9], length))?
            }
            6 => (Version::V6, packet.get(..40)?[6], 40),
            _ => return None,
        };
        let (transport, header) = match protocol {
            TCP => (Transport::Tcp, usize::from(packet.get(transport_at + 12)? >> 4) * 4),
            UDP => (Transport::Udp, UDP_HEADER),
            _ => return None,
        };
        let payload_at = transport_at + header;
        let is_whole = packet.len() >= payload_at;
        let is_long = transport == Transport::Udp || header >= TCP_HEADER;
        (is_whole && is_long).then_some(Self { version, transport, transport_at, payload_at })
    }

    /// Sets the lengths in the headers to that of the packet.
    pub(super) fn set_lengths(&self, packet: &mut [u8]) {
        let len = packet.len();
        let mut set = |at: usize, len: usize| {
            packet[at..at + 2].copy_from_slice(&u16::try_from(len).unwrap_or(0).to_be_bytes());
        };
        match self.version {
            Version::V4 => set(2, len),
            Version::V6 => set(4, len - 40),
        }
        if self.transport == Transport::Udp {
            set(self.transport_at + 4, len - self.transport_at);
        }
    }

    /// The length that the IP header states.
    pub(super) fn stated_len(&self, packet: &[u8]) -> usize {
        match self.version {
            Version::V4 => usize::from(word(packet, 2)),
            Version::V6 => 40 + usize::from(word(packet, 4)),
        }
    }
}

/// Reads a word of 16 bits; 0 if it is not there.
pub(super) fn word(packet: &[u8], at: usize) -> u16 {
    packet.get(at..at + 2).map_or(0, |word| u16::from_be_bytes([word[0], word[1]]))
}

/// Reads a word of 32 bits; 0 if it is not there.
pub(super) fn double(packet: &[u8], at: usize) -> u32 {
    let bytes = packet.get(at..).and_then(|rest| rest.first_chunk());
    bytes.map_or(0, |bytes| u32::from_be_bytes(*bytes))
}
