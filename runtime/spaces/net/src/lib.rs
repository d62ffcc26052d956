//! This node's part in the network: frames between members of spaces, joining, gossip, and the directory of nodes.
//!
//! A frame between members begins with a token that only members can compute, from the space's key and both peers' ids
//! ([`synod_core::group::token`]). The token selects the space that the frame is for.

mod access;
mod bans;
mod directory;
mod duplicates;
pub mod framing;
mod gossip;
mod gossip_keys;
mod heads;
mod incoming;
mod join;
mod keys;
mod listen;
mod listeners;
mod nodes;
mod observing;
mod peer_log;
pub mod peers;
mod reach;
mod reconnect;
mod rejoin;
pub mod repair;
mod rights;
mod roll;
mod routes;
mod service;
pub mod signature;
mod signer;
mod snapshot;
mod standing;
pub mod ticket;
pub mod verify;
mod vouchers;

use crate::signature::is_signed_by;
use bytes::Bytes;
pub use directory::{Agent, MAX_NAME_BYTES, Record, name};
pub use duplicates::Duplicates;
pub use framing::{receive_json, send_json};
use futures_util::future::BoxFuture;
use gossip_keys::GossipKeys;
pub use join::{JoinError, Joined, follow, join};
pub use listen::{listening, remembered_listen};
use listen::{save_addresses, save_flags, saved_addresses};
use listeners::Listeners;
pub use listeners::{check_address, has_kept_listeners};
pub use nodes::{Nodes, Place};
use observing::ObservedSpaces;
use parking_lot::Mutex;
pub use peer_log::send_log;
pub use rejoin::{Lost, rejoin};
pub use rights::Rights;
pub use roll::{Observer, drop_observers, observers_of};
use routes::Routes;
pub use service::{Service, Serving};
use signer::HeadSigner;
pub use standing::Standing;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};
use synod_api::hex::hex;
use synod_api::{Code, ErrorBody, error};
use synod_bridge::{
    AddressError, Bridge, Config, Deliver, Event, Identity, Multiaddr, PeerId, PrivateKey,
    Protocol, parse_address, peer_record,
};
use synod_core::group::observer::Request;
use synod_space::{Done, Lane, Links, Offer, Space};
use synod_store::folder::Folder;
use synod_store::folder::Voucher;
use tokio::sync::Notify;
use vouchers::Vouchers;

/// Where a node listens by default.
const DEFAULT_LISTEN: [&str; 2] = ["/ip4/0.0.0.0/tcp/0", "/ip4/0.0.0.0/udp/0/quic-v1"];
/// What the names of agents' topics begin with, which separates them from other gossip. Guests take part in these.
pub const AGENT_TOPICS: &str = "synod/agents/1/";
/// The version of the protocol from which on peers wait for no agent that has no clause for an event.
pub const FILTERS_SINCE: u16 = 5;

/// The network options of a node.
#[derive(Clone, Debug, Default)]
pub struct NetConfig {
    /// The addresses to listen on.
    pub listen: Vec<String>,
    /// Whether an address of this host is one that peers are not told of, unless `listen` names it.
    pub is_hidden: Option<fn(IpAddr) -> bool>,
    /// The files with the certificates and the key for secure WebSockets.
    pub certificate: Option<(PathBuf, PathBuf)>,
    /// Whether to be a relay for browsers.
    pub relay: bool,
    /// The addresses of peers to connect to.
    pub peers: Vec<String>,
    /// The file with a private network's key.
    pub private: Option<PathBuf>,
    /// The only peers that may connect; empty for all.
    pub allow: Vec<String>,
    /// Whether to forget the key and the allowed peers of earlier starts.
    pub opens: bool,
    /// Whether not to look for peers on the local network.
    pub no_mdns: bool,
}

/// Why a node cannot take part in the network.
#[derive(Debug, thiserror::Error)]
pub enum NetError {
    /// An address is malformed.
    #[error(transparent)]
    Address(#[from] AddressError),
    /// A peer's id is malformed.
    #[error("{0} is not a peer's id: {1}; `synod peer id` prints a node's own")]
    Peer(String, String),
    /// The node's key, or the network's, cannot be used.
    #[error(transparent)]
    Key(#[from] synod_bridge::KeyError),
    /// The key of an earlier start is not where it was.
    #[error(
        "this node's network is closed by the key in {}: {}; put the file back, say where it is with --private \
         KEYFILE, or let anybody connect with --open", .0.display(), .1
    )]
    KeyGone(PathBuf, std::io::Error),
    /// What earlier starts have said of who may connect cannot be read.
    #[error(
        "{0}; so it is not known who may connect: start with --open, and any --private and --allow"
    )]
    AccessUnknown(String),
    /// Who may connect cannot be stored.
    #[error(transparent)]
    Folder(#[from] synod_store::folder::FolderError),
    /// A certificate or its key cannot be used.
    #[error("{}: {}", .0.display(), .1)]
    Certificate(PathBuf, String),
    /// The bridge does not start.
    #[error(transparent)]
    Bridge(#[from] synod_bridge::Error),
}

/// A node's connection to the network.
pub struct Net {
    bridge: OnceLock<Bridge>,
    me: PeerId,
    identity: Identity,
    routes: Routes,
    listeners: Listeners,
    /// The warning if the node cannot listen where an earlier `--listen` said.
    moved: Option<String>,
    /// The spaces that this node observes.
    observed: ObservedSpaces,
    gossip_keys: GossipKeys,
    vouchers: Vouchers,
    runtime: tokio::runtime::Handle,
    duplicates: Duplicates,
    /// This node's name.
    node: String,
    services: Vec<Arc<dyn Service>>,
    started: Instant,
    nodes: Nodes,
    /// Notified when this node's record is to be gossiped at once.
    announced: Arc<Notify>,
    /// The number of rejected requests and messages of peers, by kind.
    refusals: Mutex<BTreeMap<&'static str, u64>>,
    signer: HeadSigner,
    /// Whether this node is a relay for browsers.
    is_relay: bool,
    /// The fingerprint of the private network's key, for tickets.
    pub network: Option<String>,
}

impl std::fmt::Debug for Net {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Net").field("me", &self.me).finish_non_exhaustive()
    }
}

/// Handles the bridge's events. The reference is weak so that the bridge does not keep the network alive.
struct EventHandler(Weak<Net>);

impl Deliver for EventHandler {
    fn deliver(&self, event: Event) {
        if let Some(net) = self.0.upgrade() {
            net.handle_event(event);
        }
    }
}

impl Net {
    /// Starts the bridge and the services.
    pub fn start<'a>(
        folder: &'a Folder,
        config: &'a NetConfig,
        services: Vec<Arc<dyn Service>>,
    ) -> BoxFuture<'a, Result<Arc<Self>, NetError>> {
        Box::pin(async move {
            let identity = Identity::of_folder(folder.root())?;
            let me = identity.id();
            let private = config.private.as_deref().map(PrivateKey::read).transpose()?;
            let network = private.as_ref().map(PrivateKey::fingerprint);
            let is_tcp_only = private.is_some();
            let (given, moved) = listen::flags(folder.root(), config);
            let asked = match given.is_empty() {
                true => DEFAULT_LISTEN.map(str::to_owned).to_vec(),
                false => given.clone(),
            };
            let listen = addresses(
                &saved_addresses(folder.root(), &asked).unwrap_or_else(|| asked.clone()),
            )?;
            let is_udp = |address: &Multiaddr| address.to_string().contains("/udp/");
            let is_supported =
                |address: &Multiaddr| !(is_tcp_only && given.is_empty() && is_udp(address));
            let allow =
                config.allow.iter().map(|id| peer_id(id)).collect::<Result<BTreeSet<_>, _>>()?;
            let flags = listen.iter().cloned().zip(given.iter().cloned()).collect();
            let files = config.certificate.as_ref();
            let bridge_config = Config {
                certificate: files
                    .map(|(chain, key)| listen::certificate(chain, key))
                    .transpose()?,
                is_hidden: config.is_hidden.unwrap_or(|_| false),
                relay: config.relay,
                is_hub: services.iter().any(|service| service.is_hub()),
                guest_topics: AGENT_TOPICS.to_owned(),
                raw_protocols: services
                    .iter()
                    .flat_map(|service| service.raw_protocols())
                    .collect(),
                listen: listen.into_iter().filter(is_supported).collect(),
                peers: addresses(&config.peers)?,
                private,
                allow: (!allow.is_empty()).then_some(allow),
                mdns: !config.no_mdns,
                ..Config::new(identity.clone(), folder.root().to_path_buf())
            };
            let net = Arc::new(Self {
                bridge: OnceLock::new(),
                me,
                identity: identity.clone(),
                routes: Routes::new(me),
                listeners: Listeners::new(folder.root(), flags),
                moved,
                observed: ObservedSpaces::default(),
                gossip_keys: GossipKeys::default(),
                node: folder.name.clone(),
                services,
                started: Instant::now(),
                nodes: Nodes::new(),
                announced: Arc::default(),
                refusals: Mutex::default(),
                runtime: tokio::runtime::Handle::current(),
                duplicates: Duplicates::default(),
                vouchers: Vouchers::new(identity.clone()),
                signer: HeadSigner::new(identity.clone()),
                is_relay: config.relay,
                network,
            });
            let handler = Arc::new(EventHandler(Arc::downgrade(&net)));
            let bridge = synod_bridge::start_with(bridge_config, handler)?;
            save_flags(folder.root(), &config.listen);
            save_addresses(folder.root(), &asked, &bridge).await;
            if let Some(warning) = &net.moved {
                tracing::warn!("{warning}");
            }
            // It cannot fail: this is the only place that sets it.
            drop(net.bridge.set(bridge.clone()));
            net.listeners.reopen(&bridge).await;
            tokio::spawn(reconnect::run(Arc::downgrade(&net)));
            tokio::spawn(keys::run(Arc::downgrade(&net)));
            net.services.iter().for_each(|service| service.start(&net));
            tokio::spawn(gossip::publish_records(Arc::downgrade(&net)));
            Ok(net)
        })
    }

    /// The bridge.
    pub fn bridge(&self) -> Option<&Bridge> {
        self.bridge.get()
    }

    /// This node's name.
    pub fn node(&self) -> &str {
        &self.node
    }

    /// What this node knows of the others.
    pub fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    /// The identities that two nodes use, which may include this node's.
    pub fn duplicates(&self) -> &Duplicates {
        &self.duplicates
    }

    /// The spaces that this node is a member of.
    pub fn spaces(&self) -> Vec<Space> {
        self.routes.all().into_iter().map(|(space, _)| space).collect()
    }

    /// This node's id in the network.
    pub fn me(&self) -> PeerId {
        self.me
    }

    /// Returns a libp2p peer record with these addresses, signed by this node.
    pub fn sign_peer_record(&self, addresses: Vec<Multiaddr>) -> Option<Vec<u8>> {
        peer_record::sign(&self.identity, addresses, peer_record::Format::Rust)
    }

    /// Adds a space that this node is a member of.
    pub fn add_space(self: &Arc<Self>, space: Space, key: [u8; 32], vouchers: Vec<Voucher>) {
        self.vouchers.set_own(space.id(), vouchers);
        self.routes.add(space.clone(), key);
        self.announce();
        heads::start(self, &space, &key);
        for connection in self.bridge().map(Bridge::connections).unwrap_or_default() {
            space.connected(connection.peer.to_bytes().into(), true);
        }
    }

    /// Recomputes all tokens, since a space has another generation.
    pub fn renew_tokens(&self) {
        self.routes.renew();
    }

    /// Removes a space that this node was a member of.
    pub fn remove_space(&self, id: [u8; 32]) {
        self.routes.remove(id);
        self.gossip_keys.forget(&id);
        self.announce();
    }

    /// Adds a space that this node observes.
    pub async fn add_observed(&self, space: Space, key: [u8; 32]) {
        self.observed.add(self.bridge(), space, key).await;
    }

    /// Stops observing a space, and tells its voters.
    pub async fn leave_observed(&self, space: &Space) {
        roll::leave(self, space).await;
        self.observed.remove(self.bridge(), space.id()).await;
        self.gossip_keys.forget(&space.id());
    }

    /// The spaces that this node observes.
    pub fn observed_spaces(&self) -> Vec<Space> {
        self.observed.spaces()
    }

    /// The number of rejected frames and streams of peers.
    pub fn refusals(&self) -> u64 {
        self.routes.refusals()
    }

    /// The warnings that `synod status` shows.
    pub fn warnings(&self) -> Vec<String> {
        self.duplicates
            .warnings()
            .into_iter()
            .chain(self.listeners.warnings())
            .chain(self.moved.clone())
            .collect()
    }

    /// Whether there is a connection to a peer.
    pub fn is_connected(&self, peer: &[u8]) -> bool {
        let Ok(peer) = PeerId::from_bytes(peer) else { return false };
        self.bridge().is_some_and(|bridge| bridge.free(peer, synod_bridge::Lane::Urgent).is_some())
    }

    /// Whether a connected peer speaks this version of the protocol, such as [`FILTERS_SINCE`].
    pub fn speaks(&self, peer: &[u8], version: u16) -> bool {
        let Ok(peer) = PeerId::from_bytes(peer) else { return false };
        let connections = self.bridge().map(|bridge| bridge.connections()).unwrap_or_default();
        connections.iter().any(|of| of.peer == peer && of.version >= version)
    }

    /// Ends all connections.
    pub async fn close(&self) {
        if let Some(bridge) = self.bridge() {
            bridge.close().await;
        }
    }

    fn handle_event(self: &Arc<Self>, event: Event) {
        match event {
            Event::Message { peer, bytes, .. } => {
                let is_vouched = |space: &Space| vouchers::is_vouched(self, space, peer);
                if let Some(reply) = self.routes.deliver(peer, bytes.into_vec().into(), is_vouched)
                {
                    self.send(&peer.to_bytes(), Lane::Normal, reply);
                }
            }
            Event::Connected { peer, address } => {
                tracing::info!("connected with {peer} at {address}");
                self.routes.connected(peer, true);
                self.observed.connected(peer, true);
            }
            Event::Disconnected { peer } => {
                tracing::info!("no longer connected with {peer}");
                self.routes.connected(peer, false);
                self.vouchers.forget(peer);
                self.observed.connected(peer, false);
            }
            Event::Gossip { topic, from, bytes } => self.receive_gossip(&topic, from, &bytes),
            Event::Incoming { peer, name, stream } => {
                let net = Arc::clone(self);
                let service = incoming::service(&self.services, &name);
                let runs_on_bridge =
                    service.as_ref().is_some_and(|(service, _)| service.runs_on_bridge(&name));
                let runtime = match self.bridge().filter(|_| runs_on_bridge) {
                    Some(bridge) => bridge.runtime(),
                    None => &self.runtime,
                };
                runtime
                    .spawn(async move { incoming::serve(net, peer, &name, service, stream).await });
            }
            Event::Raw(incoming) => {
                let answers =
                    |it: &&Arc<dyn Service>| it.raw_protocols().contains(&incoming.protocol);
                if let Some(service) = self.services.iter().find(answers) {
                    // What the service spawns is not to run on the bridge's thread.
                    let _runtime = self.runtime.enter();
                    Arc::clone(service).accept_raw(incoming);
                }
            }
            Event::RejectedAsDuplicate { by, other } if self.routes.has_member(by) => {
                let by = self.nodes.node_of(by).unwrap_or_else(|| by.to_string());
                let at = other.map(|at| format!(" at {at}")).unwrap_or_default();
                self.duplicates.set_rejected(format!(
                    "another process{at} has this node's identity, {}: a data folder was copied, \
                     and {by} accepts only that process, which connected first",
                    self.me
                ));
            }
            Event::DuplicateIdentity { peer, address } => self.duplicates.note(peer, address),
            _ => {}
        }
    }
}

impl Links for Net {
    fn send(&self, peer: &[u8], lane: Lane, frame: Bytes) -> bool {
        let (Ok(peer), Some(bridge)) = (PeerId::from_bytes(peer), self.bridge()) else {
            return false;
        };
        match lane {
            Lane::Urgent => bridge.send(peer, synod_bridge::Lane::Urgent, frame.into()).is_ok(),
            Lane::Normal => {
                bridge.send_in_flow(peer, routes::flow_of(&frame), frame.into()).is_ok()
            }
        }
    }

    fn round_trip(&self, peer: &[u8]) -> Option<Duration> {
        self.bridge()?.round_trip(PeerId::from_bytes(peer).ok()?)
    }

    fn expect(&self, within: Duration) {
        if let Some(bridge) = self.bridge() {
            bridge.poll_busily(within);
        }
    }

    fn sign(&self, message: &[u8]) -> Vec<u8> {
        self.identity.sign(message)
    }

    fn is_signed_by(&self, peer: &[u8], message: &[u8], signature: &[u8]) -> bool {
        is_signed_by(peer, message, signature)
    }

    fn ask(&self, peer: &[u8], space: [u8; 32], request: Request, done: Done) {
        observing::request(self, peer, space, request, done);
    }

    fn observers(&self, space: [u8; 32]) -> Vec<Bytes> {
        let Some((space, _)) = self.observed.find(&space) else { return Vec::new() };
        let heard = observers_of(self, &space).into_iter().filter(|it| it.index.is_some());
        heard.map(|it| it.peer).filter(|peer| self.is_connected(peer)).collect()
    }

    fn is_connected(&self, peer: &[u8]) -> bool {
        Self::is_connected(self, peer)
    }

    fn name_of(&self, peer: &[u8]) -> String {
        let Ok(peer) = PeerId::from_bytes(peer) else { return hex(peer) };
        self.nodes.node_of(peer).map_or_else(|| peer.to_string(), |node| format!("{node} ({peer})"))
    }

    fn offer(&self, peer: &[u8], space: [u8; 32], offer: Offer) {
        let (Ok(peer), Some(bridge)) = (PeerId::from_bytes(peer), self.bridge()) else {
            return (offer.done)(false);
        };
        let bridge = bridge.clone();
        self.runtime.spawn(async move {
            let sent = snapshot::send(&bridge, peer, space, &offer.file, &offer.frame).await;
            if let Err(e) = &sent {
                tracing::warn!("a snapshot was not sent to {peer}: {e}");
            }
            (offer.done)(sent.is_ok());
        });
    }
}

fn stopping() -> ErrorBody {
    error(Code::Stopping, "the node is going down: ask again when it is up")
}

fn addresses(texts: &[String]) -> Result<Vec<Multiaddr>, NetError> {
    texts.iter().map(|text| address(text)).collect()
}

/// Reads an address.
pub fn address(text: &str) -> Result<Multiaddr, NetError> {
    Ok(parse_address(text)?)
}

/// Reads a peer's id.
pub fn peer_id(text: &str) -> Result<PeerId, NetError> {
    let parsed: Result<PeerId, _> = text.parse();
    parsed.map_err(|e| NetError::Peer(text.to_owned(), e.to_string()))
}

/// The address of a peer, with the peer's id at its end.
fn peer_address(text: &str, peer: PeerId) -> Result<Multiaddr, NetError> {
    let address = address(text)?;
    // A relayed address has the relay's id in its middle.
    Ok(match address.iter().last() {
        Some(Protocol::P2p(_)) => address,
        _ => address.with(Protocol::P2p(peer)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_relayed_address_ends_in_its_peer() {
        let (relay, peer) = (PeerId::random(), PeerId::random());
        let circuit = format!("/ip4/192.0.2.1/tcp/1/p2p/{relay}/p2p-circuit");
        let whole = format!("{circuit}/p2p/{peer}");
        for text in [&circuit, &whole] {
            assert_eq!(peer_address(text, peer).unwrap().to_string(), whole);
        }
    }
}
