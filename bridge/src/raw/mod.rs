//! libp2p hosts that speak nothing of Synod: their users open and accept streams by the names of protocols, to and from
//! any libp2p program. A host is small, so that a process can have a thousand.

mod driver;
pub(crate) mod streams;

use crate::Error;
use crate::address::{is_relayed, resolve};
use crate::identity::without_copy;
use data_encoding::BASE64;
use driver::{Command, Driver};
use libp2p::identity::Keypair;
use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, PeerId};
pub use libp2p::{Stream, StreamProtocol};
use std::sync::Arc;
use std::time::Duration;
pub use streams::Incoming;
use streams::Protocols;
use tokio::sync::{mpsc, oneshot, watch};

/// How long a new host waits for its relays before it says where it is.
const RELAY_TIMEOUT: Duration = Duration::from_secs(3);
/// The most addresses of a peer that are tried.
const MAX_ADDRESSES: usize = 32;
/// Commands, and streams of peers, that wait to be taken. Further streams are reset.
const MAX_WAITING: usize = 256;
const OWN_PROTOCOLS: [&str; 4] = ["/ipfs/id/", "/ipfs/ping/", "/libp2p/circuit/", "/libp2p/dcutr"];

/// The key pair of a host.
#[derive(Clone)]
pub struct Key {
    pair: Keypair,
    text: String,
}

impl Key {
    /// Generates an Ed25519 key.
    pub fn generate() -> Self {
        let pair = Keypair::generate_ed25519();
        // This cannot fail for Ed25519 keys.
        let text = BASE64.encode(&pair.to_protobuf_encoding().unwrap_or_default());
        Self { pair, text }
    }

    /// Reads an Ed25519 or RSA key, as libp2p writes private keys, in base64.
    ///
    /// # Errors
    /// Returns what is wrong with it, as a message for the user.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let bytes = BASE64
            .decode(text.as_bytes())
            .map_err(|e| format!("the key is not valid base64: {e}"))?;
        let pair = Keypair::from_protobuf_encoding(&without_copy(&bytes)).map_err(|_| {
            "the key is not a libp2p private key: use Ed25519, or RSA with 2,048 to 4,096 bits"
                .to_owned()
        })?;
        Ok(Self { pair, text: text.to_owned() })
    }

    /// Returns the id of a host with this key.
    pub fn id(&self) -> PeerId {
        self.pair.public().to_peer_id()
    }

    /// Returns what [`parse`](Self::parse) reads.
    pub fn text(&self) -> &str {
        &self.text
    }
}

impl std::fmt::Debug for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Key").field(&self.id()).finish()
    }
}

/// Where a host listens.
#[derive(Clone, Debug)]
pub struct Listen {
    /// The address.
    pub address: Multiaddr,
    /// Whether any free port will do if its own is taken.
    pub may_move: bool,
}

/// A running host. It ends when its last clone is dropped.
#[derive(Clone, Debug)]
pub struct Host {
    id: PeerId,
    relays: Arc<[(PeerId, Multiaddr)]>,
    protocols: Protocols,
    listening: watch::Receiver<crate::listeners::Listening>,
    commands: mpsc::Sender<Command>,
}

impl Host {
    /// Starts a host on the current runtime. Returns it, and the streams that peers open. It asks each of `relays` to
    /// listen for it, and reaches peers through them that it cannot dial.
    ///
    /// # Errors
    /// If an address cannot be listened on.
    pub fn start(
        key: &Key,
        listen: &[Listen],
        relays: Arc<[(PeerId, Multiaddr)]>,
    ) -> Result<(Self, mpsc::Receiver<Incoming>), Error> {
        let protocols = Protocols::default();
        let (incoming, streams) = mpsc::channel(MAX_WAITING);
        let (commands, receiver) = mpsc::channel(MAX_WAITING);
        let mut driver = Driver::new(&key.pair, protocols.clone(), incoming)?;
        listen.iter().try_for_each(|listen| driver.listen(listen))?;
        let listening = driver.listening();
        tokio::spawn(driver.run(receiver, Arc::clone(&relays)));
        Ok((Self { id: key.id(), relays, protocols, listening, commands }, streams))
    }

    /// Returns its peer id.
    pub fn id(&self) -> PeerId {
        self.id
    }

    /// Returns where peers reach it, without its id, once its listeners and relays have answered or had their time.
    pub async fn addresses(&self) -> Vec<Multiaddr> {
        let (reply, asked) = oneshot::channel();
        let mut listening = self.listening.clone();
        let settled = async {
            // Commands are taken once the relays have been asked.
            self.commands.send(Command::Sync(reply)).await.ok()?;
            asked.await.ok()?;
            listening.wait_for(|listening| listening.pending.is_empty()).await.ok().map(drop)
        };
        let _ = tokio::time::timeout(RELAY_TIMEOUT, settled).await;
        self.listening.borrow().addresses.clone()
    }

    /// Accepts streams of a protocol from now on. Returns false if it is one that the host answers itself.
    pub fn accept(&self, protocol: StreamProtocol) -> bool {
        let is_free = !OWN_PROTOCOLS.iter().any(|own| protocol.as_ref().starts_with(own));
        if is_free {
            self.protocols.add(protocol);
        }
        is_free
    }

    /// Accepts no more streams of a protocol.
    pub fn refuse(&self, protocol: &str) {
        self.protocols.remove(protocol);
    }

    /// Connects with a peer, unless it is connected: at these addresses, or else through the host's relays.
    ///
    /// # Errors
    /// Returns why no address led to it.
    pub async fn connect(&self, peer: PeerId, addresses: Vec<Multiaddr>) -> Result<(), String> {
        if peer == self.id {
            return Err("this is the host itself".to_owned());
        }
        let (mut relayed, mut direct): (Vec<_>, Vec<_>) =
            addresses.into_iter().take(MAX_ADDRESSES).partition(is_relayed);
        for (relay, address) in self.relays.iter().cloned() {
            match relay == peer {
                true => direct.push(address),
                false => relayed.push(circuit(relay, address)),
            }
        }
        let Err(why) = self.dial(peer, direct).await else { return Ok(()) };
        if relayed.is_empty() {
            return Err(why);
        }
        // libp2p drops a circuit through a relay that it is still dialling.
        self.addresses().await;
        self.dial(peer, relayed).await.map_err(|other| format!("{why}; by relay: {other}"))
    }

    /// Opens a stream to a connected peer.
    ///
    /// # Errors
    /// If the peer is not connected, or does not accept the protocol.
    pub async fn open(&self, peer: PeerId, protocol: StreamProtocol) -> Result<Stream, String> {
        self.request(|reply| Command::Open(peer, protocol, reply)).await?
    }

    /// Closes its listeners, so that another host can have their ports. Its connections stay.
    pub async fn stop_listening(&self) {
        drop(self.request(Command::StopListening).await);
    }

    async fn dial(&self, peer: PeerId, addresses: Vec<Multiaddr>) -> Result<(), String> {
        let mut resolved = Vec::new();
        for address in addresses {
            resolved.extend(resolve(address).await);
        }
        self.request(|reply| Command::Dial(peer, resolved, reply)).await?
    }

    async fn request<T>(
        &self,
        command: impl FnOnce(oneshot::Sender<T>) -> Command,
    ) -> Result<T, String> {
        let (reply, answer) = oneshot::channel();
        self.commands.send(command(reply)).await.map_err(|_| "the host has ended".to_owned())?;
        answer.await.map_err(|_| "the connection has ended".to_owned())
    }
}

/// Returns the address at which a relay leads to others.
fn circuit(relay: PeerId, address: Multiaddr) -> Multiaddr {
    address.with(Protocol::P2p(relay)).with(Protocol::P2pCircuit)
}
