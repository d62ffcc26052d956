//! The libp2p behaviour that admits connections and gives each a handler for lanes and streams.

use crate::address::{host, is_relayed, is_websocket};
use crate::conn::Conn;
use crate::gate::Gate;
use crate::handler::Handler;
use crate::limits::Limits;
use crate::overlays::{Carried, Loop, Overlays};
use crate::report::{Report, Shared};
use libp2p::core::Endpoint;
use libp2p::core::transport::PortUse;
use libp2p::multiaddr::Protocol;
use libp2p::swarm::{
    ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandler, THandlerInEvent,
    THandlerOutEvent, ToSwarm,
};
use libp2p::{Multiaddr, PeerId};
use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Instant;

#[derive(Debug)]
pub(crate) struct LinkEvent {
    pub(crate) conn: Arc<Conn>,
    pub(crate) report: Report,
}

pub(crate) struct Links {
    pub(crate) gate: Gate,
    pub(crate) overlays: Arc<Overlays>,
    shared: Arc<Shared>,
    limits: Limits,
    conns: HashMap<ConnectionId, Arc<Conn>>,
    /// The dial that the node is about to start. Dials of other behaviours are refused.
    pub(crate) dialing: Option<ConnectionId>,
    /// Relays, which other behaviours may dial, too.
    pub(crate) relays: BTreeSet<PeerId>,
    events: VecDeque<LinkEvent>,
    waker: Option<Waker>,
}

impl Links {
    pub(crate) fn new(
        gate: Gate,
        overlays: Arc<Overlays>,
        shared: Arc<Shared>,
        limits: Limits,
    ) -> Self {
        Self {
            gate,
            overlays,
            shared,
            limits,
            conns: HashMap::new(),
            dialing: None,
            relays: BTreeSet::new(),
            events: VecDeque::new(),
            waker: None,
        }
    }

    pub(crate) fn conn(&self, id: ConnectionId) -> Option<&Arc<Conn>> {
        self.conns.get(&id)
    }

    /// Whether a peer is connected by a WebSocket.
    pub(crate) fn has_websocket(&self, peer: &PeerId) -> bool {
        self.conns.values().any(|conn| conn.peer == *peer && is_websocket(&conn.address))
    }

    fn new_handler(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        address: &Multiaddr,
        local: Option<&Multiaddr>,
    ) -> Result<Handler, ConnectionDenied> {
        self.gate.check_peer(&peer, Instant::now()).map_err(ConnectionDenied::new)?;
        // It would count as direct, and end the relayed connection that it may travel in.
        let is_relayed_now =
            || self.conns.values().any(|conn| conn.peer == peer && conn.relay.get().is_some());
        let carried = self.overlays.carried(peer, address);
        if carried.is_some_and(|why| why == Carried::Alias || is_relayed_now()) {
            return Err(ConnectionDenied::new(Loop));
        }
        let conn = Conn::new(id, peer, address.clone(), local.is_some(), &self.limits);
        // Of an inbound connection, only the local address names the relay.
        if let Some(relayed) = Some(local.unwrap_or(address)).filter(|it| is_relayed(it)) {
            let is_place =
                |part: &Protocol<'_>| !matches!(part, Protocol::P2p(_) | Protocol::P2pCircuit);
            conn.relay.get_or_init(|| relayed.iter().take_while(is_place).collect());
        }
        // Another behaviour may still refuse the connection, so it is not added to `conns` before its handler runs.
        Ok(Handler::new(conn, Arc::clone(&self.shared)))
    }
}

/// The most relays that are remembered from relayed addresses.
const MAX_RELAYS: usize = 64;

/// Another behaviour tried to dial a peer that the policy has not chosen.
#[derive(Debug, thiserror::Error)]
#[error("no connection was requested")]
struct NotRequested;

fn relay_of(address: &Multiaddr) -> Option<PeerId> {
    let mut relay = None;
    for part in address {
        match part {
            Protocol::P2p(peer) => relay = Some(peer),
            Protocol::P2pCircuit => return relay,
            _ => {}
        }
    }
    None
}

impl NetworkBehaviour for Links {
    type ConnectionHandler = Handler;
    type ToSwarm = LinkEvent;

    fn handle_pending_inbound_connection(
        &mut self,
        id: ConnectionId,
        _: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<(), ConnectionDenied> {
        let Some(host) = host(remote) else { return Ok(()) };
        if is_websocket(remote) {
            self.gate.add_websocket(id).map_err(ConnectionDenied::new)?;
        }
        self.gate.add_pending(id, host).map_err(ConnectionDenied::new)
    }

    fn handle_established_inbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.gate.establish(id);
        self.new_handler(id, peer, remote, Some(local))
    }

    fn handle_pending_outbound_connection(
        &mut self,
        id: ConnectionId,
        peer: Option<PeerId>,
        addresses: &[Multiaddr],
        _: Endpoint,
    ) -> Result<Vec<Multiaddr>, ConnectionDenied> {
        let is_requested = self.dialing.take() == Some(id);
        let Some(peer) = peer else {
            return if is_requested {
                Ok(Vec::new())
            } else {
                Err(ConnectionDenied::new(NotRequested))
            };
        };
        self.gate.check_peer(&peer, Instant::now()).map_err(ConnectionDenied::new)?;
        // Kademlia would connect with every peer that it learns of, but only the policy chooses peers. Other behaviours
        // may dial connected ones, to replace a relayed connection by a direct one.
        let is_connected = self.conns.values().any(|conn| conn.peer == peer);
        if !is_requested && !is_connected && !self.relays.contains(&peer) {
            return Err(ConnectionDenied::new(NotRequested));
        }
        if is_requested {
            // libp2p dials the relay of a relayed address by itself.
            self.relays.extend(addresses.iter().filter_map(relay_of).take(MAX_RELAYS));
            while self.relays.len() > MAX_RELAYS {
                self.relays.pop_first();
            }
        }
        Ok(Vec::new())
    }

    fn handle_established_outbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        address: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.new_handler(id, peer, address, None)
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        match event {
            FromSwarm::ConnectionClosed(closed) => {
                self.gate.remove(closed.connection_id);
                self.conns.remove(&closed.connection_id);
            }
            FromSwarm::ListenFailure(failure) => self.gate.remove(failure.connection_id),
            _ => {}
        }
    }

    fn on_connection_handler_event(
        &mut self,
        _: PeerId,
        id: ConnectionId,
        report: THandlerOutEvent<Self>,
    ) {
        let report = match report {
            Report::Established(conn) => {
                self.conns.insert(id, conn);
                return;
            }
            report => report,
        };
        if let Some(conn) = self.conns.get(&id) {
            self.events.push_back(LinkEvent { conn: Arc::clone(conn), report });
            if let Some(waker) = self.waker.take() {
                waker.wake();
            }
        }
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<ToSwarm<LinkEvent, THandlerInEvent<Self>>> {
        if let Some(event) = self.events.pop_front() {
            return Poll::Ready(ToSwarm::GenerateEvent(event));
        }
        self.waker = Some(cx.waker().clone());
        Poll::Pending
    }
}
