//! Length-delimited messages on a stream: four bytes of length, big-endian, then the message. Nothing is read ahead,
//! since other bytes follow the messages on some streams.

use serde::Serialize;
use serde::de::DeserializeOwned;
use std::io;
use std::time::Duration;
use synod_bridge::Stream;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// Writes a message.
pub async fn write_message(stream: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    // In one piece, since each write is encrypted and sent for itself.
    let mut whole = Vec::new();
    push_message(&mut whole, bytes)?;
    stream.write_all(&whole).await?;
    stream.flush().await
}

/// Appends a message to those that are written together.
pub fn push_message(messages: &mut Vec<u8>, bytes: &[u8]) -> io::Result<()> {
    let len = u32::try_from(bytes.len()).map_err(io::Error::other)?.to_be_bytes();
    messages.reserve(len.len() + bytes.len());
    messages.extend_from_slice(&len);
    messages.extend_from_slice(bytes);
    Ok(())
}

/// Whether bytes that were read ahead begin with a whole message.
pub fn has_message(bytes: &[u8]) -> bool {
    bytes
        .split_first_chunk()
        .is_some_and(|(len, rest)| rest.len() >= u32::from_be_bytes(*len) as usize)
}

/// Reads the next message, which may have up to `max_len` bytes.
pub async fn read_message(
    stream: &mut (impl AsyncRead + Unpin),
    max_len: usize,
) -> io::Result<Vec<u8>> {
    let len = read_length(stream, max_len).await?;
    // The buffer grows with the bytes that arrive, so that a length alone allocates nothing.
    let mut bytes = Vec::new();
    let read = stream.take(len as u64).read_to_end(&mut bytes).await?;
    if read < len { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(bytes) }
}

async fn read_length(stream: &mut (impl AsyncRead + Unpin), max_len: usize) -> io::Result<usize> {
    let len = stream.read_u32().await? as usize;
    if len > max_len {
        let why = format!("a message of {len} bytes exceeds the limit of {max_len}");
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    Ok(len)
}

/// Reads a message that may take long on a slow link: the timeout is for each step.
pub(super) async fn read_large(stream: &mut Stream, max_len: usize) -> io::Result<Vec<u8>> {
    let (len, mut bytes) = (with_timeout(read_length(stream, max_len)).await?, Vec::new());
    for start in (0..len).step_by(STEP_BYTES) {
        bytes.resize(len.min(start + STEP_BYTES), 0);
        with_timeout(stream.read_exact(&mut bytes[start..])).await?;
    }
    Ok(bytes)
}

/// Writes a message for [`read_large`].
pub(super) async fn write_large(stream: &mut Stream, bytes: &[u8]) -> io::Result<()> {
    let len = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    write_in_steps(stream, &[&len.to_be_bytes(), bytes].concat()).await?;
    with_timeout(stream.flush()).await
}

/// Writes bytes with a timeout for each step.
pub(super) async fn write_in_steps(stream: &mut Stream, bytes: &[u8]) -> io::Result<()> {
    for step in bytes.chunks(STEP_BYTES) {
        within(CREDIT_TIMEOUT, stream.write_all(step)).await?;
    }
    Ok(())
}

/// Receives a value of [`send_json`].
pub async fn receive_json<T: DeserializeOwned>(stream: &mut Stream) -> io::Result<T> {
    let json = with_timeout(read_message(stream, MAX_JSON_BYTES)).await?;
    Ok(serde_json::from_slice(&json)?)
}

/// Sends a value as JSON, in one message.
pub async fn send_json(stream: &mut Stream, value: &impl Serialize) -> io::Result<()> {
    let json = serde_json::to_vec(value)?;
    with_timeout(write_message(stream, &json)).await
}

/// Fails if reading or writing takes longer than [`IO_TIMEOUT`].
pub(super) async fn with_timeout<T>(io: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    within(IO_TIMEOUT, io).await
}

/// Fails if reading or writing takes longer than this.
pub(super) async fn within<T>(
    time: Duration,
    io: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    match tokio::time::timeout(time, io).await {
        Ok(done) => done,
        Err(_) => Err(io::Error::new(io::ErrorKind::TimedOut, "timed out waiting for the peer")),
    }
}

/// How long a peer may take to read or write one message.
const IO_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a step may wait to be written. By QUIC, a receiver grants more only when it has read over a megabyte.
const CREDIT_TIMEOUT: Duration = Duration::from_secs(60);
const STEP_BYTES: usize = 32 << 10;

const MAX_JSON_BYTES: usize = 1 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn messages_come_one_by_one_and_whole() {
        let mut stream = Vec::new();
        for message in [&b"first"[..], b"", b"last"] {
            write_message(&mut stream, message).await.unwrap();
        }
        assert_eq!(stream[..9], *b"\0\0\0\x05first");
        assert_eq!(
            [0, 3, 8, 9].map(|len| has_message(&stream[..len])),
            [false, false, false, true]
        );
        let mut rest = &stream[..];
        for message in [&b"first"[..], b"", b"last"] {
            assert_eq!(read_message(&mut rest, 5).await.unwrap(), message);
        }
        let kind = async |mut bytes: &[u8]| read_message(&mut bytes, 4).await.unwrap_err().kind();
        assert_eq!(kind(&stream).await, io::ErrorKind::InvalidData);
        assert_eq!(kind(&stream[13..16]).await, io::ErrorKind::UnexpectedEof);
        assert_eq!(kind(b"").await, io::ErrorKind::UnexpectedEof);
    }
}
