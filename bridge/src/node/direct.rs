//! Dials peers that are connected only through a relay at their own addresses, again and again. Hole punching is tried only
//! when a connection begins, which is just when the direct path is down if that was the reason for the relay.

use super::Node;
use crate::address::{is_quic, is_relayed};
use libp2p::PeerId;
use libp2p::swarm::ConnectionId;
use libp2p::swarm::dial_opts::{DialOpts, PeerCondition};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// The first and the longest pause between two attempts. Hole punching comes before the first.
const PAUSES: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(30));

/// The attempts, by peer.
#[derive(Debug, Default)]
pub(super) struct DirectDials(BTreeMap<PeerId, Attempts>);

#[derive(Debug)]
struct Attempts {
    next: Instant,
    pause: Duration,
    /// The last one.
    dial: Option<ConnectionId>,
}

impl DirectDials {
    pub(super) fn due(&self) -> Option<Instant> {
        self.0.values().map(|attempts| attempts.next).min()
    }

    /// Begins to try for a peer that has a relayed connection.
    pub(super) fn begin(&mut self, peer: PeerId, now: Instant) {
        self.0.entry(peer).or_insert(Attempts {
            next: now + PAUSES.0,
            pause: PAUSES.0,
            dial: None,
        });
    }

    /// Whether a dial is one of these. Most fail, as those of peers behind NAT, which says nothing about the peer.
    pub(super) fn has(&self, id: ConnectionId) -> bool {
        self.0.values().any(|attempts| attempts.dial == Some(id))
    }

    fn take_due(&mut self, now: Instant) -> BTreeSet<PeerId> {
        let due = self.0.iter_mut().filter(|(_, attempts)| attempts.next <= now);
        due.map(|(peer, attempts)| {
            attempts.pause = (attempts.pause * 2).min(PAUSES.1);
            attempts.next = now + attempts.pause;
            *peer
        })
        .collect()
    }
}

impl Node {
    pub(super) fn dial_directly(&mut self, now: Instant) {
        for peer in self.direct_dials.take_due(now) {
            let conns = self.peers.all_with(&peer);
            if conns.is_empty() || conns.iter().any(|conn| conn.relay.get().is_none()) {
                self.direct_dials.0.remove(&peer);
                continue;
            }
            let mut addresses = self.book.addresses(&peer);
            addresses.retain(|address| {
                let is_own = self.swarm.listeners().any(|own| own == address);
                !(is_own || is_relayed(address) || self.is_private && is_quic(address))
            });
            let opts = DialOpts::peer_id(peer).condition(PeerCondition::NotDialing);
            let opts = opts.addresses(addresses).build();
            let id = opts.connection_id();
            if let (Ok(()), Some(attempts)) =
                (self.swarm.dial(opts), self.direct_dials.0.get_mut(&peer))
            {
                attempts.dial = Some(id);
            }
        }
    }
}
