//! The messages of libp2p's rendezvous protocol, as its `rpc.proto` has them. Each follows its length, as a varint.
//!
//! Namespaces are bytes here, so that one that is no UTF-8 can be refused in words.

use futures_util::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use prost::Message as _;
use std::io;
use synod_bridge::raw::StreamProtocol;

pub(crate) const PROTOCOL: StreamProtocol = StreamProtocol::new("/rendezvous/1.0.0");
/// The bytes of the longest length that is read: 28 bits are more than any message may have.
const MAX_LENGTH_BYTES: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub(crate) enum Type {
    Register = 0,
    RegisterResponse = 1,
    Unregister = 2,
    Discover = 3,
    DiscoverResponse = 4,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub(crate) enum Status {
    Ok = 0,
    InvalidNamespace = 100,
    InvalidSignedPeerRecord = 101,
    InvalidTtl = 102,
    InvalidCookie = 103,
    NotAuthorized = 200,
    InternalError = 300,
    Unavailable = 400,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Message {
    #[prost(enumeration = "Type", optional, tag = "1")]
    pub(crate) kind: Option<i32>,
    #[prost(message, optional, tag = "2")]
    pub(crate) register: Option<Register>,
    #[prost(message, optional, tag = "3")]
    pub(crate) register_response: Option<RegisterResponse>,
    #[prost(message, optional, tag = "4")]
    pub(crate) unregister: Option<Unregister>,
    #[prost(message, optional, tag = "5")]
    pub(crate) discover: Option<Discover>,
    #[prost(message, optional, tag = "6")]
    pub(crate) discover_response: Option<DiscoverResponse>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Register {
    #[prost(bytes = "vec", optional, tag = "1")]
    pub(crate) namespace: Option<Vec<u8>>,
    #[prost(bytes = "vec", optional, tag = "2")]
    pub(crate) record: Option<Vec<u8>>,
    /// In seconds.
    #[prost(uint64, optional, tag = "3")]
    pub(crate) ttl: Option<u64>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct RegisterResponse {
    #[prost(enumeration = "Status", optional, tag = "1")]
    pub(crate) status: Option<i32>,
    #[prost(string, optional, tag = "2")]
    pub(crate) text: Option<String>,
    #[prost(uint64, optional, tag = "3")]
    pub(crate) ttl: Option<u64>,
}

/// Its field `id` is left out: a peer unregisters nobody but itself.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Unregister {
    #[prost(bytes = "vec", optional, tag = "1")]
    pub(crate) namespace: Option<Vec<u8>>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Discover {
    #[prost(bytes = "vec", optional, tag = "1")]
    pub(crate) namespace: Option<Vec<u8>>,
    #[prost(uint64, optional, tag = "2")]
    pub(crate) limit: Option<u64>,
    #[prost(bytes = "vec", optional, tag = "3")]
    pub(crate) cookie: Option<Vec<u8>>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct DiscoverResponse {
    #[prost(message, repeated, tag = "1")]
    pub(crate) registrations: Vec<Register>,
    #[prost(bytes = "vec", optional, tag = "2")]
    pub(crate) cookie: Option<Vec<u8>>,
    #[prost(enumeration = "Status", optional, tag = "3")]
    pub(crate) status: Option<i32>,
    #[prost(string, optional, tag = "4")]
    pub(crate) text: Option<String>,
}

impl Message {
    /// Returns a message of a type, without its body.
    pub(crate) fn of(kind: Type) -> Self {
        Self { kind: Some(kind.into()), ..Self::default() }
    }
}

pub(crate) fn invalid(why: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why.into())
}

/// Reads a message of at most `max` bytes. Returns `None` if the stream ends before one begins.
pub(crate) async fn read(
    stream: &mut (impl AsyncRead + Unpin),
    max: usize,
) -> io::Result<Option<Message>> {
    let Some(length) = read_length(stream).await? else { return Ok(None) };
    if length > max {
        return Err(invalid(format!("a message of {length} bytes exceeds the limit of {max}")));
    }
    let mut bytes = vec![0; length];
    stream.read_exact(&mut bytes).await?;
    Message::decode(&*bytes).map(Some).map_err(|e| invalid(e.to_string()))
}

async fn read_length(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<usize>> {
    let (mut length, mut byte) = (0, [0]);
    for n in 0..MAX_LENGTH_BYTES {
        if stream.read(&mut byte).await? == 0 {
            return if n == 0 { Ok(None) } else { Err(io::ErrorKind::UnexpectedEof.into()) };
        }
        length |= usize::from(byte[0] & 0x7f) << (7 * n);
        if byte[0] < 0x80 {
            return Ok(Some(length));
        }
    }
    Err(invalid("invalid length prefix of a message"))
}

pub(crate) async fn write(
    stream: &mut (impl AsyncWrite + Unpin),
    message: &Message,
) -> io::Result<()> {
    stream.write_all(&message.encode_length_delimited_to_vec()).await?;
    stream.flush().await
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use proptest::prelude::*;

    fn read_now(bytes: &mut &[u8], max: usize) -> io::Result<Option<Message>> {
        read(bytes, max).now_or_never().unwrap()
    }

    proptest! {
        #[test]
        fn no_bytes_make_it_panic(bytes: Vec<u8>) {
            drop(read_now(&mut &*bytes, 1024));
            let framed = [&[bytes.len() as u8 & 0x7f][..], &bytes].concat();
            drop(read_now(&mut &*framed, 1024));
        }

        #[test]
        fn a_message_is_read_whole_or_not_at_all(
            namespace: Option<Vec<u8>>, record: Option<Vec<u8>>, ttl: Option<u64>, cut: prop::sample::Index,
        ) {
            let register = Some(Register { namespace, record, ttl });
            let message = Message { register, ..Message::of(Type::Register) };
            let mut bytes = Vec::new();
            write(&mut bytes, &message).now_or_never().unwrap().unwrap();
            let (length, mut rest) = (message.encoded_len(), &*bytes);
            prop_assert_eq!(read_now(&mut rest, length).unwrap(), Some(message));
            prop_assert_eq!(read_now(&mut rest, length).unwrap(), None);
            prop_assert!(read_now(&mut &*bytes, length - 1).is_err());
            let cut = 1 + cut.index(bytes.len() - 1);
            prop_assert!(read_now(&mut &bytes[..cut], length).is_err());
        }
    }
}
