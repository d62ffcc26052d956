//! Identities that two nodes use, because a data folder was copied.
//!
//! The bridge notices them. [`Duplicates`] remembers a bounded number of other nodes' for `synod status`, and passes on
//! that this node itself was rejected. The caller reports a rejection only if it comes from a member of one of its spaces.

use parking_lot::Mutex;
use std::collections::BTreeSet;
use synod_bridge::{Multiaddr, PeerId};
use tokio::sync::watch;

const MAX_DUPLICATE_IDS: usize = 16;

/// What is known of identities that more than one node uses.
#[derive(Default)]
pub struct Duplicates {
    peers: Mutex<BTreeSet<PeerId>>,
    /// Why a member of one of this node's spaces rejects its identity, once one does.
    rejected: watch::Sender<Option<String>>,
}

impl Duplicates {
    /// Called when a second node with a peer's identity has connected.
    pub(super) fn note(&self, peer: PeerId, address: Option<Multiaddr>) {
        let address = address.map(|address| format!(" (at {address})")).unwrap_or_default();
        tracing::error!("{}{address}", duplicate_id_warning(peer));
        let mut peers = self.peers.lock();
        if peers.len() < MAX_DUPLICATE_IDS {
            peers.insert(peer);
        }
    }

    /// Returns the number of peers that are two nodes with one identity.
    pub(super) fn count(&self) -> u64 {
        self.peers.lock().len() as u64
    }

    pub(super) fn warnings(&self) -> Vec<String> {
        self.peers.lock().iter().map(|peer| duplicate_id_warning(*peer)).collect()
    }

    /// Called when a member has rejected this node.
    pub(super) fn set_rejected(&self, why: String) {
        self.rejected.send_replace(Some(why));
    }

    /// Waits until a member of one of this node's spaces rejects this node, since another process has the same
    /// identity. Returns the reason.
    pub async fn wait_until_rejected(&self) -> String {
        let mut rejected = self.rejected.subscribe();
        let why = rejected.wait_for(Option::is_some).await.map(|why| why.clone());
        // It cannot fail, since `self` holds the sender.
        why.ok().flatten().unwrap_or_default()
    }
}

fn duplicate_id_warning(peer: PeerId) -> String {
    format!(
        "two nodes have the identity {peer}: a data folder was copied; stop one of them, and start it on a \
         data folder of its own"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_counts_once_and_their_number_is_bounded() {
        let (duplicates, peer) = (Duplicates::default(), PeerId::random());
        duplicates.note(peer, None);
        duplicates.note(peer, None);
        assert_eq!(duplicates.warnings(), [duplicate_id_warning(peer)]);
        (0..MAX_DUPLICATE_IDS).for_each(|_| duplicates.note(PeerId::random(), None));
        assert_eq!(duplicates.count(), MAX_DUPLICATE_IDS as u64);
    }
}
