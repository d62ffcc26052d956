//! Calls and messages to the agents of other nodes.
//!
//! An agent may run on any member and move at any time. So a caller finds the callee in the directory, and keeps that place
//! until a call fails there. Streams stay open for the next call. This is the side that asks, with the encodings of both
//! sides; `synod-goals` answers. The caller passes the rights of whoever has asked, and gets no further than those
//! reach.

pub mod call;
mod lookup;
pub mod messages;
pub mod outbox;
pub mod releases;
pub mod sources;
pub mod stream;
pub mod wire;

pub use call::only_observed;
use lookup::KnownLocations;
use outbox::Outbox;
use std::sync::{Arc, OnceLock, Weak};
use stream::IdleStreams;
use synod_net::Net;

/// What the agents of a node know of other nodes, and have open to them.
#[derive(Default)]
pub struct Peers {
    net: OnceLock<Weak<Net>>,
    /// Messages to agents of other nodes.
    pub outbox: Outbox,
    /// Streams to other nodes for the next calls.
    pub(crate) call_streams: Arc<IdleStreams>,
    /// Where agents of other nodes were found.
    pub locations: Arc<KnownLocations>,
}

impl Peers {
    /// Sets the network. A node takes part in only one.
    pub fn connect(&self, net: &Arc<Net>) {
        drop(self.net.set(Arc::downgrade(net)));
    }

    /// Returns the network, once this node takes part in it.
    pub fn net(&self) -> Option<Arc<Net>> {
        self.net.get().and_then(Weak::upgrade)
    }
}
