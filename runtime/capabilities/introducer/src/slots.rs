//! How many streams are served at a time, so that no peer and no network takes the room of the others. Pure.

use std::collections::BTreeMap;
use synod_bridge::PeerId;

/// More than the 100 that rust-libp2p's client opens at a time.
const MAX_OF_PEER: usize = 128;
const MAX_OF_NETWORK: usize = 256;
const MAX_STREAMS: usize = 2048;

#[derive(Debug, Default)]
pub(crate) struct Slots {
    peers: BTreeMap<PeerId, usize>,
    networks: BTreeMap<String, usize>,
    all: usize,
}

impl Slots {
    /// Takes a slot. Returns whether there was one.
    pub(crate) fn take(&mut self, peer: PeerId, network: &str) -> bool {
        let has_room = self.all < MAX_STREAMS
            && self.peers.get(&peer).is_none_or(|taken| *taken < MAX_OF_PEER)
            && self.networks.get(network).is_none_or(|taken| *taken < MAX_OF_NETWORK);
        if has_room {
            self.all += 1;
            *self.peers.entry(peer).or_default() += 1;
            *self.networks.entry(network.to_owned()).or_default() += 1;
        }
        has_room
    }

    /// Returns a slot that was taken.
    pub(crate) fn release(&mut self, peer: PeerId, network: String) {
        self.all -= 1;
        release(&mut self.peers, peer);
        release(&mut self.networks, network);
    }
}

fn release<K: Ord>(taken: &mut BTreeMap<K, usize>, key: K) {
    if let Some(count) = taken.remove(&key).filter(|count| *count > 1) {
        taken.insert(key, count - 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_and_a_network_leave_room_and_nothing_of_them_stays() {
        let (mut slots, greedy) = (Slots::default(), PeerId::random());
        assert_eq!((0..9999).filter(|_| slots.take(greedy, "a")).count(), MAX_OF_PEER);
        (0..MAX_OF_PEER).for_each(|_| slots.release(greedy, "a".to_owned()));
        assert!(slots.peers.is_empty() && slots.networks.is_empty());
        assert_eq!((0..999).filter(|_| slots.take(PeerId::random(), "a")).count(), MAX_OF_NETWORK);
        let others = (0..9999).filter(|n| slots.take(PeerId::random(), &n.to_string())).count();
        assert_eq!(others, MAX_STREAMS - MAX_OF_NETWORK);
    }
}
