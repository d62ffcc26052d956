//! The task that owns the swarm of a host.

#![expect(
    unreachable_code,
    reason = "libp2p's derive passes on the events of behaviours that have none"
)]

use super::streams::{self, Incoming, Protocols, Streams};
use super::{Listen, circuit};
use crate::address::resolve;
use crate::book::split_peer_id;
use crate::explain::explain;
use crate::filtered::{Filtered, guarded};
use crate::listeners::Listening;
use crate::{Error, tcp, transport};
use libp2p::core::transport::ListenerId;
use libp2p::futures::StreamExt as _;
use libp2p::identity::Keypair;
use libp2p::multiaddr::Protocol;
use libp2p::swarm::dial_opts::{DialOpts, PeerCondition};
use libp2p::swarm::{DialError, NetworkBehaviour, Swarm, SwarmEvent};
use libp2p::{Multiaddr, PeerId, StreamProtocol, connection_limits, dcutr, identify, ping, relay};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{interval, timeout};

/// How long a connection without streams stays.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// How often relays are asked again that do not listen for the host.
const RELAY_INTERVAL: Duration = Duration::from_secs(10);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
const MAX_CONNECTIONS: u32 = 256;
const MAX_PENDING_INBOUND: u32 = 64;

pub(super) enum Command {
    /// Answers at once.
    Sync(oneshot::Sender<()>),
    Dial(PeerId, Vec<Multiaddr>, oneshot::Sender<Result<(), String>>),
    Open(PeerId, StreamProtocol, streams::Reply),
    StopListening(oneshot::Sender<()>),
}

#[derive(NetworkBehaviour)]
struct Behaviour {
    limits: connection_limits::Behaviour,
    streams: Streams,
    identify: identify::Behaviour,
    ping: ping::Behaviour,
    relayed: Filtered<relay::client::Behaviour>,
    dcutr: dcutr::Behaviour,
}

pub(super) struct Driver {
    swarm: Swarm<Behaviour>,
    /// The listeners, each with its relay if it has one.
    listeners: HashMap<ListenerId, Option<PeerId>>,
    listening: watch::Sender<Listening>,
    /// Those who wait for a connection with a peer.
    dials: HashMap<PeerId, Vec<oneshot::Sender<Result<(), String>>>>,
    /// Dropped when the listeners are closed.
    closing: Option<oneshot::Sender<()>>,
    is_listening: bool,
}

impl Driver {
    pub(super) fn new(
        key: &Keypair,
        protocols: Protocols,
        incoming: mpsc::Sender<Incoming>,
    ) -> Result<Self, Error> {
        let id = key.public().to_peer_id();
        // The muxers end by themselves, and nobody waits for that.
        let (transport, relayed) = transport::build(key, None, None, &mpsc::channel(1).0)?;
        let limits = connection_limits::ConnectionLimits::default()
            .with_max_pending_incoming(Some(MAX_PENDING_INBOUND))
            .with_max_established(Some(MAX_CONNECTIONS));
        let identify = identify::Config::new("ipfs/0.1.0".to_owned(), key.public())
            .with_agent_version(concat!("synod-gateway/", env!("CARGO_PKG_VERSION")).into());
        let behaviour = Behaviour {
            limits: connection_limits::Behaviour::new(limits),
            streams: Streams::new(protocols, incoming),
            identify: identify::Behaviour::new(identify),
            ping: ping::Behaviour::default(),
            relayed: guarded(relayed),
            dcutr: dcutr::Behaviour::new(id),
        };
        let config =
            libp2p::swarm::Config::with_tokio_executor().with_idle_connection_timeout(IDLE_TIMEOUT);
        Ok(Self {
            swarm: Swarm::new(transport, behaviour, id, config),
            listeners: HashMap::new(),
            listening: watch::Sender::default(),
            dials: HashMap::new(),
            closing: None,
            is_listening: true,
        })
    }

    pub(super) fn listening(&self) -> watch::Receiver<Listening> {
        self.listening.subscribe()
    }

    pub(super) fn listen(&mut self, Listen { address, may_move }: &Listen) -> Result<(), Error> {
        let free = tcp::check_free(address).map_err(|error| error.to_string());
        let mut listened = free.and_then(|()| self.add_listener(address.clone(), None));
        if listened.is_err() && *may_move {
            let any_port = address.iter().map(|part| match part {
                Protocol::Tcp(_) => Protocol::Tcp(0),
                Protocol::Udp(_) => Protocol::Udp(0),
                other => other,
            });
            listened = self.add_listener(any_port.collect(), None);
        }
        listened.map_err(|why| Error::Listen { address: address.clone(), why })
    }

    fn add_listener(&mut self, address: Multiaddr, relay: Option<PeerId>) -> Result<(), String> {
        let listener = self.swarm.listen_on(address).map_err(|error| explain(&error))?;
        self.listeners.insert(listener, relay);
        self.listening.send_modify(|listening| listening.pending.extend([listener]));
        Ok(())
    }

    pub(super) async fn run(
        mut self,
        mut commands: mpsc::Receiver<Command>,
        relays: Arc<[(PeerId, Multiaddr)]>,
    ) {
        let mut circuits = Vec::new();
        for (relay, address) in relays.iter().cloned() {
            let first = resolve(address).await.into_iter().next();
            circuits.extend(first.map(|address| (relay, circuit(relay, address))));
        }
        let mut ticks = interval(RELAY_INTERVAL);
        ticks.reset();
        self.ask_relays(&circuits);
        loop {
            tokio::select! {
                command = commands.recv() => match command {
                    Some(command) => self.handle_command(command),
                    None => break,
                },
                event = self.swarm.select_next_some() => self.handle_event(event),
                _ = ticks.tick(), if self.is_listening && !circuits.is_empty() => self.ask_relays(&circuits),
            }
        }
        self.close().await;
    }

    fn ask_relays(&mut self, circuits: &[(PeerId, Multiaddr)]) {
        for (relay, address) in circuits {
            if !self.listeners.values().any(|known| *known == Some(*relay))
                && let Err(why) = self.add_listener(address.clone(), Some(*relay))
            {
                tracing::debug!("the relay {relay} cannot be asked: {why}");
            }
        }
    }

    fn handle_command(&mut self, command: Command) {
        match command {
            Command::Sync(reply) => drop(reply.send(())),
            Command::Dial(peer, _, reply) if self.swarm.is_connected(&peer) => {
                drop(reply.send(Ok(())));
            }
            Command::Dial(peer, addresses, reply) => {
                // Two hosts that dial each other from the ports on which they listen would make one connection of two.
                let dial = DialOpts::peer_id(peer)
                    .condition(PeerCondition::DisconnectedAndNotDialing)
                    .addresses(addresses)
                    .allocate_new_port();
                match self.swarm.dial(dial.build()) {
                    Ok(()) | Err(DialError::DialPeerConditionFalse(_)) => {
                        self.dials.entry(peer).or_default().push(reply);
                    }
                    Err(error) => drop(reply.send(Err(describe(&error)))),
                }
            }
            Command::Open(peer, protocol, reply) => {
                self.swarm.behaviour_mut().streams.open(peer, protocol, reply);
            }
            Command::StopListening(reply) => {
                self.is_listening = false;
                self.listeners
                    .retain(|id, relay| self.swarm.remove_listener(*id) && relay.is_none());
                self.closing = (!self.listeners.is_empty()).then_some(reply);
            }
        }
    }

    fn handle_event(&mut self, event: SwarmEvent<BehaviourEvent>) {
        match event {
            SwarmEvent::ConnectionEstablished { peer_id, .. } => self.end_dials(&peer_id, &Ok(())),
            SwarmEvent::OutgoingConnectionError { peer_id: Some(peer), error, .. } => {
                self.end_dials(&peer, &Err(describe(&error)));
            }
            SwarmEvent::NewListenAddr { listener_id, address } => {
                let address = split_peer_id(&address).0;
                self.listening.send_modify(|listening| {
                    listening.pending.remove(&listener_id);
                    if !listening.addresses.contains(&address) {
                        listening.addresses.push(address);
                    }
                });
            }
            SwarmEvent::ExpiredListenAddr { address, .. } => self.remove_addresses(&[address]),
            SwarmEvent::ListenerClosed { listener_id, addresses, .. } => {
                self.listening
                    .send_modify(|listening| listening.pending.retain(|id| *id != listener_id));
                self.remove_addresses(&addresses);
                self.listeners.remove(&listener_id);
                if self.listeners.is_empty() {
                    self.closing = None;
                }
            }
            _ => {}
        }
    }

    fn remove_addresses(&self, gone: &[Multiaddr]) {
        let is_gone = |address: &Multiaddr| gone.iter().any(|it| split_peer_id(it).0 == *address);
        self.listening.send_modify(|listening| listening.addresses.retain(|it| !is_gone(it)));
    }

    fn end_dials(&mut self, peer: &PeerId, result: &Result<(), String>) {
        for reply in self.dials.remove(peer).unwrap_or_default() {
            drop(reply.send(result.clone()));
        }
    }

    /// Closes the connections, so that they send what is left.
    async fn close(mut self) {
        for peer in self.swarm.connected_peers().copied().collect::<Vec<_>>() {
            let _ = self.swarm.disconnect_peer_id(peer);
        }
        let disconnected = async {
            while self.swarm.connected_peers().next().is_some() {
                self.swarm.select_next_some().await;
            }
        };
        let _ = timeout(CLOSE_TIMEOUT, disconnected).await;
    }
}

fn describe(error: &DialError) -> String {
    match error {
        DialError::NoAddresses => "no address of the peer is known".to_owned(),
        DialError::WrongPeerId { obtained, .. } => format!("another peer is there: {obtained}"),
        DialError::Transport(tried) => {
            let tried =
                tried.iter().map(|(at, e)| format!("{}: {}", split_peer_id(at).0, explain(e)));
            tried.collect::<Vec<_>>().join("; ")
        }
        other => explain(other),
    }
}
