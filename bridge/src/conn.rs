//! The state that a connection's tasks, the swarm and the user share.

use crate::address;
use crate::budget::{Budget, Permit};
use crate::frame::{Kind, Lane};
use crate::limits::{Limits, MAX_STREAM_REQUESTS};
use crate::pacing::Pacer;
use crate::send_queue::{SendError, SendQueue};
use crate::stats::Traffic;
use crate::stream::Stream;
use libp2p::futures::task::AtomicWaker;
use libp2p::multiaddr::Protocol;
use libp2p::swarm::ConnectionId;
use libp2p::{Multiaddr, PeerId};
use parking_lot::{Mutex, RwLock};
use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::atomic::{AtomicU8, AtomicU16, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::sync::{Notify, oneshot};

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
    #[error("a stream's name must have 1 to {} bytes", crate::limits::MAX_NAME)]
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
    /// Known once the urgent lane is open.
    pub(crate) pacer: OnceLock<Arc<Pacer>>,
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
            pacer: OnceLock::new(),
            traffic: Arc::default(),
        })
    }

    pub(crate) fn send(&self, lane: Lane, kind: Kind, bytes: Vec<u8>) -> Result<(), SendError> {
        self.send_on(lane, 0, kind, bytes)
    }

    pub(crate) fn send_in_flow(&self, flow: u64, bytes: Vec<u8>) -> Result<(), SendError> {
        let (track, is_new) = self.out[Lane::Normal as usize].track_of(flow);
        if is_new {
            self.waker.wake();
        }
        self.send_on(Lane::Normal, track, Kind::Message, bytes)
    }

    fn send_on(
        &self,
        lane: Lane,
        track: usize,
        kind: Kind,
        bytes: Vec<u8>,
    ) -> Result<(), SendError> {
        let max = lane.max_message();
        if bytes.len() > max {
            return Err(SendError::TooLarge { length: bytes.len(), max });
        }
        self.out[lane as usize].push(self.peer, track, kind, bytes)?;
        self.lanes_waker.wake();
        Ok(())
    }

    pub(crate) fn request_stream(
        &self,
        name: String,
        reply: oneshot::Sender<Result<Stream, OpenError>>,
    ) -> Result<(), OpenError> {
        let permit = self.streams_out.try_acquire(1).ok_or(OpenError::TooMany(self.peer))?;
        let mut requests = self.stream_requests.lock();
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
        self.stream_requests.lock().pop_front()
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
        self.stream_requests.lock().clear();
        self.out.iter().map(SendQueue::close).sum()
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
        self.conns.read().get(peer)?.last().cloned()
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
        let mut peers = self.conns.write();
        let conns = peers.entry(conn.peer).or_default();
        conns.push(conn);
        let is_first = conns.len() == 1;
        drop(peers);
        self.added.notify_waiters();
        is_first
    }

    /// Removes a connection. Returns it, and whether it was the peer's last.
    pub(crate) fn remove(&self, peer: &PeerId, id: ConnectionId) -> Option<(Arc<Conn>, bool)> {
        let mut peers = self.conns.write();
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
        let peers = self.conns.read();
        peers.values().flatten().cloned().collect()
    }

    pub(crate) fn all_with(&self, peer: &PeerId) -> Vec<Arc<Conn>> {
        let peers = self.conns.read();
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
