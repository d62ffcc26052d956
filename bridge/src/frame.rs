//! The wire format of a lane: a hello from each side, then frames.
//!
//! ```text
//! hello   "SYNB"  lowest u16  highest u16  boot u64  length u16  <length bytes, ignored>
//! frame   version u8  kind u8  length u32  <length bytes>
//! ```
//! All numbers are big-endian. The form of the hello never changes, so that any two versions can detect a mismatch.
//! Later versions put additions into the ignored bytes.

use std::ops::RangeInclusive;

/// The versions of the protocol that this build speaks. Version 5 has the same messages as version 4. It says that the peer
/// knows agents which leave their cursors before events for which they have no clause.
pub const VERSIONS: RangeInclusive<u16> = 4..=5;

const MAGIC: [u8; 4] = *b"SYNB";
/// The size of a hello without additions.
pub(crate) const HELLO_BYTES: usize = 18;
/// The largest addition to a hello.
const MAX_ADDITION: usize = 1024;
pub(crate) const HEADER_BYTES: usize = 6;
const FRAME_VERSION: u8 = 1;

/// The first message of each side.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Hello {
    pub(crate) versions: RangeInclusive<u16>,
    /// A random number that a node draws when it starts: two of them for one identity are two processes.
    pub(crate) boot: u64,
}

impl Hello {
    pub(crate) fn encode(&self) -> [u8; HELLO_BYTES] {
        let mut bytes = [0; HELLO_BYTES];
        bytes[..4].copy_from_slice(&MAGIC);
        bytes[4..6].copy_from_slice(&self.versions.start().to_be_bytes());
        bytes[6..8].copy_from_slice(&self.versions.end().to_be_bytes());
        bytes[8..16].copy_from_slice(&self.boot.to_be_bytes());
        bytes
    }

    /// Returns the hello and how many bytes to skip after it, or `None` if it is malformed.
    pub(crate) fn decode(bytes: &[u8; HELLO_BYTES]) -> Option<(Self, usize)> {
        let u16_at = |at: usize| u16::from_be_bytes([bytes[at], bytes[at + 1]]);
        let mut boot = [0; 8];
        boot.copy_from_slice(&bytes[8..16]);
        let addition = usize::from(u16_at(16));
        let (lowest, highest) = (u16_at(4), u16_at(6));
        if bytes[..4] != MAGIC || lowest > highest || addition > MAX_ADDITION {
            return None;
        }
        Some((Self { versions: lowest..=highest, boot: u64::from_be_bytes(boot) }, addition))
    }

    pub(crate) fn common(&self, other: &Self) -> Option<u16> {
        let highest = *self.versions.end().min(other.versions.end());
        let lowest = *self.versions.start().max(other.versions.start());
        (lowest <= highest).then_some(highest)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A message of the user.
    Message,
    /// Acknowledges a gossip beacon: how many have arrived on this connection, as a u64.
    BeaconAck,
    /// The addresses of other peers.
    Peers,
    /// Rejects the connection, because another process with the receiver's identity is connected: its address, as
    /// text.
    Duplicate,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Header {
    pub(crate) kind: Kind,
    pub(crate) length: usize,
}

/// Why a frame was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BadFrame {
    Malformed,
    Oversized(usize),
}

impl Header {
    pub(crate) fn encode(self) -> [u8; HEADER_BYTES] {
        let kind = match self.kind {
            Kind::Message => 0,
            Kind::BeaconAck => 1,
            Kind::Peers => 2,
            Kind::Duplicate => 3,
        };
        // `Conn::send` has checked the length against a much lower limit.
        let length = u32::try_from(self.length).unwrap_or(u32::MAX).to_be_bytes();
        [FRAME_VERSION, kind, length[0], length[1], length[2], length[3]]
    }

    pub(crate) fn decode(bytes: [u8; HEADER_BYTES], max: usize) -> Result<Self, BadFrame> {
        let kind = match (bytes[0], bytes[1]) {
            (FRAME_VERSION, 0) => Kind::Message,
            (FRAME_VERSION, 1) => Kind::BeaconAck,
            (FRAME_VERSION, 2) => Kind::Peers,
            (FRAME_VERSION, 3) => Kind::Duplicate,
            _ => return Err(BadFrame::Malformed),
        };
        let length = u32::from_be_bytes([bytes[2], bytes[3], bytes[4], bytes[5]]) as usize;
        match kind {
            Kind::BeaconAck if length != 8 => Err(BadFrame::Malformed),
            _ if length > max => Err(BadFrame::Oversized(length)),
            _ => Ok(Self { kind, length }),
        }
    }
}

/// Decodes the frames of a lane from its bytes, however they are cut.
#[derive(Debug)]
pub(crate) struct FrameDecoder {
    max: usize,
    header: [u8; HEADER_BYTES],
    header_filled: usize,
    body: Option<(Header, Vec<u8>)>,
}

/// The most that is allocated for a frame before its bytes arrive, since its length is only a claim.
const MAX_PREALLOCATED: usize = 64 << 10;

impl FrameDecoder {
    pub(crate) fn new(max: usize) -> Self {
        Self { max, header: [0; HEADER_BYTES], header_filled: 0, body: None }
    }

    /// Takes bytes from the front of `input`, up to the end of the next frame, and returns the frame once it is
    /// complete.
    pub(crate) fn decode(
        &mut self,
        input: &mut &[u8],
    ) -> Result<Option<(Kind, Vec<u8>)>, BadFrame> {
        if self.body.is_none() {
            let taken = input.len().min(HEADER_BYTES - self.header_filled);
            let end = self.header_filled + taken;
            self.header[self.header_filled..end].copy_from_slice(&input[..taken]);
            self.header_filled = end;
            *input = &input[taken..];
            if end < HEADER_BYTES {
                return Ok(None);
            }
            let header = Header::decode(self.header, self.max)?;
            self.body = Some((header, Vec::with_capacity(header.length.min(MAX_PREALLOCATED))));
        }
        let Some((header, body)) = &mut self.body else {
            return Ok(None);
        };
        let taken = input.len().min(header.length - body.len());
        body.extend_from_slice(&input[..taken]);
        *input = &input[taken..];
        if body.len() < header.length {
            return Ok(None);
        }
        self.header_filled = 0;
        Ok(self.body.take().map(|(header, body)| (header.kind, body)))
    }
}

/// One of the two message streams of every connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Lane {
    /// For heartbeats, votes and acknowledgements: small messages that never wait behind others.
    Urgent,
    /// For all other messages. Larger data needs a [stream](crate::Bridge::open).
    Normal,
}

impl Lane {
    /// Both lanes, the urgent one first.
    pub const ALL: [Self; 2] = [Self::Urgent, Self::Normal];

    /// Returns the size of the largest message.
    pub const fn max_message(self) -> usize {
        match self {
            Self::Urgent => crate::limits::MAX_URGENT,
            Self::Normal => crate::limits::MAX_NORMAL,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn frame(kind: Kind, body: &[u8]) -> Vec<u8> {
        let mut bytes = Header { kind, length: body.len() }.encode().to_vec();
        bytes.extend_from_slice(body);
        bytes
    }

    #[test]
    fn the_bytes_of_version_1_are_these() {
        let hello = Hello { versions: 1..=3, boot: 0x0102_0304_0506_0708 };
        assert_eq!(hello.encode(), *b"SYNB\0\x01\0\x03\x01\x02\x03\x04\x05\x06\x07\x08\0\0");
        assert_eq!(frame(Kind::Message, b"ab"), *b"\x01\0\0\0\0\x02ab");
        assert_eq!(frame(Kind::BeaconAck, &[7; 8])[..7], *b"\x01\x01\0\0\0\x08\x07");
    }

    #[test]
    fn a_hello_reads_back_and_later_additions_are_skipped() {
        let hello = Hello { versions: 2..=9, boot: 77 };
        assert_eq!(Hello::decode(&hello.encode()), Some((hello.clone(), 0)));
        let mut later = hello.encode();
        later[17] = 5;
        assert_eq!(Hello::decode(&later), Some((hello, 5)));
    }

    #[test]
    fn versions_meet_at_the_highest_that_both_speak() {
        let of = |versions| Hello { versions, boot: 0 };
        assert_eq!(of(1..=3).common(&of(2..=5)), Some(3));
        assert_eq!(of(2..=5).common(&of(1..=3)), Some(3));
        assert_eq!(of(1..=1).common(&of(2..=2)), None);
    }

    #[test]
    fn an_oversized_frame_is_refused_before_anything_is_set_aside_for_it() {
        let mut decoder = FrameDecoder::new(100);
        let bytes = frame(Kind::Message, &[0; 101]);
        assert_eq!(decoder.decode(&mut &bytes[..]), Err(BadFrame::Oversized(101)));
    }

    #[test]
    fn a_frame_of_another_version_or_kind_is_garbage() {
        for header in [[2, 0, 0, 0, 0, 1], [1, 9, 0, 0, 0, 1], [1, 1, 0, 0, 0, 9]] {
            assert_eq!(Header::decode(header, 100), Err(BadFrame::Malformed));
        }
    }

    proptest! {
        #[test]
        fn frames_come_out_as_they_went_in_however_they_are_cut(
            bodies in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..300), 0..20),
            cut in 1usize..50,
        ) {
            let bytes: Vec<u8> = bodies.iter().flat_map(|body| frame(Kind::Message, body)).collect();
            let mut decoder = FrameDecoder::new(300);
            let mut got = Vec::new();
            for mut piece in bytes.chunks(cut) {
                while !piece.is_empty() {
                    got.extend(decoder.decode(&mut piece).unwrap().map(|(_, body)| body));
                }
            }
            prop_assert_eq!(got, bodies);
        }

        #[test]
        fn no_bytes_make_it_panic(bytes: Vec<u8>) {
            let mut decoder = FrameDecoder::new(1000);
            let mut input = &bytes[..];
            while !input.is_empty() {
                if decoder.decode(&mut input).is_err() {
                    break;
                }
            }
        }
    }
}
