//! libp2p's gossip router, which also reports the peers whose messages it drops for their signatures, and loses no
//! subscription with a connection.

use libp2p::core::Endpoint;
use libp2p::core::transport::PortUse;
use libp2p::gossipsub::{self, ValidationError};
use libp2p::gossipsub::{
    AllowAllSubscriptionFilter, IdentityTransform, MaxCountSubscriptionFilter,
};
use libp2p::swarm::behaviour::ConnectionEstablished;
use libp2p::swarm::{
    ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandler, THandlerInEvent,
    THandlerOutEvent, ToSwarm,
};
use libp2p::{Multiaddr, PeerId};
use std::collections::BTreeSet;
use std::ops::{Deref, DerefMut};
use std::task::{Context, Poll};

/// The crate does not export its name.
type HandlerEvent = THandlerOutEvent<Gossip>;

pub(crate) struct Router {
    inner: Gossip,
    unsigned: BTreeSet<PeerId>,
    /// The connected peers from which a message has come, be it a duplicate, since [`Router::take_heard`].
    heard: BTreeSet<PeerId>,
}

#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "nearly all events are of the large kind")]
pub(crate) enum RouterEvent {
    Gossip(gossipsub::Event),
    /// A neighbour has sent a message without a valid signature.
    Unsigned(PeerId),
}

impl Router {
    pub(crate) fn new(inner: Gossip) -> Self {
        Self { inner, unsigned: BTreeSet::new(), heard: BTreeSet::new() }
    }

    /// Whether gossip has come from a neighbour since the last call.
    pub(crate) fn take_heard(&mut self, peer: &PeerId) -> bool {
        self.heard.remove(peer)
    }
}

impl Deref for Router {
    type Target = Gossip;

    fn deref(&self) -> &Gossip {
        &self.inner
    }
}

impl DerefMut for Router {
    fn deref_mut(&mut self) -> &mut Gossip {
        &mut self.inner
    }
}

impl NetworkBehaviour for Router {
    type ConnectionHandler = THandler<Gossip>;
    type ToSwarm = RouterEvent;

    fn handle_established_inbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.inner.handle_established_inbound_connection(id, peer, local, remote)
    }

    fn handle_established_outbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        address: &Multiaddr,
        role: Endpoint,
        port: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.inner.handle_established_outbound_connection(id, peer, address, role, port)
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        self.inner.on_swarm_event(event);
        if let FromSwarm::ConnectionClosed(closed) = event {
            self.heard.remove(&closed.peer_id);
        }
        // It tells a peer of each subscription once, by any of their connections, and one that closes may take that with it.
        // It tells of all when it takes a connection for the first.
        if let FromSwarm::ConnectionClosed(closed) = event
            && closed.remaining_established > 0
        {
            self.inner.on_swarm_event(FromSwarm::ConnectionEstablished(ConnectionEstablished {
                peer_id: closed.peer_id,
                connection_id: closed.connection_id,
                endpoint: closed.endpoint,
                failed_addresses: &[],
                other_established: 0,
            }));
        }
    }

    fn on_connection_handler_event(&mut self, peer: PeerId, id: ConnectionId, event: HandlerEvent) {
        if let HandlerEvent::Message { invalid_messages, .. } = &event
            && invalid_messages.iter().any(|(_, why)| *why == ValidationError::InvalidSignature)
        {
            self.unsigned.insert(peer);
        }
        if matches!(&event, HandlerEvent::Message { rpc, .. } if !rpc.messages.is_empty()) {
            self.heard.insert(peer);
        }
        self.inner.on_connection_handler_event(peer, id, event);
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<ToSwarm<RouterEvent, THandlerInEvent<Self>>> {
        match self.unsigned.pop_first() {
            Some(peer) => Poll::Ready(ToSwarm::GenerateEvent(RouterEvent::Unsigned(peer))),
            None => self.inner.poll(cx).map(|event| event.map_out(RouterEvent::Gossip)),
        }
    }
}

pub(crate) type Gossip = gossipsub::Behaviour<IdentityTransform, Filter>;

type Filter = MaxCountSubscriptionFilter<AllowAllSubscriptionFilter>;
