//! Detection of neighbours that no longer receive gossip. Pure: times are arguments.
//!
//! A gossip stream can die while its connection lives, and publishing goes on as if nothing had happened: after a
//! message over the receiver's limit, or when a peer restarts under its old identity. So each node has a topic to which
//! only it subscribes. Its neighbours publish beacons there, which take the way of all gossip, and it acknowledges them
//! on the urgent lane. If it does not, its connection is closed, which repairs the stream.

use libp2p::PeerId;
use std::collections::HashMap;
use std::time::{Duration, Instant};

#[derive(Debug)]
pub(super) struct GossipLiveness {
    interval: Duration,
    max_missed: u32,
    neighbours: HashMap<PeerId, Neighbour>,
}

#[derive(Debug)]
struct Neighbour {
    next_beacon: Instant,
    /// Beacons sent since the last acknowledgement.
    missed: u32,
    /// Beacons received from it.
    received: u64,
}

/// What is due.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Due {
    /// Neighbours to send a beacon.
    pub(super) beacons: Vec<PeerId>,
    /// Neighbours to disconnect.
    pub(super) stalled: Vec<PeerId>,
}

impl GossipLiveness {
    pub(super) fn new(interval: Duration, max_missed: u32) -> Self {
        Self { interval, max_missed, neighbours: HashMap::new() }
    }

    pub(super) fn add(&mut self, peer: PeerId, now: Instant) {
        let neighbour = Neighbour { next_beacon: now + self.interval, missed: 0, received: 0 };
        self.neighbours.insert(peer, neighbour);
    }

    pub(super) fn remove(&mut self, peer: &PeerId) {
        self.neighbours.remove(peer);
    }

    /// Makes the next beacon to a peer due now.
    pub(super) fn send_now(&mut self, peer: &PeerId, now: Instant) {
        if let Some(neighbour) = self.neighbours.get_mut(peer) {
            neighbour.next_beacon = now;
        }
    }

    pub(super) fn acknowledge(&mut self, peer: &PeerId) {
        if let Some(neighbour) = self.neighbours.get_mut(peer) {
            neighbour.missed = 0;
        }
    }

    /// Counts a beacon from a peer, or other gossip in its place. Returns how many have arrived since it connected.
    pub(super) fn count_beacon(&mut self, peer: &PeerId) -> Option<u64> {
        let neighbour = self.neighbours.get_mut(peer)?;
        neighbour.received += 1;
        Some(neighbour.received)
    }

    pub(super) fn due(&self) -> Option<Instant> {
        self.neighbours.values().map(|neighbour| neighbour.next_beacon).min()
    }

    pub(super) fn take_due(&mut self, now: Instant) -> Due {
        let mut due = Due::default();
        for (peer, neighbour) in self.neighbours.iter_mut().filter(|(_, n)| n.next_beacon <= now) {
            neighbour.next_beacon = now + self.interval;
            if neighbour.missed >= self.max_missed {
                due.stalled.push(*peer);
            } else {
                neighbour.missed += 1;
                due.beacons.push(*peer);
            }
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn who_answers_is_never_deaf_and_who_ceases_to_is_after_three() {
        let (mut liveness, peer, mut now) =
            (GossipLiveness::new(SECOND, 3), PeerId::random(), Instant::now());
        liveness.add(peer, now);
        assert_eq!(liveness.take_due(now), Due::default());
        for _ in 0..10 {
            now += SECOND;
            assert_eq!(liveness.due(), Some(now));
            assert_eq!(liveness.take_due(now).beacons, [peer]);
            liveness.acknowledge(&peer);
        }
        for _ in 0..3 {
            now += SECOND;
            assert_eq!(liveness.take_due(now).beacons, [peer]);
        }
        now += SECOND;
        assert_eq!(liveness.take_due(now), Due { beacons: vec![], stalled: vec![peer] });
        liveness.remove(&peer);
        assert_eq!(liveness.due(), None);
    }
}
