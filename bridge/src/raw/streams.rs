//! The libp2p behaviour for streams of any protocol. The crate `libp2p-stream` drops inbound streams that come in a
//! burst, and chooses among a peer's connections at random, relayed or not.

use crate::address::is_relayed;
use crate::limits::SETUP_TIMEOUT;
use libp2p::core::transport::PortUse;
use libp2p::core::upgrade::{InboundUpgrade, ReadyUpgrade};
use libp2p::core::{Endpoint, UpgradeInfo};
use libp2p::swarm::handler::{
    ConnectionEvent, DialUpgradeError, FullyNegotiatedInbound, FullyNegotiatedOutbound,
};
use libp2p::swarm::{
    ConnectionDenied, ConnectionHandler, ConnectionHandlerEvent, ConnectionId, FromSwarm,
    NetworkBehaviour, NotifyHandler, StreamUpgradeError, SubstreamProtocol, ToSwarm,
};
use libp2p::{Multiaddr, PeerId, Stream, StreamProtocol};
use parking_lot::Mutex;
use std::collections::{HashMap, VecDeque};
use std::convert::Infallible;
use std::future::{Ready, ready};
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::sync::{mpsc, oneshot};

pub(crate) type Reply = oneshot::Sender<Result<Stream, String>>;

/// A stream that a peer has opened.
#[derive(Debug)]
pub struct Incoming {
    /// The peer.
    pub peer: PeerId,
    /// The address from which the peer is connected. If that is through a relay, the relay's.
    pub origin: Multiaddr,
    /// The protocol that was agreed on.
    pub protocol: StreamProtocol,
    /// The stream. Dropping it resets it.
    pub stream: Stream,
}

/// The protocols whose streams are accepted.
#[derive(Clone, Debug, Default)]
pub(crate) struct Protocols(Arc<Mutex<Vec<StreamProtocol>>>);

impl Protocols {
    pub(crate) fn add(&self, protocol: StreamProtocol) {
        let mut all = self.0.lock();
        if !all.contains(&protocol) {
            all.push(protocol);
        }
    }

    pub(crate) fn remove(&self, protocol: &str) {
        self.0.lock().retain(|known| known.as_ref() != protocol);
    }
}

impl UpgradeInfo for Protocols {
    type Info = StreamProtocol;
    type InfoIter = Vec<StreamProtocol>;

    fn protocol_info(&self) -> Self::InfoIter {
        self.0.lock().clone()
    }
}

impl InboundUpgrade<Stream> for Protocols {
    type Output = (Stream, StreamProtocol);
    type Error = Infallible;
    type Future = Ready<Result<Self::Output, Infallible>>;

    fn upgrade_inbound(self, stream: Stream, protocol: StreamProtocol) -> Self::Future {
        ready(Ok((stream, protocol)))
    }
}

pub(crate) struct Streams {
    protocols: Protocols,
    incoming: mpsc::Sender<Incoming>,
    /// The peer of each connection, and whether that is relayed.
    connections: HashMap<ConnectionId, (PeerId, bool)>,
    requests: VecDeque<ToSwarm<Infallible, (StreamProtocol, Reply)>>,
}

impl Streams {
    pub(crate) fn new(protocols: Protocols, incoming: mpsc::Sender<Incoming>) -> Self {
        Self { protocols, incoming, connections: HashMap::new(), requests: VecDeque::new() }
    }

    /// Opens a stream, on a direct connection if there is one. The swarm has to be polled afterwards.
    pub(crate) fn open(&mut self, peer: PeerId, protocol: StreamProtocol, reply: Reply) {
        let with_peer = self.connections.iter().filter(|(_, (other, _))| *other == peer);
        if let Some((id, _)) = with_peer.min_by_key(|(_, (_, is_relayed))| *is_relayed) {
            let (handler, event) = (NotifyHandler::One(*id), (protocol, reply));
            self.requests.push_back(ToSwarm::NotifyHandler { peer_id: peer, handler, event });
        }
    }

    fn handler(&self, peer: PeerId, origin: &Multiaddr) -> Handler {
        let (protocols, incoming) = (self.protocols.clone(), self.incoming.clone());
        Handler { peer, origin: origin.clone(), protocols, incoming, requests: VecDeque::new() }
    }
}

impl NetworkBehaviour for Streams {
    type ConnectionHandler = Handler;
    type ToSwarm = Infallible;

    fn handle_established_inbound_connection(
        &mut self,
        _: ConnectionId,
        peer: PeerId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<Handler, ConnectionDenied> {
        // libp2p names the relay of an inbound connection in the local address.
        Ok(self.handler(peer, if is_relayed(local) { local } else { remote }))
    }

    fn handle_established_outbound_connection(
        &mut self,
        _: ConnectionId,
        peer: PeerId,
        address: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<Handler, ConnectionDenied> {
        Ok(self.handler(peer, address))
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        match event {
            FromSwarm::ConnectionEstablished(new) => {
                self.connections
                    .insert(new.connection_id, (new.peer_id, new.endpoint.is_relayed()));
            }
            FromSwarm::ConnectionClosed(closed) => {
                self.connections.remove(&closed.connection_id);
            }
            _ => {}
        }
    }

    fn on_connection_handler_event(&mut self, _: PeerId, _: ConnectionId, event: Infallible) {
        match event {}
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Infallible, (StreamProtocol, Reply)>> {
        self.requests.pop_front().map_or(Poll::Pending, Poll::Ready)
    }
}

pub(crate) struct Handler {
    peer: PeerId,
    origin: Multiaddr,
    protocols: Protocols,
    incoming: mpsc::Sender<Incoming>,
    requests: VecDeque<(StreamProtocol, Reply)>,
}

impl ConnectionHandler for Handler {
    type FromBehaviour = (StreamProtocol, Reply);
    type ToBehaviour = Infallible;
    type InboundProtocol = Protocols;
    type OutboundProtocol = ReadyUpgrade<StreamProtocol>;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = Reply;

    fn listen_protocol(&self) -> SubstreamProtocol<Protocols> {
        SubstreamProtocol::new(self.protocols.clone(), ()).with_timeout(SETUP_TIMEOUT)
    }

    fn poll(
        &mut self,
        _: &mut Context<'_>,
    ) -> Poll<ConnectionHandlerEvent<Self::OutboundProtocol, Reply, Infallible>> {
        let Some((protocol, reply)) = self.requests.pop_front() else { return Poll::Pending };
        let protocol =
            SubstreamProtocol::new(ReadyUpgrade::new(protocol), reply).with_timeout(SETUP_TIMEOUT);
        Poll::Ready(ConnectionHandlerEvent::OutboundSubstreamRequest { protocol })
    }

    fn on_behaviour_event(&mut self, request: Self::FromBehaviour) {
        self.requests.push_back(request);
    }

    fn on_connection_event(
        &mut self,
        event: ConnectionEvent<'_, Protocols, Self::OutboundProtocol, (), Reply>,
    ) {
        match event {
            ConnectionEvent::FullyNegotiatedInbound(FullyNegotiatedInbound {
                protocol: (stream, protocol),
                ..
            }) => {
                let (peer, origin) = (self.peer, self.origin.clone());
                drop(self.incoming.try_send(Incoming { peer, origin, protocol, stream }));
            }
            ConnectionEvent::FullyNegotiatedOutbound(FullyNegotiatedOutbound {
                protocol,
                info,
            }) => {
                drop(info.send(Ok(protocol)));
            }
            ConnectionEvent::DialUpgradeError(DialUpgradeError { info, error }) => {
                let why = match error {
                    StreamUpgradeError::NegotiationFailed => "protocol not supported".to_owned(),
                    StreamUpgradeError::Timeout => "the peer did not answer in time".to_owned(),
                    other => other.to_string(),
                };
                drop(info.send(Err(why)));
            }
            _ => {}
        }
    }
}
