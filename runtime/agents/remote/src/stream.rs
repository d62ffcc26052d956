//! The stream of a call, and idle ones for the next calls of the same peer.
//!
//! A stream carries one goal after the other, so that a call costs no negotiation.

use super::wire::MAX_BYTES;
use bytes::{Buf, BytesMut};
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_bridge::{PeerId, Stream};
use synod_net::{Net, Place};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

/// The protocol of calls.
pub const CALL: &str = "synod/call/5";
/// How long a peer may take to send its request, or to receive one.
pub(crate) const PEER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long an idle stream is kept. A server waits for twice as long.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Idle streams to one peer, at most.
const MAX_IDLE: usize = 16;
/// How long a peer may take to end a goal that was stopped.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);
/// The bytes of a length.
const PREFIX: usize = 4;

/// What the client says about its goal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Control {
    /// Asks for the next chunk of answers.
    More = 1,
    /// Ends the goal.
    Stop = 2,
}

/// A stream with messages of either side.
#[derive(Debug)]
pub struct CallStream {
    stream: Stream,
    received: BytesMut,
}

impl CallStream {
    /// Wraps a stream that was opened for calls or for a watch.
    pub fn new(stream: Stream) -> Self {
        Self { stream, received: BytesMut::new() }
    }

    /// Sends messages in one go.
    pub async fn send(&mut self, messages: &[Vec<u8>]) -> io::Result<()> {
        let len = messages.iter().map(|message| PREFIX + message.len()).sum();
        let mut bytes = Vec::with_capacity(len);
        for message in messages {
            let len = u32::try_from(message.len()).map_err(io::Error::other)?;
            bytes.extend_from_slice(&len.to_be_bytes());
            bytes.extend_from_slice(message);
        }
        self.stream.write_all(&bytes).await?;
        self.stream.flush().await
    }

    /// Receives the next message. Cancel safe.
    pub async fn receive(&mut self) -> io::Result<Vec<u8>> {
        loop {
            if let Some(message) = take_message(&mut self.received)? {
                return Ok(message);
            }
            self.fill().await?;
        }
    }

    /// Says something about the current goal.
    pub(crate) async fn control(&mut self, control: Control) -> io::Result<()> {
        self.send(&[vec![control as u8]]).await
    }

    /// Receives what the client says about the current goal. Cancel safe.
    pub async fn controlled(&mut self) -> io::Result<Control> {
        let is_stop = self.receive().await?.first() == Some(&(Control::Stop as u8));
        Ok(if is_stop { Control::Stop } else { Control::More })
    }

    async fn fill(&mut self) -> io::Result<()> {
        match self.stream.read_buf(&mut self.received).await? {
            0 => Err(io::ErrorKind::UnexpectedEof.into()),
            _ => Ok(()),
        }
    }

    /// Whether the peer has neither closed the stream nor sent anything.
    async fn is_quiet(&mut self) -> bool {
        tokio::select! {
            biased;
            _ = self.stream.read_buf(&mut self.received) => false,
            () = std::future::ready(()) => self.received.is_empty(),
        }
    }
}

/// Opens a stream whose protocol the peer [confirms](confirm). The bridge opens a stream of any name, and a node that does
/// not know the name closes it.
pub(crate) async fn open_confirmed(
    net: &Net,
    place: &Place,
    protocol: &'static str,
) -> Result<Stream, String> {
    let mut stream = net.open_to(place, protocol).await?;
    stream.read_u8().await.map_err(|e| format!("it has not confirmed {protocol}: {e}"))?;
    Ok(stream)
}

/// Tells the peer by one byte that this node knows the protocol of its stream.
pub async fn confirm(stream: &mut Stream) -> io::Result<()> {
    stream.write_u8(1).await?;
    stream.flush().await
}

/// Takes a whole message from the beginning of a buffer.
fn take_message(received: &mut BytesMut) -> io::Result<Option<Vec<u8>>> {
    let Some(prefix) = received.first_chunk::<PREFIX>() else { return Ok(None) };
    let len = u32::from_be_bytes(*prefix) as usize;
    if len > MAX_BYTES {
        let why = format!("a message of {len} bytes exceeds the limit of {MAX_BYTES}");
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    if received.len() < PREFIX + len {
        return Ok(None);
    }
    received.advance(PREFIX);
    Ok(Some(received.split_to(len).to_vec()))
}

/// Streams to peers that wait for the next call.
#[derive(Debug, Default)]
pub(crate) struct IdleStreams(Mutex<BTreeMap<PeerId, Vec<(CallStream, Instant)>>>);

impl IdleStreams {
    /// Returns a stream to a node for one call.
    pub(crate) async fn open(&self, net: &Net, place: &Place) -> Result<CallStream, String> {
        loop {
            let idle = self.lock().get_mut(&place.peer).and_then(Vec::pop);
            let Some((mut stream, since)) = idle else { break };
            if since.elapsed() < IDLE_TIMEOUT && stream.is_quiet().await {
                return Ok(stream);
            }
        }
        let opened = timeout(PEER_TIMEOUT, open_confirmed(net, place, CALL)).await;
        let stream = opened.map_err(|_| "the connection timed out".to_owned())??;
        Ok(CallStream::new(stream))
    }

    /// Keeps a stream whose goal has ended.
    pub(crate) fn keep(self: &Arc<Self>, peer: PeerId, stream: CallStream) {
        let mut all = self.lock();
        // An entry lasts as long as the task that drops its streams.
        let is_first = !all.contains_key(&peer);
        let idle = all.entry(peer).or_default();
        if idle.len() >= MAX_IDLE {
            return;
        }
        idle.push((stream, Instant::now()));
        drop(all);
        if is_first {
            tokio::spawn(Arc::clone(self).drop_old(peer));
        }
    }

    /// Drops the streams to a peer that were not used for a time, until there are none.
    async fn drop_old(self: Arc<Self>, peer: PeerId) {
        loop {
            tokio::time::sleep(IDLE_TIMEOUT).await;
            let mut all = self.lock();
            let Some(idle) = all.get_mut(&peer) else { return };
            idle.retain(|(_, since)| since.elapsed() < IDLE_TIMEOUT);
            if idle.is_empty() {
                all.remove(&peer);
                return;
            }
        }
    }

    /// Ends the goal of a stream whose client is gone.
    pub(crate) fn stop(self: &Arc<Self>, peer: PeerId, mut stream: CallStream) {
        let all = Arc::clone(self);
        tokio::spawn(async move {
            let ended = async {
                stream.control(Control::Stop).await?;
                while !super::wire::is_last(&stream.receive().await?) {}
                io::Result::Ok(())
            };
            if let Ok(Ok(())) = timeout(STOP_TIMEOUT, ended).await {
                all.keep(peer, stream);
            }
        });
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<PeerId, Vec<(CallStream, Instant)>>> {
        self.0.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_taken_whole() {
        let mut received = BytesMut::from(&b"\0\0\0\x02ab\0\0\0\x01"[..]);
        assert_eq!(take_message(&mut received).unwrap(), Some(b"ab".to_vec()));
        assert_eq!(take_message(&mut received).unwrap(), None);
        received.extend_from_slice(b"c\xff\xff\xff\xff");
        assert_eq!(take_message(&mut received).unwrap(), Some(b"c".to_vec()));
        assert_eq!(take_message(&mut received).unwrap_err().kind(), io::ErrorKind::InvalidData);
    }
}
