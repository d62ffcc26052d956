//! Frames, which the nodes of a tunnel send each other: several datagrams with their capturing node and sequence
//! numbers.
//!
//! A frame is a CBOR sequence (RFC 8742), whose grammar is in `frame.cddl`: a head, then datagrams, of which a stream's
//! first frame has none. The first datagram has the head's sequence number, and the others follow. The pair (boot,
//! sequence) identifies a datagram of a node for ever; payloads are never compared. The parser accepts any bytes, and
//! copies nothing.
//!
//! All datagrams of a frame are of one IP version, which the version of the frame tells.

use super::MAX_NAME_BYTES;
use crate::join::MAX_DATAGRAM_BYTES;
use ciborium_ll::{Decoder, Encoder, Header};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// The version of frames without datagrams.
const EMPTY: u8 = 1;
/// The versions of frames with datagrams.
const IPV4: u8 = 3;
const IPV6: u8 = 4;
/// Datagrams in a frame, at most.
pub const MAX_FRAME_DATAGRAMS: usize = 512;
/// A frame of this size is full.
const FULL_BYTES: usize = 64 << 10;
/// Bytes of a frame's head, and of a datagram without its payload, at most.
const MAX_HEAD_BYTES: usize = 64 + MAX_NAME_BYTES;
const MAX_WRAPPING_BYTES: usize = 48;
/// Bytes of a frame, at most: the largest datagram can follow if the frame is almost full.
pub const MAX_FRAME_BYTES: usize =
    MAX_HEAD_BYTES + FULL_BYTES + MAX_DATAGRAM_BYTES + MAX_WRAPPING_BYTES;

/// Bytes of a frame with one datagram, at most.
pub const MAX_SINGLE_BYTES: usize = MAX_HEAD_BYTES + MAX_DATAGRAM_BYTES + MAX_WRAPPING_BYTES;

/// The head of a frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head<'a> {
    /// The virtual address of the node that captured the datagrams.
    pub capturer: Ipv4Addr,
    /// A number that is greater after each restart of that node.
    pub boot: u64,
    /// The tunnel's name.
    pub tunnel: &'a str,
    /// The sequence number of the first datagram.
    pub sequence: u64,
}

/// A datagram in a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Carried<'a> {
    /// The source, as the capturing node knows it.
    pub source: SocketAddr,
    /// The destination: a group of the tunnel, or a source on the receiver's side if this is a reply.
    pub to: SocketAddr,
    /// The payload, which may be empty.
    pub bytes: &'a [u8],
    /// The time-to-live or hop limit that it was sent with.
    pub ttl: u8,
}

/// A parsed frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame<'a> {
    /// The head.
    pub head: Head<'a>,
    /// The datagrams.
    pub datagrams: Vec<Carried<'a>>,
}

/// The reason why bytes are not a valid frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The frame has an unknown version.
    #[error("unsupported frame version {0}: this node supports {EMPTY}, {IPV4} and {IPV6}")]
    Version(u64),
    /// The bytes at this offset do not match the grammar.
    #[error("malformed frame at byte {0}")]
    Malformed(usize),
    /// A limit is exceeded.
    #[error("a frame with more than {bound} {of}")]
    TooMany {
        /// The limit.
        bound: usize,
        /// What it limits.
        of: &'static str,
    },
}

/// An encoder of frames.
#[derive(Debug)]
pub struct FrameWriter {
    bytes: Vec<u8>,
    datagrams: usize,
    /// The sequence number of the next datagram.
    next: u64,
}

impl FrameWriter {
    /// Creates a frame without datagrams.
    pub fn new(head: &Head<'_>) -> Self {
        let mut bytes = Vec::with_capacity(MAX_HEAD_BYTES);
        push(&mut bytes, Header::Array(Some(5)));
        push(&mut bytes, Header::Positive(EMPTY.into()));
        push_bytes(&mut bytes, &head.capturer.octets());
        push(&mut bytes, Header::Positive(head.boot));
        push(&mut bytes, Header::Text(Some(head.tunnel.len())));
        bytes.extend_from_slice(head.tunnel.as_bytes());
        push(&mut bytes, Header::Positive(head.sequence));
        Self { bytes, datagrams: 0, next: head.sequence }
    }

    /// Appends a datagram.
    pub fn push(&mut self, carried: &Carried<'_>) {
        push(&mut self.bytes, Header::Array(Some(4)));
        push_address(&mut self.bytes, carried.source);
        push_address(&mut self.bytes, carried.to);
        push_bytes(&mut self.bytes, carried.bytes);
        push(&mut self.bytes, Header::Positive(carried.ttl.into()));
        self.bytes[VERSION_AT] = version_of(carried);
        self.datagrams += 1;
        self.next = self.next.wrapping_add(1);
    }

    /// Whether a datagram with this number can be the next one, if the frame may have `most` bytes. The largest
    /// datagram fits into an empty frame if that is [`MAX_SINGLE_BYTES`].
    pub fn has_room(&self, sequence: u64, carried: &Carried<'_>, most: usize) -> bool {
        let is_same_version = self.is_empty() || self.bytes[VERSION_AT] == version_of(carried);
        is_same_version
            && sequence == self.next
            && self.bytes.len() + MAX_WRAPPING_BYTES + carried.bytes.len() <= most
    }

    /// Whether the frame is full.
    pub fn is_full(&self) -> bool {
        self.bytes.len() >= FULL_BYTES || self.datagrams >= MAX_FRAME_DATAGRAMS
    }

    /// The number of datagrams.
    pub fn len(&self) -> usize {
        self.datagrams
    }

    /// Whether there are no datagrams.
    pub fn is_empty(&self) -> bool {
        self.datagrams == 0
    }

    /// The encoded frame.
    pub fn into_vec(self) -> Vec<u8> {
        self.bytes
    }
}

fn version_of(carried: &Carried<'_>) -> u8 {
    if carried.to.is_ipv6() { IPV6 } else { IPV4 }
}

/// Splits a frame into frames of at most `most` bytes. A datagram that is too large for that gets a frame of its own.
pub fn split_frame(bytes: &[u8], most: usize) -> Result<Vec<FrameWriter>, FrameError> {
    let Frame { head, datagrams } = read_frame(bytes)?;
    let mut parts: Vec<FrameWriter> = Vec::new();
    for (carried, sequence) in datagrams.iter().zip(head.sequence..) {
        let last = parts.pop_if(|last| last.has_room(sequence, carried, most));
        let mut part = last.unwrap_or_else(|| FrameWriter::new(&Head { sequence, ..head }));
        part.push(carried);
        parts.push(part);
    }
    Ok(parts)
}

impl Frame<'_> {
    /// Whether another frame continues this one, so that their datagrams can be delivered together.
    pub fn is_continued_by(&self, next: &Frame<'_>) -> bool {
        let is_ipv6 = |frame: &Frame<'_>| frame.datagrams.first().map(|first| first.to.is_ipv6());
        let sequence = self.head.sequence + self.datagrams.len() as u64;
        next.head == Head { sequence, ..self.head }
            && is_ipv6(self) == is_ipv6(next)
            && self.datagrams.len() + next.datagrams.len() <= MAX_FRAME_DATAGRAMS
    }
}

/// Parses a frame.
pub fn read_frame(bytes: &[u8]) -> Result<Frame<'_>, FrameError> {
    if bytes.len() > MAX_FRAME_BYTES {
        return Err(FrameError::TooMany { bound: MAX_FRAME_BYTES, of: "bytes" });
    }
    let mut r = Reader { bytes, at: 0 };
    r.array(5)?;
    let version = r.uint()?;
    let Ok(version @ (EMPTY | IPV4 | IPV6)) = u8::try_from(version) else {
        return Err(FrameError::Version(version));
    };
    let is_ipv6 = version == IPV6;
    let capturer = Ipv4Addr::from(r.fixed::<4>()?);
    let boot = r.uint()?;
    let tunnel = r.text(MAX_NAME_BYTES)?;
    let sequence = r.uint()?;
    let mut datagrams = Vec::new();
    while r.at < bytes.len() {
        if datagrams.len() == MAX_FRAME_DATAGRAMS {
            return Err(FrameError::TooMany { bound: MAX_FRAME_DATAGRAMS, of: "datagrams" });
        }
        r.array(4)?;
        let (source, to) = (r.address(is_ipv6)?, r.address(is_ipv6)?);
        let bytes = r.bytes(MAX_DATAGRAM_BYTES)?;
        let ttl = r.byte()?;
        datagrams.push(Carried { source, to, bytes, ttl });
    }
    // The sequence number after the last datagram must not overflow.
    let last = sequence.checked_add(datagrams.len() as u64);
    if last.is_none() || (version == EMPTY) != datagrams.is_empty() {
        return Err(FrameError::Malformed(r.at));
    }
    Ok(Frame { head: Head { capturer, boot, tunnel, sequence }, datagrams })
}

fn push(bytes: &mut Vec<u8>, header: Header) {
    let Ok(()) = Encoder::from(bytes).push(header);
}

fn push_bytes(bytes: &mut Vec<u8>, content: &[u8]) {
    push(bytes, Header::Bytes(Some(content.len())));
    bytes.extend_from_slice(content);
}

/// The offset of the version, which is one byte after the head of the first array.
const VERSION_AT: usize = 1;

fn push_address(bytes: &mut Vec<u8>, address: SocketAddr) {
    let (v4, v6);
    let ip: &[u8] = match address.ip() {
        IpAddr::V4(ip) => {
            v4 = ip.octets();
            &v4
        }
        IpAddr::V6(ip) => {
            v6 = ip.octets();
            &v6
        }
    };
    push(bytes, Header::Bytes(Some(ip.len() + 2)));
    bytes.extend_from_slice(ip);
    bytes.extend_from_slice(&address.port().to_be_bytes());
}

struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl<'a> Reader<'a> {
    /// Parses an item's head, which must be as short as possible, so that equal frames have equal bytes.
    fn head(&mut self) -> Result<Header, FrameError> {
        let mut decoder = Decoder::from(self.bytes.get(self.at..).unwrap_or_default());
        let header = decoder.pull().map_err(|_| FrameError::Malformed(self.at))?;
        let argument = match header {
            Header::Positive(n) => n,
            Header::Array(Some(n)) | Header::Bytes(Some(n)) | Header::Text(Some(n)) => n as u64,
            _ => return self.malformed(),
        };
        let shortest = match argument {
            0..24 => 1,
            24..=0xff => 2,
            0x100..=0xffff => 3,
            0x1_0000..=0xffff_ffff => 5,
            _ => 9,
        };
        if decoder.offset() != shortest {
            return self.malformed();
        }
        self.at += shortest;
        Ok(header)
    }

    fn malformed<T>(&self) -> Result<T, FrameError> {
        Err(FrameError::Malformed(self.at))
    }

    fn array(&mut self, len: usize) -> Result<(), FrameError> {
        if self.head()? == Header::Array(Some(len)) { Ok(()) } else { self.malformed() }
    }

    fn uint(&mut self) -> Result<u64, FrameError> {
        match self.head()? {
            Header::Positive(n) => Ok(n),
            _ => self.malformed(),
        }
    }

    fn byte(&mut self) -> Result<u8, FrameError> {
        u8::try_from(self.uint()?).or_else(|_| self.malformed())
    }

    fn text(&mut self, bound: usize) -> Result<&'a str, FrameError> {
        let Header::Text(Some(len)) = self.head()? else { return self.malformed() };
        let bytes = self.take(len, bound, "bytes in a name")?;
        std::str::from_utf8(bytes).or_else(|_| self.malformed())
    }

    fn bytes(&mut self, bound: usize) -> Result<&'a [u8], FrameError> {
        let Header::Bytes(Some(len)) = self.head()? else { return self.malformed() };
        self.take(len, bound, "bytes in a datagram")
    }

    fn fixed<const N: usize>(&mut self) -> Result<[u8; N], FrameError> {
        self.bytes(N)?.try_into().or_else(|_| self.malformed())
    }

    fn address(&mut self, is_ipv6: bool) -> Result<SocketAddr, FrameError> {
        let at = self.at;
        let bytes = self.bytes(if is_ipv6 { 18 } else { 6 })?;
        let found = bytes.split_last_chunk().and_then(|(ip, port)| {
            let ip = match is_ipv6 {
                true => Ipv6Addr::from(<[u8; 16]>::try_from(ip).ok()?).into(),
                false => Ipv4Addr::from(<[u8; 4]>::try_from(ip).ok()?).into(),
            };
            Some(SocketAddr::new(ip, u16::from_be_bytes(*port)))
        });
        found.ok_or(FrameError::Malformed(at))
    }

    fn take(&mut self, len: usize, bound: usize, of: &'static str) -> Result<&'a [u8], FrameError> {
        if len > bound {
            return Err(FrameError::TooMany { bound, of });
        }
        let end = self.at + len;
        let Some(bytes) = self.bytes.get(self.at..end) else { return self.malformed() };
        self.at = end;
        Ok(bytes)
    }
}

#[cfg(test)]
#[path = "frame_tests.rs"]
mod tests;
