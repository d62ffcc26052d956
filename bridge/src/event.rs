//! Events for the user of a bridge, and the channel that carries them.

use crate::budget::{Budget, Permit};
use crate::frame::Lane;
use crate::limits::MAX_EVENTS;
use crate::stats::Counters;
use crate::stream::Stream;
use libp2p::{Multiaddr, PeerId};
use std::ops::{Deref, RangeInclusive};
use std::sync::Arc;
use tokio::sync::mpsc;

/// An event of a bridge.
#[derive(Debug)]
#[non_exhaustive]
pub enum Event {
    /// A peer has connected, and messages can be sent to it.
    Connected {
        /// The peer.
        peer: PeerId,
        /// Its address.
        address: Multiaddr,
    },
    /// The last connection with a peer has ended. Messages that were queued for it are lost.
    Disconnected {
        /// The peer.
        peer: PeerId,
    },
    /// A message has arrived on a lane. Those of one lane arrive in the order in which they were sent, as long as a
    /// connection lasts.
    Message {
        /// The sender.
        peer: PeerId,
        /// The lane.
        lane: Lane,
        /// The message.
        bytes: Payload,
    },
    /// A gossip message has arrived.
    Gossip {
        /// Its topic.
        topic: Arc<str>,
        /// Its author, whose signature was verified.
        from: PeerId,
        /// The message.
        bytes: Payload,
    },
    /// A peer has opened a stream.
    Incoming {
        /// The peer.
        peer: PeerId,
        /// The stream's name, which says what it is for.
        name: String,
        /// The stream. Dropping it refuses it.
        stream: Stream,
    },
    /// A node or a guest has opened a stream of one of [`Config::raw_protocols`](crate::Config::raw_protocols). The
    /// receiver has to bound how many it keeps.
    Raw(crate::raw::Incoming),
    /// A peer was refused. Each reason is reported once for each peer; [`Stats`](crate::Stats) count all refusals.
    Refused {
        /// The peer, if it is known.
        peer: Option<PeerId>,
        /// Its address.
        address: Option<Multiaddr>,
        /// The reason.
        reason: Refusal,
    },
    /// A peer rejects this process, because another one with the same identity is connected to it.
    RejectedAsDuplicate {
        /// The peer.
        by: PeerId,
        /// The address of the other process, as the peer sees it.
        other: Option<Multiaddr>,
    },
    /// Two running processes have the same identity: a data folder was copied.
    DuplicateIdentity {
        /// The identity, which may be this node's own.
        peer: PeerId,
        /// The address of one of them.
        address: Option<Multiaddr>,
    },
}

/// Why a peer was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// There is no common protocol version.
    #[error(
        "it speaks versions {} to {} of the protocol and this node {} to {}: upgrade {}",
        theirs.start(),
        theirs.end(),
        ours.start(),
        ours.end(),
        if theirs.end() < ours.start() { "it" } else { "this node" }
    )]
    Version {
        /// The versions of the peer.
        theirs: RangeInclusive<u16>,
        /// The versions of this node.
        ours: RangeInclusive<u16>,
    },
    /// It is not on the allow list.
    #[error("it is not among the peers that --allow names")]
    NotAllowed,
    /// It is blocked for breaking the protocol.
    #[error("it is blocked")]
    Blocked,
    /// It sent bytes that are no frame of the protocol.
    #[error("it sent an invalid frame")]
    Malformed,
    /// It sent a message of so many bytes, which is over the limit.
    #[error("it sent a message of {0} bytes, which exceeds the limit")]
    Oversized(usize),
    /// It no longer receives gossip although it is connected, so the connection was closed.
    #[error("it is connected but does not receive gossip: reconnecting")]
    GossipStalled,
    /// There are too many connections.
    #[error("there are too many connections")]
    TooMany,
    /// It opened too many streams.
    #[error("it opened too many streams")]
    TooManyStreams,
    /// The handshake failed: it is no node of this network, or has another network key.
    #[error(
        "the handshake failed ({0}): it is not a node of this network, or has another network key"
    )]
    HandshakeFailed(String),
}

impl Refusal {
    /// Returns the name of its counter.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Version { .. } => "version",
            Self::NotAllowed => "not_allowed",
            Self::Blocked => "blocked",
            Self::Malformed => "garbage",
            Self::Oversized(_) => "oversized",
            Self::GossipStalled => "deaf",
            Self::TooMany => "too_many",
            Self::TooManyStreams => "too_many_streams",
            Self::HandshakeFailed(_) => "stranger",
        }
    }
}

/// The bytes of a received message. They count against their sender's budget until they are dropped or taken by
/// [`into_vec`](Self::into_vec).
#[derive(Debug)]
pub struct Payload {
    bytes: Vec<u8>,
    _permits: [Option<Permit>; 2],
}

impl Payload {
    pub(crate) fn new(bytes: Vec<u8>, permits: [Option<Permit>; 2]) -> Self {
        Self { bytes, _permits: permits }
    }

    /// Returns the bytes, which no longer count: the caller has to bound them.
    pub fn into_vec(self) -> Vec<u8> {
        self.bytes
    }
}

impl Deref for Payload {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

/// A callback for events.
///
/// It is called on the task of a connection or of the swarm, and must neither block nor take long. The messages that it
/// keeps count against their senders' budgets until they are dropped, so it needs no further bound.
pub trait Deliver: Send + Sync + 'static {
    /// Takes an event.
    fn deliver(&self, event: Event);
}

impl<F: Fn(Event) + Send + Sync + 'static> Deliver for F {
    fn deliver(&self, event: Event) {
        self(event);
    }
}

/// The events of a bridge, in order.
#[derive(Debug)]
pub struct Events {
    receiver: mpsc::UnboundedReceiver<(Event, Permit)>,
}

impl Events {
    /// Waits for the next event. Returns `None` once the bridge has ended.
    pub async fn recv(&mut self) -> Option<Event> {
        self.receiver.recv().await.map(|(event, _)| event)
    }

    /// Returns the next event if there is one.
    pub fn try_recv(&mut self) -> Option<Event> {
        self.receiver.try_recv().ok().map(|(event, _)| event)
    }
}

/// Makes the channel of [`Events`]. Messages, gossip and streams are bounded by their permits. When [`MAX_EVENTS`]
/// others wait, the swarm is not polled.
pub(crate) fn channel(counters: Arc<Counters>) -> (Arc<Channel>, Events) {
    let (sender, receiver) = mpsc::unbounded_channel();
    (Arc::new(Channel { sender, backlog: Budget::new(MAX_EVENTS), counters }), Events { receiver })
}

#[derive(Debug)]
pub(crate) struct Channel {
    sender: mpsc::UnboundedSender<(Event, Permit)>,
    pub(crate) backlog: Arc<Budget>,
    counters: Arc<Counters>,
}

impl Deliver for Channel {
    fn deliver(&self, event: Event) {
        let weight = match event {
            Event::Message { .. } | Event::Gossip { .. } | Event::Incoming { .. } => 0,
            _ => 1,
        };
        if self.sender.send((event, self.backlog.acquire(weight))).is_err() {
            self.counters.add(&self.counters.undelivered, 1);
        }
    }
}
