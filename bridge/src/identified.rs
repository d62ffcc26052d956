//! What connected peers have said by libp2p's identify.

use libp2p::{Multiaddr, PeerId, StreamProtocol};
use std::sync::Arc;
use std::time::Instant;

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
