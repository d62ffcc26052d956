//! Finds the connected peers that an address names, without dialing it.

use crate::Bridge;
use crate::address::{is_relayed, resolve};
use crate::book::split_peer_id;
use libp2p::{Multiaddr, PeerId};
use std::collections::BTreeSet;

impl Bridge {
    /// Returns the peer whose id ends an address, or else the connected peers at its host and port. There can be several:
    /// hosts of different sites may have the same private address.
    pub async fn peers_at(&self, address: &Multiaddr) -> BTreeSet<PeerId> {
        if let (_, Some(peer)) = split_peer_id(address) {
            return [peer].into();
        }
        let wanted = endpoints(address).await;
        let mut connections = self.connections();
        connections.extend(self.guests().await.into_iter().map(|guest| guest.connection));
        let mut found = BTreeSet::new();
        for connection in &connections {
            if !wanted.is_disjoint(&endpoints(&connection.address).await) {
                found.insert(connection.peer);
            }
        }
        if !found.is_empty() {
            return found;
        }
        // A peer may have dialed from another port, or be connected at another of its addresses.
        let book = self.address_book().await;
        let is_there = |peer: &PeerId| {
            book.addresses(peer).iter().filter_map(endpoint).any(|it| wanted.contains(&it))
        };
        connections.iter().map(|connection| connection.peer).filter(is_there).collect()
    }
}

/// The host and the port of an address. Those of a relayed address would be the relay's.
fn endpoint(address: &Multiaddr) -> Option<Multiaddr> {
    (!is_relayed(address)).then(|| address.iter().take(2).collect())
}

/// The endpoint as it is written, and with each IP address of its name.
async fn endpoints(address: &Multiaddr) -> BTreeSet<Multiaddr> {
    let Some(written) = endpoint(address) else { return BTreeSet::new() };
    resolve(written.clone()).await.into_iter().chain([written]).collect()
}
