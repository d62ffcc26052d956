//! The ways to agents of other nodes: where they are, the streams and queues to them, and what is sent on those.

pub(crate) mod lookup;
pub(crate) mod messages;
pub(crate) mod outbox;
pub(crate) mod releases;
pub(crate) mod sources;
pub(crate) mod stream;
pub(crate) mod wire;

use lookup::KnownLocations;
use outbox::Outbox;
use std::sync::{Arc, OnceLock, Weak};
use stream::IdleStreams;
use synod_net::Net;

/// What the agents of a node know of other nodes, and have open to them.
pub struct Peers {
    /// The name of this node.
    node: String,
    net: OnceLock<Weak<Net>>,
    /// Messages to agents of other nodes.
    pub(crate) outbox: Outbox,
    /// Streams to other nodes for the next calls.
    pub(crate) call_streams: Arc<IdleStreams>,
    /// Where agents of other nodes were found.
    pub(crate) locations: Arc<KnownLocations>,
}

impl Peers {
    /// Starts without a network. `node` is the name of this node.
    pub(crate) fn new(node: String) -> Self {
        let (net, outbox, call_streams, locations) = Default::default();
        Self { node, net, outbox, call_streams, locations }
    }

    /// Sets the network. A node takes part in only one.
    pub(crate) fn connect(&self, net: &Arc<Net>) {
        drop(self.net.set(Arc::downgrade(net)));
    }

    /// Returns the network, once this node takes part in it.
    pub(crate) fn net(&self) -> Option<Arc<Net>> {
        self.net.get().and_then(Weak::upgrade)
    }
}
