//! The composition of all libp2p behaviours.

#![expect(
    unreachable_code,
    reason = "libp2p's derive passes on the events of behaviours that have none"
)]

use crate::Error;
use crate::address::host;
use crate::filtered::{Filtered, guarded};
use crate::frame::VERSIONS;
use crate::identity::Identity;
use crate::limits::{Limits, MAX_GOSSIP_IDS, MAX_TOPICS, SUBSCRIPTIONS_BYTES};
use crate::links::Links;
use crate::raw::streams::Streams;
use crate::router::{Gossip, Router};
use libp2p::dcutr;
use libp2p::gossipsub;
use libp2p::gossipsub::{
    AllowAllSubscriptionFilter, MaxCountSubscriptionFilter, MessageAuthenticity,
};
use libp2p::kad::store::MemoryStore;
use libp2p::swarm::FromSwarm;
use libp2p::swarm::NetworkBehaviour;
use libp2p::swarm::behaviour::toggle::Toggle;
use libp2p::{
    StreamProtocol, autonat, connection_limits, identify, kad, mdns, memory_connection_limits,
    ping, relay,
};
use std::time::Duration;

const KADEMLIA: StreamProtocol = StreamProtocol::new("/synod/kad/1");
/// How often a connection is checked and its round trip measured.
const PING_INTERVAL: Duration = Duration::from_secs(15);
const PING_TIMEOUT: Duration = Duration::from_secs(10);
/// The part of the machine's memory above which new connections are refused.
const MAX_MEMORY: f64 = 0.9;

// The limits come first, so that the other behaviours never see a connection that exceeds them.
#[derive(NetworkBehaviour)]
pub(crate) struct Behaviour {
    pub(crate) limits: connection_limits::Behaviour,
    memory: memory_connection_limits::Behaviour,
    pub(crate) links: Links,
    pub(crate) raw: Streams,
    pub(crate) gossip: Router,
    pub(crate) kad: kad::Behaviour<MemoryStore>,
    pub(crate) identify: identify::Behaviour,
    ping: ping::Behaviour,
    mdns: Toggle<mdns::tokio::Behaviour>,
    relay_client: Filtered<relay::client::Behaviour>,
    relay: relay::Behaviour,
    dcutr: Filtered<dcutr::Behaviour>,
    autonat: autonat::Behaviour,
}

impl Behaviour {
    pub(crate) fn new(
        identity: &Identity,
        links: Links,
        raw: Streams,
        relay_client: relay::client::Behaviour,
        relay: relay::Config,
        limits: &Limits,
        mdns: bool,
    ) -> Result<Self, Error> {
        let (id, key) = (identity.id(), identity.keypair());
        let connections = connection_limits::ConnectionLimits::default()
            .with_max_pending_incoming(Some(limits.pending))
            .with_max_pending_outgoing(Some(limits.pending))
            .with_max_established(Some(limits.connections))
            .with_max_established_per_peer(Some(limits.connections_per_peer));
        let memory = match limits.memory {
            Some(bytes) => memory_connection_limits::Behaviour::with_max_bytes(bytes),
            None => memory_connection_limits::Behaviour::with_max_percentage(MAX_MEMORY),
        };
        let mdns = if mdns {
            let started = mdns::tokio::Behaviour::new(mdns::Config::default(), id);
            Some(started.map_err(Error::Mdns)?)
        } else {
            None
        };
        let identify = identify::Config::new(format!("/synod/{}", VERSIONS.end()), key.public())
            .with_agent_version(concat!("synod/", env!("CARGO_PKG_VERSION")).into())
            .with_push_listen_addr_updates(true);
        let ping = ping::Config::new().with_interval(PING_INTERVAL).with_timeout(PING_TIMEOUT);
        // Left to itself, the relay turns off and on as the node's addresses change. It then tells relayed connections,
        // too, whose tasks panic at that: they carry nothing any more, and are never reported as closed.
        let mut relay = relay::Behaviour::new(id, relay);
        relay.set_status(Some(relay::Status::Enable));
        // Hole punching offers the addresses at which peers see this node, which do not pass the transport.
        let is_hidden = links.overlays.is_hidden;
        let dcutr = Filtered::new(
            dcutr::Behaviour::new(id),
            move |event| matches!(event, FromSwarm::NewExternalAddrCandidate(seen) if host(seen.addr).is_some_and(is_hidden)),
        );
        Ok(Self {
            limits: connection_limits::Behaviour::new(connections),
            memory,
            links,
            raw,
            gossip: Router::new(gossip(identity, limits)?),
            kad: kademlia(identity),
            identify: identify::Behaviour::new(identify),
            ping: ping::Behaviour::new(ping),
            mdns: Toggle::from(mdns),
            relay_client: guarded(relay_client),
            relay,
            dcutr,
            autonat: autonat::Behaviour::new(id, autonat::Config::default()),
        })
    }
}

fn gossip(identity: &Identity, limits: &Limits) -> Result<Gossip, Error> {
    // Message ids keep their default, author and number: ids made from the content would drop a repeated message.
    // Without flood publishing, the work of a publisher does not grow with the number of subscribers.
    let config = gossipsub::ConfigBuilder::default()
        .max_transmit_size(limits.gossip_transmit)
        .max_control_message_size(SUBSCRIPTIONS_BYTES)
        .max_control_messages_sent(MAX_GOSSIP_IDS)
        .validation_mode(gossipsub::ValidationMode::Strict)
        .heartbeat_initial_delay(Duration::from_millis(200))
        .flood_publish(false)
        .build()
        .map_err(|error| Error::Gossip(error.to_string()))?;
    let filter = MaxCountSubscriptionFilter {
        filter: AllowAllSubscriptionFilter {},
        max_subscribed_topics: MAX_TOPICS,
        max_subscriptions_per_request: MAX_TOPICS,
    };
    let signed = MessageAuthenticity::Signed(identity.keypair().clone());
    Gossip::new_with_subscription_filter(signed, config, filter)
        .map_err(|error| Error::Gossip(error.into()))
}

/// Configures Kademlia for finding peers only: records from other nodes are not stored.
fn kademlia(identity: &Identity) -> kad::Behaviour<MemoryStore> {
    let mut config = kad::Config::new(KADEMLIA);
    config.set_record_filtering(kad::StoreInserts::FilterBoth);
    let store = MemoryStore::new(identity.id());
    let mut kad = kad::Behaviour::with_config(identity.id(), store, config);
    kad.set_mode(Some(kad::Mode::Server));
    kad
}
