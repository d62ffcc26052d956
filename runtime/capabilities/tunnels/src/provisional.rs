//! Provisional peers of a tunnel: they take part before their records in the directory name the tunnel, since gossip
//! may be late. Their number and time are limited, so that they do not take the places of peers that have the tunnel.

use std::collections::BTreeMap;
use std::time::Duration;
use synod_bridge::PeerId;

const MAX_PROVISIONAL: usize = 16;
/// How long a peer may be provisional. Nodes gossip their records every 2 s.
const PROVISIONAL_TIMEOUT: Duration = Duration::from_secs(15);

/// The provisional peers, each with the time at which it was admitted.
#[derive(Debug, Default)]
pub(super) struct ProvisionalPeers(BTreeMap<PeerId, Duration>);

impl ProvisionalPeers {
    /// Adds a peer. Returns false if there are too many.
    pub(super) fn admit(&mut self, now: Duration, peer: PeerId) -> bool {
        let has_room = self.0.contains_key(&peer) || self.0.len() < MAX_PROVISIONAL;
        if has_room {
            self.0.entry(peer).or_insert(now);
        }
        has_room
    }

    pub(super) fn remove(&mut self, peer: PeerId) {
        self.0.remove(&peer);
    }

    /// Removes and returns the peers whose time is over.
    pub(super) fn expire(&mut self, now: Duration) -> Vec<PeerId> {
        let is_over = |since: Duration| now.saturating_sub(since) >= PROVISIONAL_TIMEOUT;
        self.0.extract_if(.., |_, since| is_over(*since)).map(|(peer, _)| peer).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strangers_have_few_places_and_not_for_long() {
        let (mut all, second) = (ProvisionalPeers::default(), Duration::from_secs(1));
        let peers: Vec<PeerId> = (0..=MAX_PROVISIONAL).map(|_| PeerId::random()).collect();
        assert!(peers[..MAX_PROVISIONAL].iter().all(|peer| all.admit(second, *peer)));
        assert!(!all.admit(second, peers[MAX_PROVISIONAL]));
        // Being admitted again does not extend the time.
        assert!(all.admit(second * 10, peers[0]));
        assert_eq!(all.expire(PROVISIONAL_TIMEOUT), []);
        all.remove(peers[1]);
        assert_eq!(all.expire(second + PROVISIONAL_TIMEOUT).len(), MAX_PROVISIONAL - 1);
        assert!(all.admit(second * 20, peers[MAX_PROVISIONAL]));
    }
}
