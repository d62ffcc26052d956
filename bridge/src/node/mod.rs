//! The task that owns the swarm, the address book and all decisions.

mod commands;
mod dialing;
mod direct;
mod duplicates;
mod gossip;
mod gossip_liveness;
mod guests;
mod listeners;
mod probe;
mod refusals;
mod relays;
mod roaming;
mod swarm_events;
#[cfg(test)]
mod tests;

use crate::batch::{Batcher, MAX_FRAME};
use crate::behaviour::Behaviour;
use crate::book::Book;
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
use crate::limits::{
    Limits, MAX_COMMANDS, MAX_NORMAL, MAX_RAW_STREAMS, MAX_URGENT, SUBSCRIPTIONS_BYTES,
};
use crate::links::Links;
use crate::listeners::Listening;
use crate::overlays::Overlays;
use crate::policy::Policy;
use crate::raw::streams::{Incoming, Protocols, Streams};
use crate::relaying::{self, Circuits};
use crate::report::Shared;
use crate::self_dial::SelfDials;
use crate::stats::Counters;
use crate::{Config, Error, Identified, Origin, files, transport};
use dialing::{Dial, Lookup};
use direct::DirectDials;
use duplicates::Duplicates;
use gossip_liveness::GossipLiveness;
use libp2p::Transport as _;
use libp2p::futures::StreamExt as _;
use libp2p::swarm::{ConnectionId, Swarm};
use libp2p::{Multiaddr, PeerId};
use refusals::ReportedRefusals;
use relays::Relays;
use roaming::Suspects;
use std::collections::{BTreeSet, HashMap};
use std::convert::Infallible;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};
use tokio::sync::{mpsc, watch};

/// How often a changed address book is written.
const SAVE_INTERVAL: Duration = Duration::from_secs(10);
/// How soon it is written after a new peer or address, so that a killed node finds its peers again.
const SAVE_DELAY: Duration = Duration::from_millis(500);
/// How long a refused peer has to read the reason before it is disconnected.
const DISCONNECT_DELAY: Duration = Duration::from_millis(500);
/// How often a list of peers is sent to one of the neighbours.
const PEERS_INTERVAL: Duration = Duration::from_secs(30);
/// How often after a new peer has connected.
const NEW_PEER_INTERVAL: Duration = Duration::from_millis(600);
/// The most neighbours that get a list soon after a new peer has connected.
const MAX_NEW_PEER_LISTS: usize = 16;
/// The bytes that a gossip router adds to a frame: signature, ids, topic, and what it reads ahead.
const GOSSIP_OVERHEAD: usize = 16 << 10;
/// How long libp2p keeps a connection without any of Synod's streams.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);
const THREAD_NAME: &str = "bridge";
/// `EX_SOFTWARE` of sysexits(3).
const PANIC_STATUS: i32 = 70;
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct Node {
    id: PeerId,
    swarm: Swarm<Behaviour>,
    peers: Arc<Peers>,
    counters: Arc<Counters>,
    deliver: Arc<dyn Deliver>,
    gossip: Arc<GossipQueue>,
    /// When to send gossip again. Set if the queues of all neighbours were full.
    gossip_retry_at: Option<Instant>,
    gossip_inflow: Arc<Budget>,
    gossip_inflows: HashMap<PeerId, Arc<Budget>>,
    gossip_liveness: GossipLiveness,
    /// The topics that the user subscribes to, by their names in the network.
    topics: BTreeSet<String>,
    guests: Guests,
    /// When to look at what guests subscribe to.
    follow_guests_at: Option<Instant>,
    circuits: Arc<Circuits>,
    limits: Limits,
    is_private: bool,
    has_certificate: bool,
    book: Book,
    /// The peers that the user added, for which the limits on connections do not hold.
    exempt: BTreeSet<PeerId>,
    has_unsaved_book: bool,
    save_at: Instant,
    saving: Option<tokio::task::JoinHandle<()>>,
    folder: PathBuf,
    policy: Policy,
    dial_at: Instant,
    dials: HashMap<ConnectionId, Dial>,
    /// Dials that wait for another connection with the same peer to become ready.
    waiting: Vec<(PeerId, Dial)>,
    lookups: mpsc::Sender<(Lookup, Vec<Multiaddr>)>,
    self_dials: SelfDials,
    boots: HashMap<PeerId, Vec<u64>>,
    refusals: ReportedRefusals,
    direct_dials: DirectDials,
    duplicates: Duplicates,
    suspects: Suspects,
    relays: Relays,
    /// Refused peers and when to disconnect them.
    disconnects: Vec<(Instant, PeerId)>,
    /// Counts the lists of peers sent in turn, which determines the next receiver.
    lists_sent: usize,
    /// How many lists are still to be sent soon because of a new peer.
    new_peer_lists: usize,
    send_peers_at: Instant,
    listening: watch::Sender<Listening>,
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
    let swarm = Swarm::new(
        transport,
        behaviour,
        id,
        libp2p::swarm::Config::with_tokio_executor().with_idle_connection_timeout(IDLE_TIMEOUT),
    );
    let peers = Arc::new(Peers::default());
    let gossip = Arc::new(GossipQueue {
        batcher: Batcher::new(config.limits.gossip_queue).into(),
        changed: tokio::sync::Notify::new(),
    });
    let (command_sender, commands) = mpsc::channel(MAX_COMMANDS);
    let (listening_sender, listening) = watch::channel(Listening::default());
    let (lookup_sender, lookups) = mpsc::channel(MAX_COMMANDS);
    let now = Instant::now();
    let mut node = Node {
        id,
        swarm,
        peers: Arc::clone(&peers),
        counters: Arc::clone(&counters),
        deliver,
        gossip: Arc::clone(&gossip),
        gossip_retry_at: None,
        gossip_inflow: Budget::new(config.limits.gossip_inflow),
        gossip_inflows: HashMap::new(),
        gossip_liveness: GossipLiveness::new(
            config.limits.beacon_interval,
            config.limits.beacons_missed,
        ),
        topics: BTreeSet::new(),
        guests: Guests::new(gossip::in_network(&config.guest_topics), config.relay),
        follow_guests_at: None,
        circuits,
        policy: Policy::new(id, config.limits.peers, random()),
        limits: config.limits,
        is_private: config.private.is_some(),
        has_certificate: config.certificate.is_some(),
        book,
        exempt: BTreeSet::new(),
        has_unsaved_book: false,
        save_at: now + SAVE_INTERVAL,
        saving: None,
        folder: config.folder,
        dial_at: now,
        dials: HashMap::new(),
        waiting: Vec::new(),
        lookups: lookup_sender,
        self_dials: SelfDials::default(),
        boots: HashMap::new(),
        refusals: ReportedRefusals::default(),
        direct_dials: DirectDials::default(),
        duplicates: Duplicates::default(),
        suspects: Suspects::default(),
        relays: Relays::new(seeds.signallers, now)?,
        disconnects: Vec::new(),
        lists_sent: 0,
        new_peer_lists: 0,
        send_peers_at: now + PEERS_INTERVAL,
        listening: listening_sender,
        identified: HashMap::new(),
        changes: watch::Sender::default(),
        journal: Journal::default(),
        raw_streams,
        muxers,
    };
    for address in config.listen {
        node.listen(address, Origin::Configured)?;
    }
    node.subscribe_to_beacons()?;
    node.exempt_wanted();
    let bridge = Bridge {
        id,
        peers,
        counters,
        gossip,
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
        let gossip = Arc::clone(&self.gossip);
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
        let gossip = self.gossip_retry_at.or_else(|| self.gossip.batcher.lock().due(now));
        [
            gossip,
            self.has_unsaved_book.then_some(self.save_at),
            self.disconnects.iter().map(|(at, _)| *at).min(),
            self.self_dials.due(),
            self.gossip_liveness.due(),
            self.relays.due(),
            self.follow_guests_at,
            self.direct_dials.due(),
            self.duplicates.due(now),
            self.suspects.due(now),
            Some(self.send_peers_at),
        ]
        .into_iter()
        .flatten()
        .fold(self.dial_at, Instant::min)
    }

    fn handle_timers(&mut self, now: Instant) {
        self.send_gossip(now);
        self.send_beacons(now);
        for address in self.self_dials.take_duplicates(now) {
            self.report_same_identity(self.id, Some(address));
        }
        self.resolve_duplicates(now);
        self.resolve_suspects(now);
        self.dial_directly(now);
        self.request_relays(now);
        if self.follow_guests_at.is_some_and(|at| at <= now) {
            self.follow_guests();
        }
        if self.dial_at <= now {
            self.dial_due(now);
        }
        for (_, peer) in self.disconnects.extract_if(.., |(at, _)| *at <= now).collect::<Vec<_>>() {
            self.disconnect(peer);
        }
        if self.send_peers_at <= now {
            let has_news = self.new_peer_lists > 0;
            self.send_peers_at = now + if has_news { NEW_PEER_INTERVAL } else { PEERS_INTERVAL };
            self.new_peer_lists = self.new_peer_lists.saturating_sub(1);
            self.send_peers_in_turn();
        }
        if self.has_unsaved_book && self.save_at <= now {
            self.save(now);
        }
    }

    /// Saves the changed address book soon, and asks the policy what to dial now.
    fn handle_book_change(&mut self) {
        self.save_soon();
        self.dial_at = Instant::now();
    }

    fn save_soon(&mut self) {
        self.exempt_wanted();
        self.has_unsaved_book = true;
        self.save_at = self.save_at.min(Instant::now() + SAVE_DELAY);
    }

    /// Writes the address book on another thread, unless that still writes an earlier state.
    fn save(&mut self, now: Instant) {
        self.save_at = now + SAVE_INTERVAL;
        if self.saving.as_ref().is_some_and(|saving| !saving.is_finished()) {
            return;
        }
        self.has_unsaved_book = false;
        let (folder, book) = (self.folder.clone(), self.book.clone());
        self.saving = Some(tokio::task::spawn_blocking(move || save(&folder, &book)));
    }

    async fn close(mut self) {
        let peers: Vec<PeerId> = self.swarm.connected_peers().copied().collect();
        for peer in peers {
            self.disconnect(peer);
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
        if let Some(saving) = self.saving.take() {
            let _ = saving.await;
        }
        save(&self.folder, &self.book);
    }
}

fn save(folder: &std::path::Path, book: &Book) {
    if let Err(error) = files::write_book(folder, book) {
        let path = folder.join(files::BOOK_FILE);
        tracing::warn!("{}: {error}: the address book is not saved", path.display());
    }
}

/// Returns the seconds since 1970.
fn unix_time() -> u64 {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |since| since.as_secs())
}
