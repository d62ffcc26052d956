//! Peer-to-peer networking for Synod, on libp2p: messages, streams and gossip, whose contents are opaque bytes here.
//!
//! ```no_run
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! use synod_bridge::{Config, Event, Identity, Lane};
//!
//! let folder = std::path::PathBuf::from("data");
//! let config = Config::new(Identity::of_folder(&folder)?, folder);
//! let (bridge, mut events) = synod_bridge::start(config)?;
//! while let Some(event) = events.recv().await {
//!     if let Event::Message { peer, lane: Lane::Normal, bytes } = event {
//!         bridge.send(peer, Lane::Urgent, bytes.into_vec())?;
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! There are three ways to send, each of them bounded:
//!
//! - **Messages** ([`Bridge::send`]) use two long-lived streams a connection, one for each [`Lane`], so an urgent
//!   message never waits behind a normal one. They arrive complete and in order while the connection lasts. Sending
//!   never blocks: a full queue returns an error. A receiver
//!   that keeps the messages it got is sent no more.
//! - **Streams** ([`Bridge::open`]) are for bulk data and dialogues. Each has its own flow control.
//! - **Gossip** ([`Bridge::publish`]) reaches all subscribers of a topic at most once, in no order, signed by its
//!   author. Small messages are batched.
//!
//! All but the urgent lane share a window (`pacing`), which keeps the queues on the way to the peer short.
//!
//! Each connection moves its messages on a task of its own, from [`Bridge::send`] to the socket, and from the socket
//! to [`Events`] or to a [`Deliver`], which is called on that task.
//!
//! A peer that speaks libp2p and is no node is a [`Guest`]: it gossips, and may use the node as a relay. [`raw`] has
//! hosts that are such peers themselves. Streams of plain libp2p protocols ([`Config::raw_protocols`],
//! [`Bridge::open_raw`]) are for both nodes and guests.
//!
//! Modules: [`identity`](Identity) and [`psk`](PrivateKey) are keys. `frame` is the protocol of the lanes, `batch` that
//! of gossip. `book`, `policy`, `gate` and `self_dial` decide without I/O: which peers are known, which to dial, which
//! to admit, and whether another process has this node's identity. `conn` is what a connection's tasks, the swarm and
//! the user share; `handler`, `lane`, `lane_task` and `upgrade` run on those tasks; `links`, `behaviour` and `transport`
//! configure libp2p, and `node` drives it.

mod address;
mod batch;
mod behaviour;
pub mod book;
mod bridge;
mod budget;
mod busy_poll;
mod conn;
mod event;
mod explain;
mod files;
mod filtered;
mod frame;
mod gate;
mod guests;
mod handler;
mod hidden;
mod identified;
mod identity;
pub mod journal;
mod key_file;
mod lane;
mod lane_task;
pub mod limits;
mod links;
mod listeners;
mod muxer;
mod node;
mod overlays;
mod pacing;
mod peer_exchange;
pub mod peer_record;
mod peers_at;
mod policy;
mod port;
mod psk;
pub mod raw;
mod relaying;
mod report;
mod router;
mod self_dial;
mod send_queue;
mod spelling;
mod stats;
mod stream;
mod stream_tracker;
mod tcp;
mod transport;
mod upgrade;
mod websocket;

pub use address::{host, ip, is_loopback, is_relayed, is_websocket, most_useful};
pub use bridge::{Bridge, ConnectError, PublishError, SubscribeError};
pub use conn::{Connection, OpenError};
pub use event::{Deliver, Event, Events, Payload, Refusal};
pub use files::{BOOK_FILE, SEEDS_FILE};
pub use frame::Lane;
pub use frame::VERSIONS;
pub use guests::Guest;
pub use identified::Identified;
pub use identity::{IDENTITY_FILE, Identity, is_signed_by};
pub use key_file::KeyError;
pub use libp2p::multiaddr::Protocol;
pub use libp2p::{Multiaddr, PeerId};
pub use limits::Limits;
pub use listeners::{Listener, Origin};
pub use overlays::Carried;
pub use port::try_bind;
pub use psk::PrivateKey;
pub use send_queue::SendError;
pub use spelling::{AddressError, parse_address, parse_listen_address};
pub use stats::Stats;
pub use stream::Stream;
pub use websocket::Certificate;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::Arc;

/// The configuration of a bridge.
#[derive(Clone, Debug)]
pub struct Config {
    /// The node's key pair.
    pub identity: Identity,
    /// The addresses to listen on; port 0 picks a free one.
    pub listen: Vec<Multiaddr>,
    /// Whether an address of this host is one that peers are not told of, unless `listen` names it.
    pub is_hidden: fn(IpAddr) -> bool,
    /// The certificate for addresses with `/tls/ws` or `/wss`.
    pub certificate: Option<Certificate>,
    /// Whether peers that come by WebSocket may use this node as a relay.
    pub relay: bool,
    /// Whether nodes rely on this one as their relay, so that it carries as much for them as with `relay`.
    pub is_hub: bool,
    /// What the topics begin with that this node subscribes to for its guests.
    pub guest_topics: String,
    /// The plain libp2p protocols whose streams are accepted, from nodes and guests: [`Event::Raw`].
    pub raw_protocols: Vec<raw::StreamProtocol>,
    /// Peers to connect with, and to stay connected with.
    pub peers: Vec<Multiaddr>,
    /// The key of a private network. Peers without it see no byte of the protocol.
    pub private: Option<PrivateKey>,
    /// If given, only these peers are admitted and dialed.
    pub allow: Option<BTreeSet<PeerId>>,
    /// Whether to look for peers on the local network.
    pub mdns: bool,
    /// The data folder, which holds the address book.
    pub folder: PathBuf,
    /// The protocol versions to speak: [`VERSIONS`], except in tests.
    pub versions: RangeInclusive<u16>,
    /// The limits.
    pub limits: Limits,
}

impl Config {
    /// Returns the defaults: no listen addresses and no peers.
    pub fn new(identity: Identity, folder: PathBuf) -> Self {
        Self {
            identity,
            listen: Vec::new(),
            is_hidden: |_| false,
            certificate: None,
            relay: false,
            is_hub: false,
            guest_topics: String::new(),
            raw_protocols: Vec::new(),
            peers: Vec::new(),
            private: None,
            allow: None,
            mdns: false,
            folder,
            versions: VERSIONS,
            limits: Limits::default(),
        }
    }
}

/// Why a bridge did not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// An address cannot be listened on.
    #[error("cannot listen on {address}: {why}")]
    Listen {
        /// The address.
        address: Multiaddr,
        /// The cause.
        why: String,
    },
    /// The key of a private network does not cover QUIC.
    #[error(
        "cannot listen on {0}: a private network's key covers TCP only; \
         listen on an address like /ip4/0.0.0.0/tcp/4001"
    )]
    QuicInPrivate(Multiaddr),
    /// A peer's address cannot be used.
    #[error(transparent)]
    Peer(#[from] book::AddError),
    /// A file of the data folder cannot be used.
    #[error("{}: {why}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The cause.
        why: String,
    },
    /// A limit is too low.
    #[error("the limit {name} is {value}, but must be at least {least}")]
    Limit {
        /// Its name.
        name: &'static str,
        /// Its value.
        value: usize,
        /// The minimum.
        least: usize,
    },
    /// Encryption could not be set up.
    #[error("cannot set up encryption: {0}")]
    Noise(String),
    /// The certificate or its key cannot be used.
    #[error("the certificate and its key cannot be used: {0}")]
    Certificate(String),
    /// Gossip could not be set up.
    #[error("cannot set up gossip: {0}")]
    Gossip(String),
    /// mDNS could not be started.
    #[error("cannot look for peers on the local network: {0}; turn this off with --no-mdns")]
    Mdns(std::io::Error),
    /// The bridge's thread could not be started.
    #[error(
        "cannot start the networking thread: {0}; `ulimit -u` shows how many this user may have"
    )]
    Thread(std::io::Error),
}

/// Starts a bridge on a thread of its own. It ends with [`Bridge::close`], or once every [`Bridge`] has been dropped.
///
/// # Errors
/// If an address, a file or a limit is unusable; nothing is left running then.
pub fn start(config: Config) -> Result<(Bridge, Events), Error> {
    node::check(&config)?;
    let counters = Arc::default();
    let (channel, events) = event::channel(Arc::clone(&counters));
    let backlog = Arc::clone(&channel.backlog);
    Ok((node::start(config, counters, channel, Some(backlog))?, events))
}

/// Starts a bridge that passes events to a callback on its own thread. The callback must not block.
///
/// # Errors
/// As [`start`].
pub fn start_with(config: Config, deliver: Arc<dyn Deliver>) -> Result<Bridge, Error> {
    node::check(&config)?;
    node::start(config, Arc::default(), deliver, None)
}
