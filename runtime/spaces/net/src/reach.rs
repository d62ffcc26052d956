//! Streams to other nodes, the tokens that prove membership of shared spaces, and the rights that follow from them.

use super::keys::{ACCEPTED, exchange_keys};
use super::{Net, Place, Rights};
use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use std::collections::BTreeMap;
use synod_bridge::{PeerId, Stream};
use synod_core::subject::KeyRing;
use synod_space::Space;

impl Net {
    /// The tokens that prove to a peer that this node is a member of the selected spaces.
    pub fn tokens_for(&self, peer: PeerId, selects: impl Fn(&Space) -> bool) -> Vec<[u8; 16]> {
        self.routes.tokens_for(peer, selects)
    }

    /// Whether a peer, or this node, is a member of a group. Any node may join any group.
    pub fn is_in_group(&self, peer: PeerId, group: &str) -> bool {
        self.services.iter().any(|service| service.is_in_group(peer, group))
    }

    /// The rights of a peer, by its tokens. They cover nothing if it shares no space with this node.
    pub fn rights_of_anyone(&self, peer: PeerId, tokens: &[[u8; 16]]) -> Rights {
        Rights::Peer { peer, spaces: self.routes.shared(peer, tokens).into() }
    }

    /// The rights of a peer, by its tokens. `None`, which is counted, if it shares no space with this node.
    pub fn rights_of(&self, peer: PeerId, tokens: &[[u8; 16]]) -> Option<Rights> {
        let spaces = self.routes.shared(peer, tokens);
        if spaces.is_empty() {
            self.count_refusal("call");
            tracing::warn!(
                "{peer} wanted something of an agent, and shares no space with this node"
            );
            return None;
        }
        Some(Rights::Peer { peer, spaces: spaces.into() })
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
                    reached = bridge.reach(place.peer, self.nodes.addresses_of(place.peer)) => reached?,
                }
            }
            bridge.open(place.peer, name).await.map_err(|e| e.to_string())
        })
    }

    /// Gives the keys of a space's subjects to the other members, until `is_enough` accepts the list of those that have not
    /// taken them. Returns that list.
    pub async fn share_keys(
        &self,
        space: &Space,
        keys: &KeyRing,
        is_enough: impl Fn(&[String]) -> bool,
    ) -> Vec<String> {
        let (mut missing, mut answers) = (Vec::new(), FuturesUnordered::new());
        for member in space.membership().members().values() {
            let Ok(peer) = PeerId::from_bytes(&member.peer) else { continue };
            if peer != self.me {
                let node = member.node.clone();
                missing.push(node.clone());
                answers.push(
                    async move { (node, exchange_keys(self, space, peer, Some(keys)).await) },
                );
            }
        }
        while !is_enough(&missing)
            && let Some((node, answer)) = answers.next().await
        {
            if answer.is_ok_and(|answer| answer == ACCEPTED) {
                missing.retain(|it| *it != node);
            }
        }
        missing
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
