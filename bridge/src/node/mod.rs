//! The task that owns the swarm, the address book and all decisions.
//!
//! [`Node`] only routes: it hands commands (`commands.rs`), the swarm's events (`swarm_events.rs`) and the time to its
//! parts. Each part owns its state, borrows the swarm for a call, and says by `due` when it has to run next.

mod commands;
mod dialing;
mod direct;
mod duplicates;
mod gossip;
mod gossip_liveness;
mod guests;
mod listeners;
mod peer_lists;
mod probe;
mod refusals;
mod relays;
mod roaming;
mod stored_book;
mod swarm_events;
#[cfg(test)]
mod tests;

use crate::batch::{Batcher, MAX_FRAME};
use crate::behaviour::Behaviour;
use crate::bridge::{Bridge, Command, GossipQueue};
use crate::budget::Budget;
use crate::busy_poll::BusyPoll;
use crate::conn::Peers;
use crate::event::{Deliver, Event};
use crate::frame::Hello;
use crate::gate::Gate;
use crate::guests::Guests;
use crate::hidden::Hiding;
use crate::journal::Journal;
use crate::limits::{MAX_COMMANDS, MAX_NORMAL, MAX_RAW_STREAMS, MAX_URGENT, SUBSCRIPTIONS_BYTES};
use crate::links::Links;
use crate::listeners::Listening;
use crate::overlays::Overlays;
use crate::policy::Policy;
use crate::raw::streams::{Incoming, Protocols, Streams};
use crate::relaying;
use crate::report::Shared;
use crate::stats::Counters;
use crate::{Config, Error, Identified, Origin, files, transport};
use dialing::{Dialer, Lookup};
use direct::DirectDials;
use duplicates::Duplicates;
use gossip::Gossip;
use guests::Subscribers;
use libp2p::Transport as _;
use libp2p::futures::StreamExt as _;
use libp2p::swarm::ConnectionId;
use libp2p::{Multiaddr, PeerId};
use listeners::Listeners;
use peer_lists::PeerLists;
use refusals::Refusals;
use relays::Relays;
use roaming::Suspects;
use std::collections::HashMap;
use std::convert::Infallible;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};
use stored_book::StoredBook;
use tokio::sync::{mpsc, watch};

/// How long a refused peer has to read the reason before it is disconnected.
const DISCONNECT_DELAY: Duration = Duration::from_millis(500);
/// The bytes that a gossip router adds to a frame: signature, ids, topic, and what it reads ahead.
const GOSSIP_OVERHEAD: usize = 16 << 10;
/// How long libp2p keeps a connection without any of Synod's streams.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);
const THREAD_NAME: &str = "bridge";
/// `EX_SOFTWARE` of sysexits(3).
const PANIC_STATUS: i32 = 70;
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

type Swarm = libp2p::swarm::Swarm<Behaviour>;

/// The three places in which the user sees what has happened.
struct Reporting {
    counters: Arc<Counters>,
    journal: Journal,
    deliver: Arc<dyn Deliver>,
}

pub(crate) struct Node {
    id: PeerId,
    swarm: Swarm,
    peers: Arc<Peers>,
    counters: Arc<Counters>,
    deliver: Arc<dyn Deliver>,
    gossip: Gossip,
    subscribers: Subscribers,
    dialer: Dialer,
    refusals: Refusals,
    direct_dials: DirectDials,
    duplicates: Duplicates,
    suspects: Suspects,
    relays: Relays,
    peer_lists: PeerLists,
    listeners: Listeners,
    identified: HashMap<ConnectionId, Identified>,
    /// See [`Bridge::changes`].
    changes: watch::Sender<()>,
    journal: Journal,
    raw_streams: mpsc::Receiver<Incoming>,
    /// Closed once all connections have sent what they had left.
    muxers: mpsc::Receiver<Infallible>,
}

pub(crate) fn start(
    config: Config,
    counters: Arc<Counters>,
    deliver: Arc<dyn Deliver>,
    backlog: Option<Arc<Budget>>,
) -> Result<Bridge, Error> {
    // With several threads, each message would wake one to do the work and another to find that none is left.
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .thread_name(THREAD_NAME)
        .build()
        .map_err(Error::Thread)?;
    // Sockets belong to the runtime on which they are made.
    let entered = runtime.enter();
    let prepared = prepare(config, counters, deliver);
    drop(entered);
    let (bridge, node, commands, lookups) = match prepared {
        Ok(prepared) => prepared,
        Err(error) => {
            // Dropping a runtime panics if the caller is on another one.
            runtime.shutdown_background();
            return Err(error);
        }
    };
    let busy_poll = Arc::clone(&bridge.busy_poll);
    let drive = move || {
        runtime.spawn(async move { busy_poll.run().await });
        let run = AssertUnwindSafe(|| runtime.block_on(node.run(commands, lookups, backlog)));
        if catch_unwind(run).is_err() {
            // It would seem connected, and nobody would start it again.
            tracing::error!("the network's thread has panicked, so the process ends");
            std::process::exit(PANIC_STATUS);
        }
        // A DNS lookup that is still running must not keep the thread.
        runtime.shutdown_background();
    };
    std::thread::Builder::new().name(THREAD_NAME.into()).spawn(drive).map_err(Error::Thread)?;
    Ok(bridge)
}

/// A bridge, its node, and the receivers of commands and lookups that the node is run with.
type Prepared = (Bridge, Node, mpsc::Receiver<Command>, mpsc::Receiver<(Lookup, Vec<Multiaddr>)>);

fn prepare(
    config: Config,
    counters: Arc<Counters>,
    deliver: Arc<dyn Deliver>,
) -> Result<Prepared, Error> {
    let mut book = files::read_book(&config.folder)?;
    let seeds = files::read_seeds(&config.folder)?;
    for peer in config.peers.iter().chain(&seeds.peers) {
        book.add(peer)?;
    }
    let hello = Hello { versions: config.versions, boot: random() };
    let shared = Shared { hello, deliver: Arc::clone(&deliver), counters: Arc::clone(&counters) };
    let gate = Gate::new(config.allow, &config.limits);
    let overlays = Arc::new(Overlays::new(config.is_hidden, &config.peers));
    let links = Links::new(gate, Arc::clone(&overlays), Arc::new(shared), config.limits.clone());
    let (guard, muxers) = mpsc::channel(1);
    let (key, certificate) = (config.identity.keypair(), config.certificate.as_ref());
    let (transport, relayed) = transport::build(key, config.private, certificate, &guard)?;
    let transport = Hiding::new(transport, Arc::clone(&overlays)).boxed();
    let circuits = Arc::default();
    let relay = relaying::config(config.relay, config.is_hub, &config.limits, &circuits);
    let (protocols, (incoming, raw_streams)) =
        (Protocols::default(), mpsc::channel(MAX_RAW_STREAMS));
    config.raw_protocols.into_iter().for_each(|protocol| protocols.add(protocol));
    let raw = Streams::new(protocols, incoming);
    let behaviour =
        Behaviour::new(&config.identity, links, raw, relayed, relay, &config.limits, config.mdns)?;
    let id = config.identity.id();
    let mut swarm = Swarm::new(
        transport,
        behaviour,
        id,
        libp2p::swarm::Config::with_tokio_executor().with_idle_connection_timeout(IDLE_TIMEOUT),
    );
    let peers = Arc::new(Peers::default());
    let queue = Arc::new(GossipQueue {
        batcher: Batcher::new(config.limits.gossip_queue).into(),
        changed: tokio::sync::Notify::new(),
    });
    let (command_sender, commands) = mpsc::channel(MAX_COMMANDS);
    let (listening_sender, listening) = watch::channel(Listening::default());
    let (lookup_sender, lookups) = mpsc::channel(MAX_COMMANDS);
    let now = Instant::now();
    let (is_private, has_certificate) = (config.private.is_some(), config.certificate.is_some());
    let changes = watch::Sender::default();
    let reporting =
        Reporting { counters: Arc::clone(&counters), journal: Journal::default(), deliver };
    let guests = Guests::new(gossip::in_network(&config.guest_topics), config.relay);
    let policy = Policy::new(id, config.limits.peers, random());
    let relays = Relays::new(seeds.signallers, now)?;
    let mut listeners =
        Listeners::new(listening_sender, is_private, has_certificate, changes.clone());
    for address in config.listen {
        listeners.listen(&mut swarm, address, Origin::Configured)?;
    }
    let gossip =
        Gossip::new(id, Arc::clone(&queue), &config.limits, Arc::clone(&peers), &reporting);
    gossip.subscribe_to_beacons(&mut swarm)?;
    let mut book = StoredBook::new(book, config.folder, changes.clone(), now);
    book.exempt_wanted(&mut swarm);
    let dialer = Dialer::new(
        book,
        policy,
        lookup_sender,
        listening.clone(),
        is_private,
        Arc::clone(&peers),
        &reporting,
    );
    let node = Node {
        id,
        swarm,
        peers: Arc::clone(&peers),
        counters: Arc::clone(&counters),
        deliver: Arc::clone(&reporting.deliver),
        journal: reporting.journal.clone(),
        gossip,
        subscribers: Subscribers::new(guests, circuits, Arc::clone(&peers)),
        dialer,
        refusals: Refusals::new(id, is_private, reporting),
        direct_dials: DirectDials::new(is_private),
        duplicates: Duplicates::default(),
        suspects: Suspects::default(),
        relays,
        peer_lists: PeerLists::new(now),
        listeners,
        identified: HashMap::new(),
        changes,
        raw_streams,
        muxers,
    };
    let bridge = Bridge {
        id,
        peers,
        counters,
        gossip: queue,
        busy_poll: Arc::new(BusyPoll::new()),
        runtime: tokio::runtime::Handle::current(),
        listening,
        changes: node.changes.subscribe(),
        journal: node.journal.clone(),
        overlays,
        commands: command_sender,
    };
    Ok((bridge, node, commands, lookups))
}

/// Checks a configuration without using it.
pub(crate) fn check(config: &Config) -> Result<(), Error> {
    for address in &config.listen {
        crate::listeners::check(address, config.private.is_some(), config.certificate.is_some())?;
    }
    let limits = &config.limits;
    let min_gossip_transmit = MAX_FRAME.max(SUBSCRIPTIONS_BYTES) + GOSSIP_OVERHEAD;
    let least = [
        ("queue_normal", limits.queue_normal, MAX_NORMAL),
        ("queue_urgent", limits.queue_urgent, MAX_URGENT),
        ("inflow_normal", limits.inflow_normal, 1),
        ("inflow_urgent", limits.inflow_urgent, 1),
        ("gossip_transmit", limits.gossip_transmit, min_gossip_transmit),
        ("streams_per_peer", limits.streams_per_peer, 1),
    ];
    match least.into_iter().find(|(_, value, least)| value < least) {
        Some((name, value, least)) => Err(Error::Limit { name, value, least }),
        None => Ok(()),
    }
}

/// Returns a number from the system's random generator.
fn random() -> u64 {
    let key = libp2p::identity::ed25519::SecretKey::generate();
    let mut bytes = [0; 8];
    bytes.copy_from_slice(&key.as_ref()[..8]);
    u64::from_be_bytes(bytes)
}

impl Node {
    async fn run(
        mut self,
        mut commands: mpsc::Receiver<Command>,
        mut lookups: mpsc::Receiver<(Lookup, Vec<Multiaddr>)>,
        backlog: Option<Arc<Budget>>,
    ) {
        let gossip = Arc::clone(self.gossip.queue());
        let closing = loop {
            let wake = tokio::time::Instant::from_std(self.next_wake());
            // The swarm is not polled while too many events wait for the user.
            let room = std::future::poll_fn(|cx| match &backlog {
                Some(backlog) if !backlog.has_room(cx.waker()) => std::task::Poll::Pending,
                _ => std::task::Poll::Ready(()),
            });
            tokio::select! {
                command = commands.recv() => match command {
                    Some(Command::Close(reply)) => break Some(reply),
                    Some(command) => self.handle_command(command),
                    None => break None,
                },
                Some((lookup, addresses)) = lookups.recv() => {
                    self.handle_lookup(lookup, addresses);
                }
                event = async { room.await; self.swarm.select_next_some().await } => {
                    self.handle_swarm_event(event);
                }
                Some(stream) = self.raw_streams.recv() => self.deliver.deliver(Event::Raw(stream)),
                () = gossip.changed.notified() => {}
                () = tokio::time::sleep_until(wake) => {}
            }
            self.handle_timers(Instant::now());
            // Signing a flood of gossip must not keep the connections' tasks, with their heartbeats and receipts, from this thread.
            let now = Instant::now();
            if gossip.batcher.lock().due(now).is_some_and(|due| due <= now) {
                tokio::task::yield_now().await;
            }
        };
        self.close().await;
        if let Some(reply) = closing {
            let _ = reply.send(());
        }
    }

    /// Returns when [`handle_timers`](Self::handle_timers) has to run at the latest.
    fn next_wake(&self) -> Instant {
        let now = Instant::now();
        [
            self.gossip.due(now),
            self.refusals.due(),
            self.relays.due(),
            self.subscribers.due(),
            self.direct_dials.due(),
            self.duplicates.due(now),
            self.suspects.due(now),
            Some(self.peer_lists.due()),
        ]
        .into_iter()
        .flatten()
        .fold(self.dialer.due(), Instant::min)
    }

    fn handle_timers(&mut self, now: Instant) {
        let Self { swarm, dialer, refusals, .. } = self;
        self.gossip.send(swarm, now);
        self.gossip.send_beacons(swarm, refusals, now);
        for address in dialer.take_duplicates(now) {
            refusals.report_same_identity(self.id, Some(address));
        }
        self.duplicates.resolve(swarm, dialer, refusals, &self.counters, now);
        self.suspects.resolve(swarm, &self.journal, now);
        self.direct_dials.dial_due(swarm, &self.peers, dialer.book(), &self.identified, now);
        for relay in self.relays.take_due(now) {
            dialer.resolve(Lookup::Relay(relay.clone()), vec![relay]);
        }
        if self.subscribers.due().is_some_and(|at| at <= now) {
            self.subscribers.follow_guests(swarm, refusals);
        }
        dialer.dial_due(now);
        refusals.disconnect_due(swarm, now);
        self.peer_lists.send_if_due(&self.peers, dialer.book(), now);
        dialer.save_if_due(now);
    }

    fn handle_lookup(&mut self, lookup: Lookup, addresses: Vec<Multiaddr>) {
        match lookup {
            Lookup::Dial(dial) => self.dialer.dial(&mut self.swarm, dial, addresses),
            Lookup::Relay(relay) => {
                self.relays.listen_on_relay(&mut self.swarm, &self.listeners, relay, addresses)
            }
        }
    }

    async fn close(mut self) {
        let peers: Vec<PeerId> = self.swarm.connected_peers().copied().collect();
        for peer in peers {
            disconnect(&mut self.swarm, peer);
        }
        let disconnected = async {
            while self.swarm.connected_peers().next().is_some() {
                let event = self.swarm.select_next_some().await;
                self.handle_swarm_event(event);
            }
        };
        let deadline = tokio::time::Instant::now() + CLOSE_TIMEOUT;
        let _ = tokio::time::timeout_at(deadline, disconnected).await;
        // The muxers go on to send what was written last after the swarm has closed their connections.
        drop(self.swarm);
        let _ = tokio::time::timeout_at(deadline, self.muxers.recv()).await;
        self.dialer.into_book().close().await;
    }
}

/// Closes all connections with a peer. Returns whether there were any.
fn disconnect(swarm: &mut Swarm, peer: PeerId) -> bool {
    swarm.disconnect_peer_id(peer).is_ok()
}

/// Returns the seconds since 1970.
fn unix_time() -> u64 {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |since| since.as_secs())
}
