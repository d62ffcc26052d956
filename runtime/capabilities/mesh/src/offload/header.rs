//! What precedes each packet on the device.

/// The size of a [`Header`] on the device.
pub const HEADER_BYTES: usize = 10;

const NEEDS_CHECKSUM: u8 = 1;
/// The kernel has checked the checksum.
const CHECKSUM_IS_VALID: u8 = 2;
const TCP_V4: u8 = 1;
const TCP_V6: u8 = 4;
const UDP: u8 = 5;
/// Set if the first segment only has the flag CWR (RFC 3168).
const ECN: u8 = 0x80;

/// How a super packet is to be split.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gso {
    /// Segments of TCP over IPv4.
    Tcp4,
    /// Segments of TCP over IPv6.
    Tcp6,
    /// Datagrams of UDP.
    Udp,
}

/// `struct virtio_net_hdr`, in the byte order of this machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Header {
    /// How to split the packet, and the bytes of payload of each part; `None` if it is an ordinary one.
    pub gso: Option<(Gso, u16)>,
    /// Where the transport's header begins, and where its checksum is in that, if the sum is still to be computed.
    pub checksum: Option<(u16, u16)>,
    /// The length of all headers, which is only a hint.
    pub headers: u16,
}

impl Header {
    /// Reads the header in front of a packet. `None` if it is too short, or of a kind that was not asked for.
    pub fn read(bytes: &[u8]) -> Option<Self> {
        let [flags, kind, rest @ ..] = bytes.first_chunk::<HEADER_BYTES>()?;
        let word = |n: usize| u16::from_ne_bytes([rest[2 * n], rest[2 * n + 1]]);
        let gso = match kind & !ECN {
            0 => None,
            TCP_V4 => Some((Gso::Tcp4, word(1))),
            TCP_V6 => Some((Gso::Tcp6, word(1))),
            UDP => Some((Gso::Udp, word(1))),
            _ => return None,
        };
        let checksum = (flags & NEEDS_CHECKSUM != 0).then(|| (word(2), word(3)));
        Some(Self { gso, checksum, headers: word(0) })
    }

    /// How many packets the one behind this header stands for, if it has so many bytes.
    pub fn parts(&self, len: usize) -> usize {
        let payload = len.saturating_sub(self.headers.into());
        self.gso.map_or(1, |(_, size)| payload.div_ceil(size.max(1).into()))
    }

    /// Writes the header.
    pub fn write(&self) -> [u8; HEADER_BYTES] {
        let mut bytes = [0; HEADER_BYTES];
        bytes[0] = if self.checksum.is_some() { NEEDS_CHECKSUM } else { CHECKSUM_IS_VALID };
        bytes[1] = match self.gso {
            None => 0,
            Some((Gso::Tcp4, _)) => TCP_V4,
            Some((Gso::Tcp6, _)) => TCP_V6,
            Some((Gso::Udp, _)) => UDP,
        };
        let (start, offset) = self.checksum.unwrap_or_default();
        let size = self.gso.map_or(0, |(_, size)| size);
        for (n, word) in [self.headers, size, start, offset].into_iter().enumerate() {
            bytes[2 + 2 * n..4 + 2 * n].copy_from_slice(&word.to_ne_bytes());
        }
        bytes
    }
}
