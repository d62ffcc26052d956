//! What the node does for its guests: it carries their topics, relays for them, and says what is wrong.
//!
//! The user and the guests share one bounded set of subscriptions, so [`Subscribers`] keeps both. The user's topics come
//! first, and those of guests fill the room that is left. The owner reports guests that come, go or change their
//! subscriptions, and calls [`Subscribers::follow_guests`] by [`Subscribers::due`].

use super::Swarm;
use super::gossip::in_network;
use super::refusals::Refusals;
use crate::SubscribeError;
use crate::conn::{Conn, Peers};
use crate::guests::{Fault, Following, Guest, Guests, NOTICE};
use crate::limits::MAX_TOPICS;
use crate::relaying::Circuits;
use libp2p::gossipsub::{IdentTopic, TopicHash};
use libp2p::swarm::ConnectionId;
use libp2p::{PeerId, relay};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long changes of subscriptions are collected, which bounds the work that guests can cause.
const FOLLOW_DELAY: Duration = Duration::from_millis(20);

pub(super) struct Subscribers {
    /// The topics that the user subscribes to, by their names in the network.
    topics: BTreeSet<String>,
    guests: Guests,
    /// When to look at what guests subscribe to.
    follow_guests_at: Option<Instant>,
    circuits: Arc<Circuits>,
    peers: Arc<Peers>,
}

impl Subscribers {
    pub(super) fn new(guests: Guests, circuits: Arc<Circuits>, peers: Arc<Peers>) -> Self {
        Self { topics: BTreeSet::new(), guests, follow_guests_at: None, circuits, peers }
    }

    pub(super) fn due(&self) -> Option<Instant> {
        self.follow_guests_at
    }

    pub(super) fn subscribe(
        &mut self,
        swarm: &mut Swarm,
        refusals: &mut Refusals,
        topic: &str,
    ) -> Result<(), SubscribeError> {
        if self.free_topics() == 0 {
            return Err(SubscribeError::TooMany);
        }
        let name = in_network(topic);
        self.topics.insert(name.clone());
        // A topic of guests may have to make room.
        if self.guests.followed().len() > self.free_topics() {
            self.follow_guests(swarm, refusals);
        }
        let subscribed = swarm.behaviour_mut().gossip.subscribe(&IdentTopic::new(name));
        subscribed.map(|_| ()).map_err(|_| SubscribeError::TooMany)
    }

    pub(super) fn unsubscribe(&mut self, swarm: &mut Swarm, topic: &str) -> bool {
        let name = in_network(topic);
        if !self.guests.followed().contains(&name) {
            swarm.behaviour_mut().gossip.unsubscribe(&IdentTopic::new(&name));
        }
        self.topics.remove(&name)
    }

    /// Returns how many more topics the user may subscribe to. One topic is for beacons.
    fn free_topics(&self) -> usize {
        MAX_TOPICS - 1 - self.topics.len()
    }

    pub(super) fn has_guest(&self, peer: &PeerId) -> bool {
        self.guests.has(peer)
    }

    pub(super) fn remove_connection(&mut self, peer: &PeerId, id: ConnectionId) {
        self.guests.remove_connection(peer, id);
    }

    pub(super) fn add_guest(&mut self, swarm: &mut Swarm, conn: &Arc<Conn>) {
        self.guests.add(conn);
        // A guest has no other neighbour to hear from, and would take the place of a node in a mesh.
        swarm.behaviour_mut().gossip.add_explicit_peer(&conn.peer);
        self.follow_guests_soon();
    }

    /// Called when the last connection with any peer has ended.
    pub(super) fn remove_guest(&mut self, swarm: &mut Swarm, peer: &PeerId) {
        if self.guests.remove(peer) {
            swarm.behaviour_mut().gossip.remove_explicit_peer(peer);
            self.follow_guests_soon();
        }
    }

    pub(super) fn list_guests(&mut self, swarm: &mut Swarm, refusals: &mut Refusals) -> Vec<Guest> {
        if self.follow_guests_at.is_some() {
            self.follow_guests(swarm, refusals);
        }
        self.guests.list()
    }

    pub(super) fn follow_guests_soon(&mut self) {
        self.follow_guests_at.get_or_insert_with(|| Instant::now() + FOLLOW_DELAY);
    }

    /// Subscribes to the topics of guests, since a router forwards only what it subscribes to.
    pub(super) fn follow_guests(&mut self, swarm: &mut Swarm, refusals: &mut Refusals) {
        self.follow_guests_at = None;
        let room = self.free_topics();
        let gossip = &mut swarm.behaviour_mut().gossip;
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
            self.note_fault(swarm, refusals, peer, fault, &why);
        }
    }

    /// Keeps and logs what is wrong with a neighbour that is no node. Returns whether that is news.
    pub(super) fn note_fault(
        &mut self,
        swarm: &Swarm,
        refusals: &mut Refusals,
        peer: PeerId,
        fault: Fault,
        why: &str,
    ) -> bool {
        let is_guest = swarm.is_connected(&peer) && self.peers.get(&peer).is_none();
        let is_new = is_guest && self.guests.note(peer, fault, why);
        if is_new && fault != Fault::NoGossip && refusals.may_log(Instant::now()) {
            tracing::warn!("the guest {peer}: {why}");
        }
        is_new
    }

    /// Answers a guest's message that cannot be read. Gossip on its own topic is all that it is known to hear.
    pub(super) fn tell_guest(
        &mut self,
        swarm: &mut Swarm,
        refusals: &mut Refusals,
        peer: PeerId,
        topic: &str,
        fault: Fault,
        why: &str,
    ) {
        let why = format!("a message was dropped: {why}");
        if self.note_fault(swarm, refusals, peer, fault, &why) {
            let (topic, notice) =
                (IdentTopic::new(in_network(topic)), format!("{NOTICE}{peer}: {why}"));
            // It may not subscribe to what it publishes on.
            drop(swarm.behaviour_mut().gossip.publish(topic, notice));
            self.guests.conns(&peer).iter().for_each(|conn| conn.waker.wake());
        }
    }

    pub(super) fn handle_relay_event(
        &mut self,
        swarm: &Swarm,
        refusals: &mut Refusals,
        event: &relay::Event,
    ) {
        use relay::Event::{
            CircuitClosed, CircuitReqAccepted, CircuitReqDenied, ReservationReqDenied,
        };
        let is_browser = |peer| swarm.behaviour().links.has_websocket(peer);
        match event {
            CircuitReqAccepted { src_peer_id, .. } if is_browser(src_peer_id) => {
                self.circuits.add(*src_peer_id);
            }
            CircuitClosed { src_peer_id, .. } => self.circuits.remove(src_peer_id),
            ReservationReqDenied { src_peer_id, .. } | CircuitReqDenied { src_peer_id, .. }
                if !self.guests.are_relayed && is_browser(src_peer_id) =>
            {
                let why = "it asks for a relay, which browsers get from a node with --relay";
                self.note_fault(swarm, refusals, *src_peer_id, Fault::NoRelay, why);
            }
            _ => {}
        }
    }
}
