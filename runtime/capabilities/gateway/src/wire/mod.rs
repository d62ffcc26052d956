//! The messages of libp2p-websocket, in its three dialects. Pure.
//!
//! Each is one binary WebSocket message whose first byte is its type. The rest is packed fields in the dialects 1 and 1.1
//! (`packed`), and a MessagePack map in 2 (`maps`).

mod maps;
mod packed;
mod target;
#[cfg(test)]
mod tests;

use bytes::Bytes;
pub(crate) use target::Target;

/// The most data of a message or a frame.
pub(crate) const MAX_DATA: usize = 1 << 20;
/// The first message to a page: "not started". All dialects read it so, and answer with a request to start.
pub const HELLO: [u8; 2] = [0, 0];

/// A version of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dialect {
    /// Packed fields.
    One,
    /// The same, with a port in `Start`, and with [`Reply::Access`].
    OneOne,
    /// MessagePack.
    Two,
}

/// A message of a page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Request {
    /// Starts the page's host.
    Start {
        /// Where it listens; 0 for the gateway's choice.
        port: u16,
        /// Its private key; empty for the gateway's choice.
        key: String,
    },
    /// Accepts streams.
    Listen {
        /// Whether each message on them has its length before it.
        frames: bool,
        /// Their protocol.
        protocol: String,
    },
    /// Accepts no more streams.
    Stop {
        /// Whether those that were accepted stay.
        retain: bool,
        /// Their protocol.
        protocol: String,
    },
    /// Closes a stream.
    Close(u64),
    /// Writes to a stream.
    Data(u64, Bytes),
    /// Opens a stream.
    Connect {
        /// Whether each message on it has its length before it.
        frames: bool,
        /// Whether only a connection is wanted, and no stream.
        relay: bool,
        /// Its protocol.
        protocol: String,
        /// The peer, as [`Target`] reads it.
        peer: String,
    },
    /// Names peers whose IPFS trees the original would follow.
    Friends(Vec<String>),
}

/// A message to a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reply<'a> {
    /// The host has started.
    Identify {
        /// Whether peers can dial it.
        is_public: bool,
        /// Its id.
        peer: &'a str,
        /// Its addresses.
        addresses: &'a [String],
        /// Its private key.
        key: &'a str,
    },
    /// A peer has opened a stream.
    Accepted(Opened<'a>),
    /// A stream has ended, and why.
    Closed(u64, &'a str),
    /// What was read from a stream.
    Data(u64, &'a [u8]),
    /// A protocol is not accepted, and why.
    ListenRefused(&'a str, &'a str),
    /// A protocol is accepted no more.
    Stopped(&'a str),
    /// A stream was opened.
    Connected(Opened<'a>),
    /// A stream was not opened.
    Refused {
        /// The peer.
        peer: &'a str,
        /// The protocol.
        protocol: &'a str,
        /// The cause.
        why: &'a str,
    },
    /// A message of the page cannot be followed.
    Error(&'a str),
    /// A protocol is accepted.
    Listening(&'a str),
    /// Whether peers can dial the host. Not in [`Dialect::One`].
    Access(bool),
}

/// A new stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Opened<'a> {
    /// Its number among the page's streams.
    pub(crate) id: u64,
    /// The peer at its other end.
    pub(crate) peer: &'a str,
    /// Its protocol.
    pub(crate) protocol: &'a str,
}

impl Reply<'_> {
    fn kind(&self) -> u8 {
        match self {
            Self::Identify { .. } => 1,
            Self::Accepted(_) => 2,
            Self::Closed(..) => 3,
            Self::Data(..) => 4,
            Self::ListenRefused(..) => 5,
            Self::Stopped(_) => 6,
            Self::Connected(_) => 7,
            Self::Refused { .. } => 8,
            Self::Error(_) => 9,
            Self::Listening(_) => 10,
            Self::Access(_) => 11,
        }
    }
}

impl Dialect {
    /// Returns the dialect of a page by its first message, which should be [`Request::Start`].
    pub(crate) fn of(first: &[u8]) -> Self {
        let body = first.get(1..).unwrap_or_default();
        let is_base64 = |byte: &u8| byte.is_ascii_alphanumeric() || b"+/=".contains(byte);
        if maps::is_start(body) || first.first() != Some(&0) && maps::is_map(body) {
            Self::Two
        } else if body.len() < 2 || body.len() % 4 == 0 && body.iter().all(is_base64) {
            Self::One
        } else {
            Self::OneOne
        }
    }

    /// Reads a message of a page. An error says what is wrong with it.
    pub(crate) fn decode(self, message: &Bytes) -> Result<Request, String> {
        let kind = *message.first().ok_or("the message is empty")?;
        let names = ["Start", "Listen", "Stop", "Close", "Data", "Connect", "Friends"];
        let known = &names[..if self == Self::Two { 7 } else { 6 }];
        let name = known.get(usize::from(kind));
        let name = name.ok_or_else(|| format!("unknown message type {kind}"))?;
        let body = message.slice(1..);
        let request = match self {
            Self::Two => maps::decode(kind, &body),
            _ => packed::decode(self, kind, body),
        };
        request.map_err(|why| format!("{name}: {why}"))
    }

    /// Writes a message to a page.
    pub(crate) fn encode(self, reply: Reply<'_>) -> Bytes {
        let data = if let Reply::Data(_, data) = reply { data.len() } else { 0 };
        let mut out = Vec::with_capacity(data + 64);
        out.push(reply.kind());
        match self {
            Self::Two => maps::encode(reply, &mut out),
            _ => packed::encode(self, reply, &mut out),
        }
        out.into()
    }
}

/// The number for whether peers can dial a host.
fn access(is_public: bool) -> u8 {
    if is_public { 2 } else { 1 }
}
