//! What the node does for its guests: it carries their topics, relays for them, and says what is wrong.

use super::Node;
use super::gossip::in_network;
use crate::conn::Conn;
use crate::guests::{Fault, Following, Guest, NOTICE};
use libp2p::gossipsub::{IdentTopic, TopicHash};
use libp2p::{PeerId, relay};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long changes of subscriptions are collected, which bounds the work that guests can cause.
const FOLLOW_DELAY: Duration = Duration::from_millis(20);

impl Node {
    pub(super) fn add_guest(&mut self, conn: &Arc<Conn>) {
        self.guests.add(conn);
        // A guest has no other neighbour to hear from, and would take the place of a node in a mesh.
        self.swarm.behaviour_mut().gossip.add_explicit_peer(&conn.peer);
        self.follow_guests_soon();
    }

    /// Called when the last connection with any peer has ended.
    pub(super) fn remove_guest(&mut self, peer: &PeerId) {
        if self.guests.remove(peer) {
            self.swarm.behaviour_mut().gossip.remove_explicit_peer(peer);
            self.follow_guests_soon();
        }
    }

    pub(super) fn list_guests(&mut self) -> Vec<Guest> {
        if self.follow_guests_at.is_some() {
            self.follow_guests();
        }
        self.guests.list()
    }

    pub(super) fn follow_guests_soon(&mut self) {
        self.follow_guests_at.get_or_insert_with(|| Instant::now() + FOLLOW_DELAY);
    }

    /// Subscribes to the topics of guests, since a router forwards only what it subscribes to.
    pub(super) fn follow_guests(&mut self) {
        self.follow_guests_at = None;
        let room = self.free_topics();
        let gossip = &mut self.swarm.behaviour_mut().gossip;
        let of_guests = gossip.all_peers().filter(|(peer, _)| self.guests.has(peer));
        let subscribed: Vec<_> = of_guests
            .map(|(peer, topics)| (*peer, topics.into_iter().map(TopicHash::as_str).collect()))
            .collect();
        let Following { added, removed, faults } = self.guests.follow(&subscribed, room);
        for topic in removed.into_iter().filter(|topic| !self.topics.contains(topic)) {
            gossip.unsubscribe(&IdentTopic::new(topic));
        }
        for topic in added {
            // There is room for it.
            drop(gossip.subscribe(&IdentTopic::new(topic)));
        }
        for (peer, fault, why) in faults {
            self.note_fault(peer, fault, &why);
        }
    }

    /// Keeps and logs what is wrong with a neighbour that is no node. Returns whether that is news.
    pub(super) fn note_fault(&mut self, peer: PeerId, fault: Fault, why: &str) -> bool {
        let is_guest = self.swarm.is_connected(&peer) && self.peers.get(&peer).is_none();
        let is_new = is_guest && self.guests.note(peer, fault, why);
        if is_new && fault != Fault::NoGossip && self.refusals.has_room(Instant::now()) {
            tracing::warn!("the guest {peer}: {why}");
        }
        is_new
    }

    /// Answers a guest's message that cannot be read. Gossip on its own topic is all that it is known to hear.
    pub(super) fn tell_guest(&mut self, peer: PeerId, topic: &str, fault: Fault, why: &str) {
        let why = format!("a message was dropped: {why}");
        if self.note_fault(peer, fault, &why) {
            let (topic, notice) =
                (IdentTopic::new(in_network(topic)), format!("{NOTICE}{peer}: {why}"));
            // It may not subscribe to what it publishes on.
            drop(self.swarm.behaviour_mut().gossip.publish(topic, notice));
            self.guests.conns(&peer).iter().for_each(|conn| conn.waker.wake());
        }
    }

    pub(super) fn handle_relay_event(&mut self, event: &relay::Event) {
        use relay::Event::{
            CircuitClosed, CircuitReqAccepted, CircuitReqDenied, ReservationReqDenied,
        };
        let is_browser = |peer| self.swarm.behaviour().links.has_websocket(peer);
        match event {
            CircuitReqAccepted { src_peer_id, .. } if is_browser(src_peer_id) => {
                self.circuits.add(*src_peer_id);
            }
            CircuitClosed { src_peer_id, .. } => self.circuits.remove(src_peer_id),
            ReservationReqDenied { src_peer_id, .. } | CircuitReqDenied { src_peer_id, .. }
                if !self.guests.are_relayed && is_browser(src_peer_id) =>
            {
                let why = "it asks for a relay, which browsers get from a node with --relay";
                self.note_fault(*src_peer_id, Fault::NoRelay, why);
            }
            _ => {}
        }
    }
}
