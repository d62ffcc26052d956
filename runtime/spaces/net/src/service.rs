//! The interface by which other parts of the node answer streams and gossip. They register when the network starts.

use super::Net;
use super::directory::Record;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use synod_bridge::{PeerId, Stream, raw};

/// A stream that is being served.
pub type Serving = Pin<Box<dyn Future<Output = io::Result<()>> + Send>>;

/// A part of this node that answers other nodes.
pub trait Service: Send + Sync {
    /// Called when the network is up.
    fn start(&self, _net: &Arc<Net>) {}

    /// The protocols of the streams that it answers.
    fn protocols(&self) -> &'static [&'static str] {
        &[]
    }

    /// Whether streams of a protocol are served on the bridge's own thread. That saves waking another thread for each
    /// message, and all connections wait while a message is handled.
    fn runs_on_bridge(&self, _protocol: &str) -> bool {
        false
    }

    /// Serves a stream that a peer has opened for one of its protocols.
    fn serve(
        self: Arc<Self>,
        _net: Arc<Net>,
        _peer: PeerId,
        _protocol: &'static str,
        _stream: Stream,
    ) -> Serving {
        Box::pin(async { Ok(()) })
    }

    /// Whether it makes other nodes use this one as their relay. Asked once, when the network starts.
    fn is_hub(&self) -> bool {
        false
    }

    /// The plain libp2p protocols that it answers, for nodes and guests. Asked once, when the network starts.
    fn raw_protocols(&self) -> Vec<raw::StreamProtocol> {
        Vec::new()
    }

    /// Takes a stream of one of those. It must not block, and has to bound how many it keeps.
    fn accept_raw(self: Arc<Self>, _incoming: raw::Incoming) {}

    /// Handles a gossiped message. Returns `None` if the topic is not one of this service's, and an error if the
    /// message is invalid.
    fn receive_gossip(
        &self,
        _topic: &str,
        _from: PeerId,
        _bytes: &[u8],
    ) -> Option<Result<(), String>> {
        None
    }

    /// Whether a peer is a member of a group, for the service that knows groups.
    fn is_in_group(&self, _peer: PeerId, _group: &str) -> bool {
        false
    }

    /// Adds this service's part to this node's record, which has the spaces already.
    fn describe(&self, _record: &mut Record) {}

    /// Called when another node's record has changed.
    fn record_changed(&self, _before: Option<&Record>, _now: &Record) {}
}
