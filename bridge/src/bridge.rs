//! The handle of a running bridge. It reaches connections directly and the swarm by commands.

use crate::batch::{Batcher, PushError};
use crate::book::{AddError, Book};
use crate::busy_poll::BusyPoll;
use crate::conn::{Connection, OpenError, Peers};
use crate::frame::{Kind, Lane};
use crate::guests::Guest;
use crate::limits::{MAX_GOSSIP, MAX_NAME, MAX_TOPICS};
use crate::listeners::Listening;
use crate::overlays::{Carried, Overlays};
use crate::send_queue::SendError;
use crate::stats::{Counters, Stats};
use crate::stream::Stream;
use crate::{Error, Identified, Listener, journal, raw};
use libp2p::core::transport::ListenerId;
use libp2p::{Multiaddr, PeerId, StreamProtocol};
use parking_lot::Mutex;
use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::time::timeout;

/// A running bridge. Clones share it.
#[derive(Clone)]
pub struct Bridge {
    pub(crate) id: PeerId,
    pub(crate) peers: Arc<Peers>,
    pub(crate) counters: Arc<Counters>,
    pub(crate) gossip: Arc<GossipQueue>,
    pub(crate) busy_poll: Arc<BusyPoll>,
    pub(crate) runtime: Handle,
    pub(crate) listening: watch::Receiver<Listening>,
    pub(crate) changes: watch::Receiver<()>,
    pub(crate) journal: journal::Journal,
    pub(crate) overlays: Arc<Overlays>,
    pub(crate) commands: mpsc::Sender<Command>,
}

/// Gossip that waits to be sent.
#[derive(Debug)]
pub(crate) struct GossipQueue {
    pub(crate) batcher: Mutex<Batcher>,
    pub(crate) changed: Notify,
}

type Reply<T> = oneshot::Sender<T>;

/// A command for the swarm's task.
pub(crate) enum Command {
    Connect(Multiaddr, Reply<Result<PeerId, ConnectError>>),
    Reach(PeerId, Vec<Multiaddr>, Reply<Result<(), String>>),
    Disconnect(PeerId, Reply<bool>),
    Add(Multiaddr, Reply<Result<Option<PeerId>, AddError>>),
    RemovePeer(PeerId, Reply<bool>),
    RemoveAddress(Multiaddr, Reply<bool>),
    AddressBook(Reply<Book>),
    Subscribe(String, Reply<Result<(), SubscribeError>>),
    Unsubscribe(String, Reply<bool>),
    Guests(Reply<Vec<Guest>>),
    Listen(Multiaddr, Reply<Result<Listener, Error>>),
    StopListening(ListenerId),
    UseRelays(Vec<Multiaddr>, Reply<()>),
    Listeners(Reply<Vec<Listener>>),
    Identified(Reply<Vec<Identified>>),
    OpenRaw(PeerId, StreamProtocol, raw::streams::Reply),
    TryOnce(PeerId, Vec<Multiaddr>),
    Learn(Vec<(PeerId, Multiaddr)>),
    /// The author of a message, its topic, and what is wrong with it.
    Reject(PeerId, String, String),
    Close(Reply<()>),
}

/// Why a connection was not made.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ConnectError {
    /// The address cannot be dialed.
    #[error(transparent)]
    Address(#[from] AddError),
    /// Dialing failed.
    #[error("no connection with {address}: {why}")]
    Failed {
        /// The address.
        address: Multiaddr,
        /// The cause.
        why: String,
    },
    /// The bridge has ended.
    #[error("the node's networking has stopped")]
    Ended,
}

impl ConnectError {
    pub(crate) const OWN_ADDRESS: &str = "this node itself is there";

    /// Whether the address leads to this node.
    pub fn is_own_address(&self) -> bool {
        matches!(self, Self::Failed { why, .. } if why == Self::OWN_ADDRESS)
    }
}

/// Why a gossip message was not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PublishError {
    /// The queue is full.
    #[error("the gossip queue is full: {free} bytes are free")]
    Full {
        /// The free bytes.
        free: usize,
    },
    /// The message is too large.
    #[error("a gossip message of {0} bytes exceeds the limit of {MAX_GOSSIP}")]
    TooLarge(usize),
    /// The topic's name is empty or too long.
    #[error("a topic's name must have 1 to {MAX_NAME} bytes")]
    Name,
    /// Messages of too many topics are queued.
    #[error("messages are queued for more than {MAX_TOPICS} topics: try again later")]
    TooManyTopics,
}

/// Why a topic was not subscribed to.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SubscribeError {
    /// The topic's name is empty or too long.
    #[error("a topic's name must have 1 to {MAX_NAME} bytes")]
    Name,
    /// There are too many subscriptions.
    #[error("more than {MAX_TOPICS} topics: unsubscribe from some first")]
    TooMany,
    /// The bridge has ended.
    #[error("the node's networking has stopped")]
    Ended,
}

impl Bridge {
    /// Returns this node's peer id.
    pub fn id(&self) -> PeerId {
        self.id
    }

    /// Returns the listen addresses, once every configured listener has one or has failed.
    pub async fn listening(&self) -> Vec<Multiaddr> {
        let mut listening = self.listening.clone();
        match listening.wait_for(|listening| listening.pending.is_empty()).await {
            Ok(listening) => listening.addresses.clone(),
            Err(_) => Vec::new(),
        }
    }

    /// Queues a message without waiting. Messages are not acknowledged.
    ///
    /// # Errors
    /// If the peer is not connected, its queue is full, or the message is too large.
    pub fn send(&self, peer: PeerId, lane: Lane, bytes: Vec<u8>) -> Result<(), SendError> {
        let conn = self.peers.get(&peer).ok_or(SendError::NotConnected(peer))?;
        self.count_if_full(conn.send(lane, Kind::Message, bytes))
    }

    /// Queues a message on the normal lane. It stays in order with the messages of its flow, and need not wait for others.
    ///
    /// # Errors
    /// As [`send`](Self::send).
    pub fn send_in_flow(&self, peer: PeerId, flow: u64, bytes: Vec<u8>) -> Result<(), SendError> {
        let conn = self.peers.get(&peer).ok_or(SendError::NotConnected(peer))?;
        self.count_if_full(conn.send_in_flow(flow, bytes))
    }

    fn count_if_full(&self, sent: Result<(), SendError>) -> Result<(), SendError> {
        if matches!(sent, Err(SendError::Full { .. })) {
            self.counters.add(&self.counters.queue_full, 1);
        }
        sent
    }

    /// Has the bridge's thread poll its sockets without sleeping for this time, because a message is expected.
    pub fn poll_busily(&self, within: Duration) {
        self.busy_poll.extend(within);
    }

    /// Returns the runtime of the bridge's thread, for tasks that copy bytes between a socket and a stream, where
    /// waking another thread would cost more than the copy. They end with the bridge, and must not hold up the thread
    /// for more than some microseconds at a time.
    pub fn runtime(&self) -> &Handle {
        &self.runtime
    }

    /// Returns the free bytes of a lane's queue, or `None` if the peer is not connected.
    pub fn free(&self, peer: PeerId, lane: Lane) -> Option<usize> {
        self.peers.get(&peer).map(|conn| conn.out[lane as usize].free())
    }

    /// Returns how long an urgent message and its answer have lately taken at worst, with queues and lost packets. `None` if
    /// the peer is not connected; zero if nothing was measured.
    pub fn round_trip(&self, peer: PeerId) -> Option<Duration> {
        Some(self.peers.get(&peer)?.pacer.get()?.round_trip())
    }

    /// Opens a stream. The peer receives it as [`Event::Incoming`](crate::Event::Incoming).
    ///
    /// # Errors
    /// If the peer is not connected, or either side has too many streams open.
    pub async fn open(&self, peer: PeerId, name: &str) -> Result<Stream, OpenError> {
        if name.is_empty() || name.len() > MAX_NAME {
            return Err(OpenError::Name);
        }
        let conn = self.peers.get(&peer).ok_or(OpenError::NotConnected(peer))?;
        let (reply, opened) = oneshot::channel();
        conn.request_stream(name.to_owned(), reply)?;
        opened.await.unwrap_or(Err(OpenError::NotConnected(peer)))
    }

    /// Publishes a message to all subscribers of a topic. It waits up to a millisecond for others to be batched with.
    ///
    /// # Errors
    /// If the queue is full, or the message or the name is too long.
    pub fn publish(&self, topic: &str, bytes: &[u8]) -> Result<(), PublishError> {
        if topic.is_empty() || topic.len() > MAX_NAME {
            return Err(PublishError::Name);
        }
        match self.gossip.batcher.lock().push(Instant::now(), topic, bytes) {
            Ok(changed) => {
                self.counters.add(&self.counters.published, 1);
                if changed {
                    self.gossip.changed.notify_one();
                }
                Ok(())
            }
            Err(PushError::TooLarge) => Err(PublishError::TooLarge(bytes.len())),
            Err(PushError::TooManyTopics) => Err(PublishError::TooManyTopics),
            Err(PushError::Full { free }) => {
                self.counters.add(&self.counters.gossip_queue_full, 1);
                Err(PublishError::Full { free })
            }
        }
    }

    /// Subscribes to a topic.
    ///
    /// # Errors
    /// If the name is too long or there are too many subscriptions.
    pub async fn subscribe(&self, topic: &str) -> Result<(), SubscribeError> {
        if topic.is_empty() || topic.len() > MAX_NAME {
            return Err(SubscribeError::Name);
        }
        let reply = self.request(|reply| Command::Subscribe(topic.to_owned(), reply)).await;
        reply.unwrap_or(Err(SubscribeError::Ended))
    }

    /// Unsubscribes from a topic. Returns whether it was subscribed to.
    pub async fn unsubscribe(&self, topic: &str) -> bool {
        self.request(|reply| Command::Unsubscribe(topic.to_owned(), reply)).await.unwrap_or(false)
    }

    /// Connects with the peer at an address, and returns once messages can be sent to it. A connection with that peer
    /// that is already being made is used. Only [`add`](Self::add) keeps the connection up.
    ///
    /// # Errors
    /// If the address cannot be dialed or no node of this network is there.
    pub async fn connect(&self, address: Multiaddr) -> Result<PeerId, ConnectError> {
        let reply = self.request(|reply| Command::Connect(address, reply)).await;
        reply.unwrap_or(Err(ConnectError::Ended))
    }

    /// As [`connect`](Self::connect), at all these addresses of a peer at once, so that those which do not answer
    /// cost no time.
    ///
    /// # Errors
    /// The reasons why it has failed, each once and without the addresses, which the journal has.
    pub async fn reach(&self, peer: PeerId, addresses: Vec<Multiaddr>) -> Result<(), String> {
        if addresses.is_empty() {
            return Err("it is not connected, and its address is not known".to_owned());
        }
        let reply = self.request(|reply| Command::Reach(peer, addresses, reply)).await;
        reply.unwrap_or_else(|| Err(ConnectError::Ended.to_string()))
    }

    /// Waits, possibly for ever, until a peer is connected, whichever side dials.
    pub async fn wait_connected(&self, peer: PeerId) {
        self.peers.wait_connected(&peer).await;
    }

    /// Ends all connections with a peer, and does not dial it for a minute. Returns whether there were any.
    pub async fn disconnect(&self, peer: PeerId) -> bool {
        self.request(|reply| Command::Disconnect(peer, reply)).await.unwrap_or(false)
    }

    /// Adds an address to the address book and keeps up a connection with the peer there. Returns the peer if the
    /// address names it.
    ///
    /// # Errors
    /// If the address cannot be dialed, the book is full, or the bridge has ended.
    pub async fn add(&self, address: Multiaddr) -> Result<Option<PeerId>, AddError> {
        self.request(|reply| Command::Add(address, reply)).await.unwrap_or(Err(AddError::Ended))
    }

    /// Removes a peer from the address book, but does not disconnect it. Returns whether it was there.
    pub async fn remove_peer(&self, peer: PeerId) -> bool {
        self.request(|reply| Command::RemovePeer(peer, reply)).await.unwrap_or(false)
    }

    /// Removes an address from the address book. Returns whether it was there.
    pub async fn remove_address(&self, address: Multiaddr) -> bool {
        self.request(|reply| Command::RemoveAddress(address, reply)).await.unwrap_or(false)
    }

    /// Returns the address book.
    pub async fn address_book(&self) -> Book {
        self.request(Command::AddressBook).await.unwrap_or_default()
    }

    /// Returns all connections.
    pub fn connections(&self) -> Vec<Connection> {
        self.peers.all().iter().map(|conn| Connection::from(&**conn)).collect()
    }

    /// Returns the connections of peers that are no nodes.
    pub async fn guests(&self) -> Vec<Guest> {
        self.request(Command::Guests).await.unwrap_or_default()
    }

    /// Tells the author of a gossip message what is wrong with it, if that is a guest of this node.
    pub fn reject_gossip(&self, author: PeerId, topic: &str, why: &str) {
        // If the swarm is busy, the author's next message will do.
        drop(self.commands.try_send(Command::Reject(author, topic.to_owned(), why.to_owned())));
    }

    /// Says whether a network on top of the bridge hands the packets for an address to a peer. That counts until it
    /// is said anew under that name and, except for an alias, while this host sends them from a
    /// [hidden](crate::Config::is_hidden) address.
    pub fn set_overlay(
        &self,
        name: &str,
        carried: impl Fn(PeerId, IpAddr) -> Option<Carried> + Send + 'static,
    ) {
        self.overlays.set(name, Box::new(carried));
    }

    /// Whether an overlay says that an address is an [alias](Carried::Alias).
    pub fn is_alias(&self, peer: PeerId, ip: IpAddr) -> bool {
        self.overlays.is_alias(peer, ip)
    }

    /// Dials a peer that is not connected, beside any other attempts. The addresses stay out of the address book.
    pub async fn try_once(&self, peer: PeerId, addresses: Vec<Multiaddr>) {
        drop(self.commands.send(Command::TryOnce(peer, addresses)).await);
    }

    /// Returns a reader of the journal of connections.
    pub fn journal(&self) -> journal::Reader {
        self.journal.reader()
    }

    /// Returns the counters.
    pub fn stats(&self) -> Stats {
        self.counters.read()
    }

    /// Ends all connections, writes the address book, and waits until that is done.
    pub async fn close(&self) {
        let _ = self.request(Command::Close).await;
    }

    /// Sends a command and returns its reply, or `None` once the bridge has ended.
    pub(crate) async fn request<T>(&self, command: impl FnOnce(Reply<T>) -> Command) -> Option<T> {
        let (sender, reply) = oneshot::channel();
        self.commands.send(command(sender)).await.ok()?;
        // A command that is sent while the bridge ends can stay in the queue for as long as there are senders.
        tokio::select! {
            biased;
            reply = reply => reply.ok(),
            () = self.commands.closed() => None,
        }
    }
}

impl fmt::Debug for Bridge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Bridge").field("id", &self.id).finish_non_exhaustive()
    }
}

/// How long a listener may take to report its first address, or its end.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);

/// A listener on all interfaces reports their addresses one by one, and does not say which is the last.
const FURTHER_ADDRESSES_DELAY: Duration = Duration::from_millis(50);

impl Bridge {
    /// Returns the listeners, and the relays that are still to be asked.
    pub async fn listeners(&self) -> Vec<Listener> {
        self.request(Command::Listeners).await.unwrap_or_default()
    }

    /// Listens on a further address. Returns the listener once it has its addresses.
    ///
    /// # Errors
    /// If the address is taken, is not one of this host, or no transport listens on such addresses.
    pub async fn listen(&self, address: Multiaddr) -> Result<Listener, Error> {
        let failed = |why: &str| Error::Listen { address: address.clone(), why: why.to_owned() };
        let opened = self.request(|reply| Command::Listen(address.clone(), reply)).await;
        let opened = opened.ok_or_else(|| failed("the node's networking has stopped"))??;
        let mut listening = self.listening.clone();
        let has_reported =
            |all: &Listening| all.get(opened.id).is_none_or(|it| !it.addresses.is_empty());
        let _ = timeout(REPORT_TIMEOUT, listening.wait_for(has_reported)).await;
        if crate::address::ip(&address).is_some_and(|ip| ip.is_unspecified()) {
            tokio::time::sleep(FURTHER_ADDRESSES_DELAY).await;
        }
        let listener = listening.borrow().get(opened.id).cloned();
        if let Some(listener) = listener.filter(|listener| !listener.addresses.is_empty()) {
            return Ok(listener);
        }
        self.stop_listening(&opened).await;
        Err(failed("this host has no such address"))
    }

    /// Has these relays listen for this node, beside those of [`SEEDS_FILE`](crate::SEEDS_FILE) and in place of those
    /// of the last call. Each address ends in the relay's id.
    pub async fn use_relays(&self, relays: Vec<Multiaddr>) {
        let _ = self.request(|reply| Command::UseRelays(relays, reply)).await;
    }

    /// Closes a listener, and waits until its addresses are gone.
    pub async fn stop_listening(&self, listener: &Listener) {
        let Some(id) = listener.id else { return };
        if self.commands.send(Command::StopListening(id)).await.is_ok() {
            let mut listening = self.listening.clone();
            let closed = listening.wait_for(|all| all.get(listener.id).is_none());
            let _ = timeout(REPORT_TIMEOUT, closed).await;
        }
    }
}

impl Bridge {
    /// Returns the connections whose peers have identified themselves.
    pub async fn identified(&self) -> Vec<Identified> {
        self.request(Command::Identified).await.unwrap_or_default()
    }

    /// Returns a receiver that is notified when the listen addresses change, or what [`identified`](Self::identified)
    /// says of a wanted peer. It is closed when the bridge ends.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changes.clone()
    }

    /// Opens a stream of a plain libp2p protocol to a connected node or guest.
    ///
    /// # Errors
    /// If the peer is not connected, or does not accept the protocol.
    pub async fn open_raw(
        &self,
        peer: PeerId,
        protocol: StreamProtocol,
    ) -> Result<libp2p::Stream, String> {
        let opened = self.request(|reply| Command::OpenRaw(peer, protocol, reply)).await;
        opened.unwrap_or_else(|| Err("it is not connected".to_owned()))
    }

    /// Adds addresses that others have told of to the address book. They are dialed if the node lacks connections,
    /// and never displace what the user added or what has been reached.
    pub async fn learn(&self, addresses: Vec<(PeerId, Multiaddr)>) {
        drop(self.commands.send(Command::Learn(addresses)).await);
    }
}
