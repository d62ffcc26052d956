//! To which peer an address belongs.

use super::Key;
use std::collections::HashMap;
use std::net::IpAddr;
use synod_udp_shim::network::Prefix;

/// The addresses of all peers.
#[derive(Debug, Default)]
pub(super) struct Routes {
    /// Those of the peers themselves.
    own: HashMap<IpAddr, Key>,
    /// Ranges behind them, the smallest first.
    ranges: Vec<(Prefix, Key)>,
}

impl Routes {
    /// Sets the addresses of a peer. One that another peer has keeps its owner.
    pub(super) fn set(&mut self, peer: Key, addresses: &[Prefix]) {
        self.own.retain(|_, of| *of != peer);
        self.ranges.retain(|(_, of)| *of != peer);
        for prefix in addresses {
            if *prefix == Prefix::of(prefix.address) {
                self.own.entry(prefix.address).or_insert(peer);
            } else if self.ranges.iter().all(|(known, _)| known != prefix) {
                self.ranges.push((*prefix, peer));
            }
        }
        self.ranges.sort_by_key(|(prefix, _)| std::cmp::Reverse(prefix.bits));
    }

    pub(super) fn find(&self, address: IpAddr) -> Option<Key> {
        let own = self.own.get(&address).copied();
        own.or_else(|| {
            let range = self.ranges.iter().find(|(prefix, _)| prefix.contains(address));
            range.map(|(_, peer)| *peer)
        })
    }
}
