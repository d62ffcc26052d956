//! What the nodes of a tunnel say by UDP beside frames. It keeps them peers while they have no connection, and so no
//! records of each other.
//!
//! ```text
//! signal   kind u8, flags u8 (1: the sender is a box, 2: it has a key), with a key its proof in 32 bytes, the tunnel's name
//! ```
//!
//! No frame begins with the byte of a kind.

use super::key::Proof;

/// The sequence number that makes a frame without datagrams a [marker](super::way).
pub(super) const MARKER: u64 = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Does the tunnel accept this node's frames by UDP?
    Question = 0,
    /// It does.
    Answer = 1,
    /// It has delivered all frames of the stream up to the marker.
    Marked = 2,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Signal<'a> {
    pub(super) kind: Kind,
    pub(super) is_box: bool,
    pub(super) proof: Option<Proof>,
    pub(super) tunnel: &'a str,
}

impl<'a> Signal<'a> {
    pub(super) fn read(bytes: &'a [u8]) -> Option<Self> {
        let (&[kind, flags], rest) = bytes.split_first_chunk()?;
        let kind = *[Kind::Question, Kind::Answer, Kind::Marked].get(usize::from(kind))?;
        let (proof, name) = match flags & 2 {
            0 => (None, rest),
            _ => rest.split_first_chunk().map(|(it, name)| (Some(Proof::from_bytes(*it)), name))?,
        };
        Some(Self { kind, is_box: flags & 1 != 0, proof, tunnel: str::from_utf8(name).ok()? })
    }

    pub(super) fn encode(self) -> Vec<u8> {
        let flags = u8::from(self.is_box) | (u8::from(self.proof.is_some()) << 1);
        let proof = self.proof.as_ref().map_or(&[][..], |it| it.as_bytes());
        [&[self.kind as u8, flags], proof, self.tunnel.as_bytes()].concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bytes_of_signals_stay_as_they_are() {
        for (kind, bytes) in [
            (Kind::Question, b"\0\x01t"),
            (Kind::Answer, b"\x01\x01t"),
            (Kind::Marked, b"\x02\x01t"),
        ] {
            let signal = Signal { kind, is_box: true, proof: None, tunnel: "t" };
            assert_eq!((Signal::read(bytes), signal.encode()), (Some(signal), bytes.to_vec()));
        }
        let proof = Some(Proof::from_bytes([7; 32]));
        let signal = Signal { kind: Kind::Question, is_box: false, proof, tunnel: "t" };
        let bytes = [&[0, 2][..], &[7; 32], b"t"].concat();
        assert_eq!((Signal::read(&bytes), signal.encode()), (Some(signal), bytes.clone()));
        for other in [&b""[..], b"\0", b"\0\x02t", b"\x03\0t", b"\0\0\xff", b"\x85\x01"] {
            assert_eq!(Signal::read(other), None);
        }
    }
}
