//! The state that a connection's tasks, the swarm and the user share.

use crate::address;
use crate::budget::{Budget, Permit};
use crate::frame::{HEADER_BYTES, Header, Kind, Lane};
use crate::limits::{Limits, MAX_STREAM_REQUESTS};
use crate::lock::lock;
use crate::stats::Traffic;
use crate::stream::Stream;
use libp2p::futures::task::AtomicWaker;
use libp2p::multiaddr::Protocol;
use libp2p::swarm::ConnectionId;
use libp2p::{Multiaddr, PeerId};
use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::atomic::{AtomicU8, AtomicU16, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, RwLock};
use std::time::{Duration, Instant};
use tokio::sync::{Notify, oneshot};

/// Queued messages are put together into one write until it has this size.
const WRITE_BYTES: usize = 64 << 10;

/// Why a message was not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SendError {
    /// The peer is not connected.
    #[error("{0} is not connected")]
    NotConnected(PeerId),
    /// The queue is full.
    #[error("the queue to {peer} is full: {free} bytes are free")]
    Full {
        /// The peer.
        peer: PeerId,
        /// The free bytes.
        free: usize,
    },
    /// The message is too large for the lane.
    #[error("a message of {length} bytes is over the lane's bound of {max}: open a stream for it")]
    TooLarge {
        /// Its length.
        length: usize,
        /// The maximum.
        max: usize,
    },
}

/// Why a stream was not opened.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OpenError {
    /// The peer is not connected.
    #[error("{0} is not connected")]
    NotConnected(PeerId),
    /// This node has too many streams open to the peer.
    #[error("too many streams are open to {0}")]
    TooMany(PeerId),
    /// The peer allows no more streams.
    #[error("the peer has too many streams open: try again later")]
    Busy,
    /// The name is empty or too long.
    #[error("a stream's name has 1 to {} bytes", crate::limits::MAX_NAME)]
    Name,
    /// The connection failed.
    #[error("the stream could not be opened: {0}")]
    Failed(String),
}

#[derive(Debug)]
pub(crate) struct StreamRequest {
    pub(crate) name: String,
    pub(crate) permit: Permit,
    pub(crate) reply: oneshot::Sender<Result<Stream, OpenError>>,
}

/// What may be sent and received on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConnState {
    /// Nothing, until the user has got [`Event::Connected`](crate::Event::Connected).
    Pending,
    /// Everything.
    Open,
    /// Only the reason for which the peer is rejected is sent.
    Rejected,
}

#[derive(Debug)]
pub(crate) struct Conn {
    pub(crate) id: ConnectionId,
    pub(crate) peer: PeerId,
    pub(crate) address: Multiaddr,
    pub(crate) inbound: bool,
    pub(crate) since: Instant,
    pub(crate) out: [SendQueue; 2],
    pub(crate) inflow: [Arc<Budget>; 2],
    pub(crate) streams_in: Arc<Budget>,
    streams_out: Arc<Budget>,
    stream_requests: Mutex<VecDeque<StreamRequest>>,
    /// Wakes the connection's handler, which opens streams.
    pub(crate) waker: AtomicWaker,
    /// Wakes the task of the lanes, which moves messages.
    pub(crate) lanes_waker: AtomicWaker,
    state: AtomicU8,
    pub(crate) boot: AtomicU64,
    /// The highest version of the protocol that the peer speaks; 0 until it has said so.
    pub(crate) version: AtomicU16,
    /// What the peer calls its program, once it has said so.
    pub(crate) program: OnceLock<String>,
    /// The address of the relay that it goes through, if it does.
    pub(crate) relay: OnceLock<Multiaddr>,
    /// The last round trip in microseconds; 0 if none was measured.
    pub(crate) rtt: AtomicU64,
    pub(crate) traffic: Arc<Traffic>,
}

impl Conn {
    pub(crate) fn new(
        id: ConnectionId,
        peer: PeerId,
        address: Multiaddr,
        inbound: bool,
        limits: &Limits,
    ) -> Arc<Self> {
        Arc::new(Self {
            id,
            peer,
            address,
            inbound,
            since: Instant::now(),
            out: [SendQueue::new(limits.queue_urgent), SendQueue::new(limits.queue_normal)],
            inflow: [Budget::new(limits.inflow_urgent), Budget::new(limits.inflow_normal)],
            streams_in: Budget::new(limits.streams_per_peer),
            streams_out: Budget::new(limits.streams_per_peer),
            stream_requests: Mutex::default(),
            waker: AtomicWaker::new(),
            lanes_waker: AtomicWaker::new(),
            state: AtomicU8::new(ConnState::Pending as u8),
            boot: AtomicU64::new(0),
            version: AtomicU16::new(0),
            program: OnceLock::new(),
            relay: OnceLock::new(),
            rtt: AtomicU64::new(0),
            traffic: Arc::default(),
        })
    }

    pub(crate) fn send(&self, lane: Lane, kind: Kind, bytes: Vec<u8>) -> Result<(), SendError> {
        let max = lane.max_message();
        if bytes.len() > max {
            return Err(SendError::TooLarge { length: bytes.len(), max });
        }
        self.out[lane as usize].push(self.peer, kind, bytes)?;
        self.lanes_waker.wake();
        Ok(())
    }

    pub(crate) fn request_stream(
        &self,
        name: String,
        reply: oneshot::Sender<Result<Stream, OpenError>>,
    ) -> Result<(), OpenError> {
        let permit = self.streams_out.try_acquire(1).ok_or(OpenError::TooMany(self.peer))?;
        let mut requests = lock(&self.stream_requests);
        if requests.len() >= MAX_STREAM_REQUESTS {
            return Err(OpenError::TooMany(self.peer));
        }
        requests.push_back(StreamRequest { name, permit, reply });
        drop(requests);
        self.waker.wake();
        Ok(())
    }

    pub(crate) fn stream(&self, inner: libp2p::Stream, permit: Permit) -> Stream {
        Stream::new(inner, self.peer, Arc::clone(&self.traffic), permit)
    }

    pub(crate) fn next_stream_request(&self) -> Option<StreamRequest> {
        lock(&self.stream_requests).pop_front()
    }

    pub(crate) fn state(&self) -> ConnState {
        match self.state.load(Ordering::Acquire) {
            pending if pending == ConnState::Pending as u8 => ConnState::Pending,
            open if open == ConnState::Open as u8 => ConnState::Open,
            _ => ConnState::Rejected,
        }
    }

    pub(crate) fn set_state(&self, state: ConnState) {
        self.state.store(state as u8, Ordering::Release);
        self.waker.wake();
        self.lanes_waker.wake();
    }

    /// Closes the queues. Returns how many messages they still had.
    pub(crate) fn close(&self) -> u64 {
        lock(&self.stream_requests).clear();
        self.out.iter().map(SendQueue::close).sum()
    }
}

/// The messages of a lane that wait to be written.
#[derive(Debug)]
pub(crate) struct SendQueue {
    queue: Mutex<Queue>,
    max: usize,
}

#[derive(Debug, Default)]
struct Queue {
    frames: VecDeque<(Kind, Vec<u8>)>,
    bytes: usize,
    is_closed: bool,
}

impl SendQueue {
    fn new(max: usize) -> Self {
        Self { queue: Mutex::default(), max }
    }

    fn push(&self, peer: PeerId, kind: Kind, bytes: Vec<u8>) -> Result<(), SendError> {
        let mut queue = lock(&self.queue);
        if queue.is_closed {
            return Err(SendError::NotConnected(peer));
        }
        let size = bytes.len() + HEADER_BYTES;
        // An empty queue accepts any message, however low the limit.
        if !queue.frames.is_empty() && queue.bytes + size > self.max {
            let free = self.max.saturating_sub(queue.bytes + HEADER_BYTES);
            return Err(SendError::Full { peer, free });
        }
        queue.bytes += size;
        queue.frames.push_back((kind, bytes));
        Ok(())
    }

    pub(crate) fn free(&self) -> usize {
        self.max.saturating_sub(lock(&self.queue).bytes + HEADER_BYTES)
    }

    /// Moves queued messages into a buffer for one write. Returns how many.
    pub(crate) fn fill(&self, buffer: &mut Vec<u8>) -> u64 {
        let mut queue = lock(&self.queue);
        let mut taken = 0;
        while buffer.len() < WRITE_BYTES {
            let Some((kind, bytes)) = queue.frames.pop_front() else {
                break;
            };
            queue.bytes -= bytes.len() + HEADER_BYTES;
            buffer.extend_from_slice(&Header { kind, length: bytes.len() }.encode());
            buffer.extend_from_slice(&bytes);
            taken += 1;
        }
        taken
    }

    fn close(&self) -> u64 {
        let mut queue = lock(&self.queue);
        queue.is_closed = true;
        queue.bytes = 0;
        std::mem::take(&mut queue.frames).len() as u64
    }
}

/// The open connections of each peer. Messages use the last one.
#[derive(Debug, Default)]
pub(crate) struct Peers {
    conns: RwLock<HashMap<PeerId, Vec<Arc<Conn>>>>,
    added: Notify,
}

impl Peers {
    /// Returns the connection that messages to a peer use.
    pub(crate) fn get(&self, peer: &PeerId) -> Option<Arc<Conn>> {
        self.conns.read().unwrap_or_else(PoisonError::into_inner).get(peer)?.last().cloned()
    }

    pub(crate) async fn wait_connected(&self, peer: &PeerId) {
        loop {
            // Created before the check, so that a connection that is added in between is not missed.
            let added = self.added.notified();
            if self.get(peer).is_some() {
                return;
            }
            added.await;
        }
    }

    /// Adds a connection. Returns whether it is the peer's first.
    pub(crate) fn add(&self, conn: Arc<Conn>) -> bool {
        let mut peers = self.conns.write().unwrap_or_else(PoisonError::into_inner);
        let conns = peers.entry(conn.peer).or_default();
        conns.push(conn);
        let is_first = conns.len() == 1;
        drop(peers);
        self.added.notify_waiters();
        is_first
    }

    /// Removes a connection. Returns it, and whether it was the peer's last.
    pub(crate) fn remove(&self, peer: &PeerId, id: ConnectionId) -> Option<(Arc<Conn>, bool)> {
        let mut peers = self.conns.write().unwrap_or_else(PoisonError::into_inner);
        let conns = peers.get_mut(peer)?;
        let at = conns.iter().position(|conn| conn.id == id)?;
        let conn = conns.remove(at);
        let is_last = conns.is_empty();
        if is_last {
            peers.remove(peer);
        }
        Some((conn, is_last))
    }

    pub(crate) fn all(&self) -> Vec<Arc<Conn>> {
        let peers = self.conns.read().unwrap_or_else(PoisonError::into_inner);
        peers.values().flatten().cloned().collect()
    }

    pub(crate) fn all_with(&self, peer: &PeerId) -> Vec<Arc<Conn>> {
        let peers = self.conns.read().unwrap_or_else(PoisonError::into_inner);
        peers.get(peer).cloned().unwrap_or_default()
    }
}

/// Information about a connection.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Connection {
    /// The peer.
    pub peer: PeerId,
    /// Its address.
    pub address: Multiaddr,
    /// The address of the relay that it goes through, if it does.
    pub relay: Option<Multiaddr>,
    /// Whether the peer dialed.
    pub inbound: bool,
    /// When it was established.
    pub since: Instant,
    /// The last measured round trip.
    pub rtt: Option<Duration>,
    /// The highest version of the protocol that the peer speaks.
    pub version: u16,
    /// Bytes of messages and streams that were received.
    pub bytes_in: u64,
    /// Bytes of messages and streams that were sent.
    pub bytes_out: u64,
}

impl Connection {
    /// Returns the IP address of the peer, or `None` if the connection goes through a relay.
    pub fn host(&self) -> Option<IpAddr> {
        address::host(&self.address)
    }
}

impl From<&Conn> for Connection {
    fn from(conn: &Conn) -> Self {
        let rtt = conn.rtt.load(Ordering::Relaxed);
        let address = match conn.relay.get() {
            // libp2p gives only the peer's id.
            Some(relay) if conn.inbound => {
                relay.clone().with(Protocol::P2pCircuit).with(Protocol::P2p(conn.peer))
            }
            _ => conn.address.clone(),
        };
        Self {
            peer: conn.peer,
            address,
            relay: conn.relay.get().cloned(),
            inbound: conn.inbound,
            since: conn.since,
            rtt: (rtt > 0).then(|| Duration::from_micros(rtt)),
            version: conn.version.load(Ordering::Acquire),
            bytes_in: conn.traffic.bytes_in.load(Ordering::Relaxed),
            bytes_out: conn.traffic.bytes_out.load(Ordering::Relaxed),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_queue_refuses_until_some_of_it_is_written() {
        let out = SendQueue::new(300 << 10);
        let peer = PeerId::random();
        let mut sent = 0;
        while out.push(peer, Kind::Message, vec![0; 50 << 10]).is_ok() {
            sent += 1;
        }
        assert_eq!(sent, 5);
        let full = out.push(peer, Kind::Message, vec![0; 50 << 10]);
        assert_eq!(full, Err(SendError::Full { peer, free: out.free() }));
        let mut buffer = Vec::new();
        assert_eq!(out.fill(&mut buffer), 2);
        assert_eq!(buffer.len(), 2 * ((50 << 10) + HEADER_BYTES));
        assert_eq!(out.push(peer, Kind::Message, vec![0; 50 << 10]), Ok(()));
    }

    #[test]
    fn an_empty_queue_takes_any_message() {
        let out = SendQueue::new(10);
        assert_eq!(out.push(PeerId::random(), Kind::Message, vec![0; 100]), Ok(()));
    }

    #[test]
    fn a_closed_queue_takes_nothing() {
        let out = SendQueue::new(100);
        let peer = PeerId::random();
        assert_eq!(out.push(peer, Kind::Message, vec![1]), Ok(()));
        assert_eq!(out.close(), 1);
        let closed = out.push(peer, Kind::Message, vec![1]);
        assert_eq!(closed, Err(SendError::NotConnected(peer)));
    }
}
