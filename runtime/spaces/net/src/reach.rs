//! Streams to other nodes, and the tokens that prove membership of shared spaces.

use super::Net;
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use synod_bridge::{PeerId, Stream};
use synod_space::Space;

/// A node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The node's id in the network.
    pub peer: PeerId,
    /// The node's name.
    pub node: String,
}

impl Net {
    /// The tokens that prove to a peer that this node is a member of the selected spaces.
    pub fn tokens_for(&self, peer: PeerId, selects: impl Fn(&Space) -> bool) -> Vec<[u8; 16]> {
        self.routes.tokens_for(peer, selects)
    }

    /// Opens a stream to a node, and connects first if necessary.
    pub fn open_to<'a>(
        &'a self,
        place: &'a Place,
        name: &'static str,
    ) -> BoxFuture<'a, Result<Stream, String>> {
        Box::pin(async move {
            let bridge = self.bridge().ok_or("the network is down")?;
            if bridge.free(place.peer, synod_bridge::Lane::Normal).is_none() {
                // A peer behind NAT or a firewall may connect long before a dial to it times out.
                tokio::select! {
                    biased;
                    () = bridge.wait_connected(place.peer) => {}
                    reached = bridge.reach(place.peer, self.addresses_of(place.peer)) => reached?,
                }
            }
            bridge.open(place.peer, name).await.map_err(|e| e.to_string())
        })
    }

    /// Counts a rejected request or message of a peer.
    pub fn count_refusal(&self, what: &'static str) {
        let mut refusals = self.refusals.lock();
        *refusals.entry(what).or_default() += 1;
    }

    /// The number of rejected requests and messages of peers, by kind.
    pub(super) fn refusals_here(&self) -> BTreeMap<&'static str, u64> {
        self.refusals.lock().clone()
    }
}
