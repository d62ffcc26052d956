//! What connected peers have said by libp2p's identify, and plain libp2p streams to them.

use crate::bridge::{Bridge, Command};
use libp2p::{Multiaddr, PeerId, Stream, StreamProtocol};
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::watch;

/// A connection whose peer, a node or a guest, has identified itself. Identify bounds the size of what it says.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Identified {
    /// The peer.
    pub peer: PeerId,
    /// Its address.
    pub address: Multiaddr,
    /// When the connection was established.
    pub since: Instant,
    /// Whether the user added the peer to the address book.
    pub wanted: bool,
    /// The protocols that it says it answers.
    pub protocols: Arc<[StreamProtocol]>,
    /// The address at which it says that it sees this node.
    pub observed: Multiaddr,
}

impl Bridge {
    /// Returns the connections whose peers have identified themselves.
    pub async fn identified(&self) -> Vec<Identified> {
        self.request(Command::Identified).await.unwrap_or_default()
    }

    /// Returns a receiver that is notified when the listen addresses change, or what [`identified`](Self::identified)
    /// says of a wanted peer. It is closed when the bridge ends.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changes.clone()
    }

    /// Opens a stream of a plain libp2p protocol to a connected node or guest.
    ///
    /// # Errors
    /// If the peer is not connected, or does not accept the protocol.
    pub async fn open_raw(&self, peer: PeerId, protocol: StreamProtocol) -> Result<Stream, String> {
        let opened = self.request(|reply| Command::OpenRaw(peer, protocol, reply)).await;
        opened.unwrap_or_else(|| Err("it is not connected".to_owned()))
    }

    /// Adds addresses that others have told of to the address book. They are dialed if the node lacks connections,
    /// and never displace what the user added or what has been reached.
    pub async fn learn(&self, addresses: Vec<(PeerId, Multiaddr)>) {
        drop(self.commands.send(Command::Learn(addresses)).await);
    }
}
