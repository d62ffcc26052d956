//! Dials peers that are connected only through a relay or an overlay at their own addresses, again and again. libp2p punches holes only
//! when a connection begins, which is just when the direct path is down if that was the reason for the relay.
//!
//! A node behind NAT *offers* the addresses that it has if its router keeps the ports. Both nodes dial, so each opens its
//! router for the other. The owner of [`DirectDials`] calls [`DirectDials::dial_due`] by [`DirectDials::due`].

use super::Swarm;
use super::stored_book::StoredBook;
use crate::Identified;
use crate::address::{host, is_loopback, is_quic, is_relayed, is_websocket};
use crate::conn::{Conn, Peers};
use crate::frame::{Kind, Lane};
use crate::peer_exchange;
use libp2p::swarm::ConnectionId;
use libp2p::swarm::dial_opts::{DialOpts, PeerCondition};
use libp2p::{Multiaddr, PeerId};
use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::time::{Duration, Instant};

/// The first and the longest pause between two attempts. Hole punching comes before the first.
const PAUSES: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(25));
/// Two nodes behind NAT try for the first time, and then leave each other's routers alone for the second. After a host has
/// changed its address, its router leads the port to the old one until no packet has come for up to three minutes.
const TRYING: Duration = Duration::from_secs(70);
const RESTING: Duration = Duration::from_secs(190);
/// After the first attempt, one of them falls behind by this. Dials of TCP that cross make one connection with two clients.
const STAGGER: Duration = Duration::from_secs(12);
/// The most addresses of an offer.
const MAX_OFFERED: usize = 4;
/// The most dials of [`DirectDials::try_once`] that are remembered.
const MAX_ONCE: usize = 256;

#[derive(Debug, Default)]
pub(super) struct DirectDials {
    is_private: bool,
    attempts: BTreeMap<PeerId, Attempts>,
    once: VecDeque<ConnectionId>,
}

#[derive(Debug)]
struct Attempts {
    /// When the relayed connection began, which keeps both nodes in step.
    since: Instant,
    next: Instant,
    pause: Duration,
    /// The last one.
    dial: Option<ConnectionId>,
    offered: Vec<Multiaddr>,
}

impl Attempts {
    fn is_resting(&self, now: Instant) -> bool {
        (now - self.since).as_secs() % (TRYING + RESTING).as_secs() >= TRYING.as_secs()
    }
}

impl DirectDials {
    pub(super) fn new(is_private: bool) -> Self {
        Self { is_private, ..Self::default() }
    }

    pub(super) fn due(&self) -> Option<Instant> {
        self.attempts.values().map(|attempts| attempts.next).min()
    }

    /// Begins to try for a peer that has a new relayed connection.
    pub(super) fn begin(&mut self, peer: PeerId, now: Instant) {
        let before = self.attempts.remove(&peer).map(|it| (it.dial, it.offered));
        let ((dial, offered), pause) = (before.unwrap_or_default(), PAUSES.0);
        self.attempts
            .insert(peer, Attempts { since: now, next: now + pause, pause, dial, offered });
    }

    /// Takes what a peer's list says of the peer itself as its offer. The address book may have no room for it.
    pub(super) fn note_offer(&mut self, peer: PeerId, list: &[(PeerId, Multiaddr)]) {
        let own = list.iter().filter(|(of, address)| *of == peer && !is_loopback(address));
        let own: Vec<_> = own.take(MAX_OFFERED).map(|(_, address)| address.clone()).collect();
        if let Some(attempts) = self.attempts.get_mut(&peer).filter(|_| !own.is_empty()) {
            attempts.offered = own;
        }
    }

    /// Whether a dial is one of these. Most fail, as those of peers behind NAT, which says nothing about the peer.
    pub(super) fn has(&self, id: ConnectionId) -> bool {
        self.is_once(id) || self.attempts.values().any(|attempts| attempts.dial == Some(id))
    }

    pub(super) fn is_once(&self, id: ConnectionId) -> bool {
        self.once.contains(&id)
    }

    fn take_due(&mut self, now: Instant) -> BTreeSet<PeerId> {
        let due = self.attempts.iter_mut().filter(|(_, attempts)| attempts.next <= now);
        due.map(|(peer, attempts)| {
            attempts.pause = (attempts.pause * 2).min(PAUSES.1);
            attempts.next = now + attempts.pause;
            *peer
        })
        .collect()
    }

    pub(super) fn dial_due(
        &mut self,
        swarm: &mut Swarm,
        peers: &Peers,
        book: &StoredBook,
        identified: &HashMap<ConnectionId, Identified>,
        now: Instant,
    ) {
        for peer in self.take_due(now) {
            let conns = peers.all_with(&peer);
            if conns.is_empty() || conns.iter().any(|conn| !is_indirect(swarm, conn)) {
                self.attempts.remove(&peer);
                continue;
            }
            let is_behind_nat = offer_outside(swarm, book, identified, &conns[0]);
            let Some(attempts) = self.attempts.get_mut(&peer) else { continue };
            let mut addresses = [attempts.offered.clone(), book.addresses(&peer)].concat();
            let are_behind_nat = is_behind_nat && !attempts.offered.is_empty();
            if are_behind_nat && *swarm.local_peer_id() > peer && attempts.pause == PAUSES.0 * 2 {
                attempts.next += STAGGER;
            }
            if are_behind_nat && attempts.is_resting(now) {
                addresses.retain(|it| attempts.offered.iter().all(|at| host(at) != host(it)));
            }
            addresses.retain(|address| {
                let is_own = swarm.listeners().any(|own| own == address);
                let is_carried = swarm.behaviour().links.overlays.carried(peer, address).is_some();
                !(is_own
                    || is_carried
                    || is_relayed(address)
                    || self.is_private && is_quic(address))
            });
            // libp2p's own attempts may take half a minute to fail.
            let opts = DialOpts::peer_id(peer).condition(PeerCondition::Always);
            let opts = opts.addresses(addresses).build();
            let id = opts.connection_id();
            if swarm.dial(opts).is_ok() {
                attempts.dial = Some(id);
            }
        }
    }

    pub(super) fn try_once(&mut self, swarm: &mut Swarm, peer: PeerId, addresses: Vec<Multiaddr>) {
        let opts = DialOpts::peer_id(peer).condition(PeerCondition::Disconnected);
        // From the port of the listener, two nodes that dial at once would both be the client of one connection.
        let opts = opts.addresses(addresses).allocate_new_port().build();
        self.once.truncate(MAX_ONCE - 1);
        self.once.push_front(opts.connection_id());
        swarm.behaviour_mut().links.dialing = Some(opts.connection_id());
        drop(swarm.dial(opts));
    }
}

/// Whether a connection leads through a relay or an overlay, so that a direct one would be better.
pub(super) fn is_indirect(swarm: &Swarm, conn: &Conn) -> bool {
    let overlays = &swarm.behaviour().links.overlays;
    conn.relay.get().is_some() || overlays.carried(conn.peer, &conn.address).is_some()
}

/// Tells a relayed peer this node's addresses beyond its router. Returns whether it has any.
pub(super) fn offer_outside(
    swarm: &Swarm,
    book: &StoredBook,
    identified: &HashMap<ConnectionId, Identified>,
    conn: &Conn,
) -> bool {
    // What strangers say does not count, and older connections may be from where the host was before.
    let seen = identified.values().filter(|it| {
        let is_hidden = swarm.behaviour().links.overlays.is_hidden;
        book.is_wanted(&it.peer) && host(&it.observed).is_some_and(|ip| !is_hidden(ip))
    });
    let own: Vec<_> = swarm.listeners().cloned().collect();
    let all = seen.map(|it| (it.since, outside(&own, &it.observed)));
    let newest = all.filter(|(_, all)| !all.is_empty()).max_by_key(|(since, _)| *since);
    let Some((_, addresses)) = newest else { return false };
    let list = peer_exchange::encode(
        addresses.into_iter().map(|address| (*swarm.local_peer_id(), address)),
    );
    // If the queue is full, the next offer will do.
    let _ = conn.send(Lane::Urgent, Kind::Peers, list);
    true
}

/// The addresses of listeners on the router at which a peer has `seen` this node. Empty if there is no router.
fn outside(listening: &[Multiaddr], seen: &Multiaddr) -> Vec<Multiaddr> {
    let is_own = is_loopback(seen) || listening.iter().any(|own| host(own) == host(seen));
    let Some(router) = host(seen).filter(|_| !is_own) else { return Vec::new() };
    let usable = listening.iter().filter(|own| {
        let is_like = host(own).is_some_and(|ip| ip.is_ipv4() == router.is_ipv4());
        is_like && !is_loopback(own) && !is_websocket(own)
    });
    let moved = usable.filter_map(|own| own.replace(0, |_| Some(router.into())));
    let all: BTreeSet<_> = moved.collect();
    all.into_iter().take(MAX_OFFERED).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_behind_a_router_offers_its_ports_there() {
        let read = |texts: &[&str]| texts.iter().map(|it| it.parse().unwrap()).collect::<Vec<_>>();
        let own =
            read(&["/ip4/10.0.0.2/tcp/1", "/ip4/10.0.0.2/udp/2/quic-v1", "/ip4/127.0.0.1/tcp/3"]);
        let all =
            read(&["/ip4/192.0.2.1/tcp/1", "/ip4/192.0.2.1/tcp/9", "/ip4/192.0.2.1/udp/2/quic-v1"]);
        assert_eq!(outside(&own, &all[1]), [all[0].clone(), all[2].clone()]);
        assert_eq!(outside(&own, &own[0]), []);
    }

    #[test]
    fn attempts_never_end_and_leave_routers_time_to_forget() {
        let (mut dials, peer, start) = (DirectDials::default(), PeerId::random(), Instant::now());
        dials.begin(peer, start);
        let tried = (0..3600).filter(|second| {
            let now = start + Duration::from_secs(*second);
            dials.take_due(now).contains(&peer) && !dials.attempts[&peer].is_resting(now)
        });
        let tried: Vec<u64> = tried.collect();
        let longest = tried.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap();
        assert!((190..=240).contains(&longest) && tried.last() > Some(&3300), "{tried:?}");
    }
}
