//! A behaviour of libp2p that does not hear some events of the swarm. It is asked about established connections only.

use libp2p::core::Endpoint;
use libp2p::core::transport::PortUse;
use libp2p::swarm::{
    ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandler, THandlerInEvent,
    THandlerOutEvent, ToSwarm,
};
use libp2p::{Multiaddr, PeerId, relay};
use std::task::{Context, Poll};

type Filter = Box<dyn Fn(&FromSwarm<'_>) -> bool + Send>;

pub(crate) struct Filtered<B> {
    inner: B,
    is_kept_from: Filter,
}

impl<B> Filtered<B> {
    pub(crate) fn new(
        inner: B,
        is_kept_from: impl Fn(&FromSwarm<'_>) -> bool + Send + 'static,
    ) -> Self {
        Self { inner, is_kept_from: Box::new(is_kept_from) }
    }
}

/// Keeps closed listeners from a relay's client. libp2p-relay 0.22 forgets their reservations, and panics if the relay's answer
/// is still on its way.
pub(crate) fn guarded(client: relay::client::Behaviour) -> Filtered<relay::client::Behaviour> {
    Filtered::new(client, |event| matches!(event, FromSwarm::ListenerClosed(_)))
}

impl<B: NetworkBehaviour> NetworkBehaviour for Filtered<B> {
    type ConnectionHandler = THandler<B>;
    type ToSwarm = B::ToSwarm;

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
        if !(self.is_kept_from)(&event) {
            self.inner.on_swarm_event(event);
        }
    }

    fn on_connection_handler_event(
        &mut self,
        peer: PeerId,
        id: ConnectionId,
        event: THandlerOutEvent<Self>,
    ) {
        self.inner.on_connection_handler_event(peer, id, event);
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<ToSwarm<B::ToSwarm, THandlerInEvent<Self>>> {
        self.inner.poll(cx)
    }
}
