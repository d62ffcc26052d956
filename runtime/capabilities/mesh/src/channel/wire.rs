//! The packets of a channel. Integers are big-endian.
//!
//! ```text
//! kind u8, number u64, then by kind:
//!   0 messages   for each: length u16, bytes
//!   1 piece      see `pieces`
//!   2 ack        of the packet with that number: received u32, capacity u32
//!   3 count      nothing: it follows the [paced](super::pacer) packet with that number
//!   4 counted    as an ack, of paced packets
//! ```
//!
//! 128 is added to the kind to ask for an acknowledgement. Packets of other kinds are ignored.

pub(super) const HEAD_BYTES: usize = 9;
pub(super) const LENGTH_BYTES: usize = 2;
const MESSAGES: u8 = 0;
const PIECE: u8 = 1;
const ACK: u8 = 2;
const COUNT: u8 = 3;
const COUNTED: u8 = 4;
const WANTS_ACK: u8 = 128;

#[derive(Debug)]
pub(super) enum Packet<'a> {
    Data { number: u64, wants_ack: bool, body: Body<'a> },
    Ack(Ack),
    Count(u64),
    Counted(Ack),
}

#[derive(Debug)]
pub(super) enum Body<'a> {
    Messages(Vec<&'a [u8]>),
    Piece(&'a [u8]),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Ack {
    pub(super) number: u64,
    /// How many packets have arrived in all. It wraps around.
    pub(super) received: u32,
    /// How many packets can wait in the receiver's socket.
    pub(super) capacity: u32,
}

impl<'a> Packet<'a> {
    pub(super) fn read(packet: &'a [u8]) -> Option<Self> {
        let (kind, rest) = packet.split_first()?;
        let (number, mut rest) = rest.split_first_chunk()?;
        let number = u64::from_be_bytes(*number);
        let body = match kind & !WANTS_ACK {
            MESSAGES => {
                let mut messages = Vec::new();
                while let Some((len, after)) = rest.split_first_chunk() {
                    let (message, after) =
                        after.split_at_checked(u16::from_be_bytes(*len).into())?;
                    messages.push(message);
                    rest = after;
                }
                Body::Messages(messages)
            }
            PIECE => Body::Piece(rest),
            COUNT => return Some(Self::Count(number)),
            kind @ (ACK | COUNTED) => {
                let (received, rest) = rest.split_first_chunk()?;
                let [received, capacity] =
                    [*received, *rest.first_chunk()?].map(u32::from_be_bytes);
                let ack = Ack { number, received, capacity };
                return Some(if kind == ACK { Self::Ack(ack) } else { Self::Counted(ack) });
            }
            _ => return None,
        };
        Some(Self::Data { number, wants_ack: kind & WANTS_ACK != 0, body })
    }
}

impl Ack {
    pub(super) fn encode(self) -> Vec<u8> {
        self.encode_as(ACK)
    }

    /// Returns it as the answer to [`count`].
    pub(super) fn encode_counted(self) -> Vec<u8> {
        self.encode_as(COUNTED)
    }

    fn encode_as(self, kind: u8) -> Vec<u8> {
        let counts = [self.received.to_be_bytes(), self.capacity.to_be_bytes()];
        packet(kind, self.number, false, counts.as_flattened())
    }
}

/// Asks how many paced packets have arrived.
pub(super) fn count(number: u64) -> Vec<u8> {
    packet(COUNT, number, false, &[])
}

/// Whether a packet is such a question, or its answer.
pub(super) fn is_of_pacer(packet: &[u8]) -> bool {
    matches!(packet.first(), Some(&(COUNT | COUNTED)))
}

/// Begins a packet of whole messages.
pub(super) fn messages(number: u64, wants_ack: bool) -> Vec<u8> {
    packet(MESSAGES, number, wants_ack, &[])
}

pub(super) fn add_message(packet: &mut Vec<u8>, message: &[u8]) {
    packet.extend_from_slice(&(message.len() as u16).to_be_bytes());
    packet.extend_from_slice(message);
}

pub(super) fn piece(number: u64, wants_ack: bool, piece: &[u8]) -> Vec<u8> {
    packet(PIECE, number, wants_ack, piece)
}

fn packet(kind: u8, number: u64, wants_ack: bool, body: &[u8]) -> Vec<u8> {
    let kind = if wants_ack { kind | WANTS_ACK } else { kind };
    [&[kind][..], &number.to_be_bytes(), body].concat()
}
