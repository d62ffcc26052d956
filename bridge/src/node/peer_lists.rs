//! Tells neighbours of other peers, so that nodes find each other without a directory.
//!
//! Telling everybody at once would be a burst that grows with the network. So one neighbour at a time gets a list, and
//! the turns come faster for a while after a new peer has appeared. The owner calls [`PeerLists::send_if_due`] by
//! [`PeerLists::due`].

use crate::address::host;
use crate::book::Book;
use crate::conn::{Conn, Peers};
use crate::frame::{Kind, Lane};
use crate::peer_exchange;
use libp2p::PeerId;
use std::time::{Duration, Instant};

/// How often a list of peers is sent to one of the neighbours.
const PEERS_INTERVAL: Duration = Duration::from_secs(30);
/// How often after a new peer has connected.
const NEW_PEER_INTERVAL: Duration = Duration::from_millis(600);
/// The most neighbours that get a list soon after a new peer has connected.
const MAX_NEW_PEER_LISTS: usize = 16;

pub(super) struct PeerLists {
    /// Counts the lists of peers sent in turn, which determines the next receiver.
    sent: usize,
    /// How many lists are still to be sent soon because of a new peer.
    hurried: usize,
    send_at: Instant,
}

impl PeerLists {
    pub(super) fn new(now: Instant) -> Self {
        Self { sent: 0, hurried: 0, send_at: now + PEERS_INTERVAL }
    }

    pub(super) fn due(&self) -> Instant {
        self.send_at
    }

    /// Neighbours get lists with the new peer soon, but not all at once.
    pub(super) fn handle_new_peer(&mut self, neighbours: usize, now: Instant) {
        self.hurried = neighbours.min(MAX_NEW_PEER_LISTS);
        self.send_at = self.send_at.min(now + NEW_PEER_INTERVAL);
    }

    /// Sends a list of peers to one of the neighbours, another one each time.
    pub(super) fn send_if_due(&mut self, peers: &Peers, book: &Book, now: Instant) {
        if self.send_at > now {
            return;
        }
        self.send_at = now + if self.hurried > 0 { NEW_PEER_INTERVAL } else { PEERS_INTERVAL };
        self.hurried = self.hurried.saturating_sub(1);
        let all = peers.all();
        self.sent = self.sent.wrapping_add(1);
        if let Some(conn) = all.get(self.sent % all.len().max(1)) {
            send_peers(peers, book, conn);
        }
    }
}

pub(super) fn send_peers(peers: &Peers, book: &Book, conn: &Conn) {
    let is_connected = |peer: &PeerId| peers.get(peer).is_some();
    let others = book.peers.iter().filter(|(peer, known)| {
        **peer != conn.peer && (known.seen.is_some() || is_connected(peer))
    });
    let addresses = others.flat_map(|(peer, _)| {
        let mut addresses = book.addresses(peer);
        // Of a peer that has dialed, none was tried. Its host may have many, of which that of its connection leads there.
        let connected_at = peers.get(peer).and_then(|conn| host(&conn.address));
        addresses.sort_by_key(|address| connected_at.is_some() && host(address) != connected_at);
        addresses.into_iter().take(2).map(|address| (*peer, address))
    });
    // If the queue is full, a later list will do.
    let _ = conn.send(Lane::Urgent, Kind::Peers, peer_exchange::encode(addresses));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_peer_hurries_one_turn_for_each_neighbour() {
        let (peers, book, start) = (Peers::default(), Book::default(), Instant::now());
        let mut lists = PeerLists::new(start);
        lists.handle_new_peer(2, start);
        assert_eq!(lists.due(), start + NEW_PEER_INTERVAL);
        for pause in [NEW_PEER_INTERVAL, NEW_PEER_INTERVAL, PEERS_INTERVAL] {
            let now = lists.due();
            lists.send_if_due(&peers, &book, now);
            assert_eq!(lists.due(), now + pause);
        }
    }
}
