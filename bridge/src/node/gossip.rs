//! Sent and received gossip, and the beacons that show whether it arrives.

use super::Node;
use crate::batch;
use crate::budget::Budget;
use crate::event::{Event, Payload, Refusal};
use crate::frame::{Kind, Lane};
use crate::guests::{Fault, NOTICE};
use crate::limits::MAX_TOPICS;
use crate::{Error, SubscribeError};
use libp2p::PeerId;
use libp2p::gossipsub::{IdentTopic, Message, PublishError};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The prefix of the user's topics.
const TOPIC: &str = "synod/topic/";
/// The prefix of the topics for beacons. A node's peer id follows, and only that node subscribes.
const BEACON_TOPIC: &str = "synod/ear/";
/// How long frames wait after the queues of all neighbours were full.
const RETRY_DELAY: Duration = Duration::from_millis(5);
/// The most frames that are signed and sent before other events are handled.
const MAX_FRAMES_PER_TURN: usize = 16;
/// What a received message counts for beyond its bytes, so that empty ones are bounded, too.
const MESSAGE_OVERHEAD: usize = 64;

/// Returns the name that a topic of the user has in the network.
pub(super) fn in_network(topic: &str) -> String {
    format!("{TOPIC}{topic}")
}

impl Node {
    pub(super) fn subscribe_to_beacons(&mut self) -> Result<(), Error> {
        let topic = IdentTopic::new(format!("{BEACON_TOPIC}{}", self.id));
        let subscribed = self.swarm.behaviour_mut().gossip.subscribe(&topic);
        subscribed.map(|_| ()).map_err(|error| Error::Gossip(error.to_string()))
    }

    pub(super) fn subscribe(&mut self, topic: &str) -> Result<(), SubscribeError> {
        if self.free_topics() == 0 {
            return Err(SubscribeError::TooMany);
        }
        let name = in_network(topic);
        self.topics.insert(name.clone());
        // A topic of guests may have to make room.
        if self.guests.followed().len() > self.free_topics() {
            self.follow_guests();
        }
        let subscribed = self.swarm.behaviour_mut().gossip.subscribe(&IdentTopic::new(name));
        subscribed.map(|_| ()).map_err(|_| SubscribeError::TooMany)
    }

    pub(super) fn unsubscribe(&mut self, topic: &str) -> bool {
        let name = in_network(topic);
        if !self.guests.followed().contains(&name) {
            self.swarm.behaviour_mut().gossip.unsubscribe(&IdentTopic::new(&name));
        }
        self.topics.remove(&name)
    }

    /// Returns how many more topics the user may subscribe to. One topic is for beacons.
    pub(super) fn free_topics(&self) -> usize {
        MAX_TOPICS - 1 - self.topics.len()
    }

    pub(super) fn send_gossip(&mut self, now: Instant) {
        if self.gossip_retry_at.is_some_and(|at| at > now) {
            return;
        }
        self.gossip_retry_at = None;
        for _ in 0..MAX_FRAMES_PER_TURN {
            let Some((topic, frame)) = self.gossip.batcher.lock().next(now) else {
                return;
            };
            let name = IdentTopic::new(in_network(&topic));
            match self.swarm.behaviour_mut().gossip.publish(name, frame.clone()) {
                Ok(_) => self.counters.add(&self.counters.gossip_frames_out, 1),
                Err(PublishError::AllQueuesFull(_)) => {
                    self.gossip.batcher.lock().put_back(topic, frame);
                    self.gossip_retry_at = Some(now + RETRY_DELAY);
                    return;
                }
                Err(PublishError::NoPeersSubscribedToTopic) => {
                    self.counters.add(&self.counters.gossip_unheard, 1);
                }
                // The limits exclude all other errors.
                Err(error) => tracing::error!("a gossip frame was not sent: {error}"),
            }
        }
    }

    pub(super) fn send_beacons(&mut self, now: Instant) {
        let due = self.gossip_liveness.take_due(now);
        for peer in due.beacons {
            // On a slow link the peer's beacons expire behind its other gossip, which proves as much as they would.
            if self.swarm.behaviour_mut().gossip.take_heard(&peer) {
                self.acknowledge_gossip(peer);
            }
            let topic = IdentTopic::new(format!("{BEACON_TOPIC}{peer}"));
            // A beacon that cannot be sent counts as missed, like any that is not acknowledged.
            if self.swarm.behaviour_mut().gossip.publish(topic, [0]).is_ok() {
                self.counters.add(&self.counters.beacons_out, 1);
                // The router does not wake a connection that has sent no gossip yet.
                self.peers.all_with(&peer).iter().for_each(|conn| conn.waker.wake());
            }
        }
        for peer in due.stalled {
            self.counters.add(&self.counters.deaf, 1);
            let address = self.peers.get(&peer).map(|conn| conn.address.clone());
            self.refuse(Some(peer), address, Refusal::GossipStalled);
            self.gossip_liveness.remove(&peer);
            self.disconnect(peer);
        }
    }

    pub(super) fn receive_gossip(&mut self, neighbour: PeerId, message: Message) {
        // Strict validation guarantees an author and a valid signature.
        let Some(from) = message.source else {
            return;
        };
        if let Err(reason) = self.swarm.behaviour().links.gate.check_peer(&from, Instant::now()) {
            return self.refuse(Some(from), None, reason);
        }
        if let Some(receiver) = message.topic.as_str().strip_prefix(BEACON_TOPIC) {
            if receiver == self.id.to_string() {
                self.acknowledge_beacon(from);
            }
            return;
        }
        let Some(topic) = message.topic.as_str().strip_prefix(TOPIC) else {
            return;
        };
        // Another node tells a guest something.
        if message.data.starts_with(NOTICE.as_bytes()) {
            return;
        }
        self.counters.add(&self.counters.gossip_frames_in, 1);
        let Some(messages) = batch::decode(&message.data) else {
            self.counters.add(&self.counters.gossip_garbage, 1);
            let why = "invalid frame: a frame is the byte 01 and then, for each message, its \
                length in four bytes and its CBOR";
            self.tell_guest(from, topic, Fault::Frame, why);
            return self.refuse(Some(from), None, Refusal::Malformed);
        };
        let topic: Arc<str> = topic.into();
        let limit = self.limits.gossip_inflow_per_peer;
        let neighbour_inflow =
            Arc::clone(self.gossip_inflows.entry(neighbour).or_insert_with(|| Budget::new(limit)));
        for bytes in messages {
            let size = bytes.len() + MESSAGE_OVERHEAD;
            let (Some(one), Some(all)) =
                (neighbour_inflow.try_acquire(size), self.gossip_inflow.try_acquire(size))
            else {
                self.counters.add(&self.counters.gossip_dropped, 1);
                continue;
            };
            self.counters.add(&self.counters.gossip_in, 1);
            let bytes = Payload::new(bytes.to_vec(), [Some(one), Some(all)]);
            self.deliver.deliver(Event::Gossip { topic: Arc::clone(&topic), from, bytes });
        }
    }

    fn acknowledge_beacon(&mut self, from: PeerId) {
        self.counters.add(&self.counters.beacons_in, 1);
        self.swarm.behaviour_mut().gossip.take_heard(&from);
        self.acknowledge_gossip(from);
    }

    fn acknowledge_gossip(&mut self, from: PeerId) {
        let count = self.gossip_liveness.count_beacon(&from);
        if let (Some(count), Some(conn)) = (count, self.peers.get(&from)) {
            // If the queue is full, the next acknowledgement will do.
            let _ = conn.send(Lane::Urgent, Kind::BeaconAck, count.to_be_bytes().to_vec());
        }
    }
}
