//! Sent and received gossip, and the beacons that show whether it arrives.
//!
//! Neither direction may starve the rest of the node. So [`Gossip`] signs only a few queued frames in a turn, and drops
//! received messages beyond the budgets of their neighbour and of the node. The owner says which neighbours come and go,
//! and calls [`Gossip::send`] and [`Gossip::send_beacons`] by [`Gossip::due`].

use super::gossip_liveness::GossipLiveness;
use super::refusals::Refusals;
use super::{Reporting, Swarm, disconnect};
use crate::Error;
use crate::batch;
use crate::bridge::GossipQueue;
use crate::budget::Budget;
use crate::conn::Peers;
use crate::event::{Deliver, Event, Payload, Refusal};
use crate::frame::{Kind, Lane};
use crate::guests::NOTICE;
use crate::limits::Limits;
use crate::stats::Counters;
use libp2p::PeerId;
use libp2p::gossipsub::{IdentTopic, Message, PublishError};
use std::collections::HashMap;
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

/// Why a received frame was dropped, if its author is to blame.
pub(super) enum Dropped<'m> {
    Refused { from: PeerId, reason: Refusal },
    Malformed { from: PeerId, topic: &'m str },
}

pub(super) struct Gossip {
    id: PeerId,
    queue: Arc<GossipQueue>,
    /// When to send gossip again. Set if the queues of all neighbours were full.
    retry_at: Option<Instant>,
    inflow: Arc<Budget>,
    inflows: HashMap<PeerId, Arc<Budget>>,
    inflow_per_peer: usize,
    liveness: GossipLiveness,
    peers: Arc<Peers>,
    counters: Arc<Counters>,
    deliver: Arc<dyn Deliver>,
}

impl Gossip {
    pub(super) fn new(
        id: PeerId,
        queue: Arc<GossipQueue>,
        limits: &Limits,
        peers: Arc<Peers>,
        reporting: &Reporting,
    ) -> Self {
        Self {
            id,
            queue,
            retry_at: None,
            inflow: Budget::new(limits.gossip_inflow),
            inflows: HashMap::new(),
            inflow_per_peer: limits.gossip_inflow_per_peer,
            liveness: GossipLiveness::new(limits.beacon_interval, limits.beacons_missed),
            peers,
            counters: Arc::clone(&reporting.counters),
            deliver: Arc::clone(&reporting.deliver),
        }
    }

    pub(super) fn queue(&self) -> &Arc<GossipQueue> {
        &self.queue
    }

    pub(super) fn due(&self, now: Instant) -> Option<Instant> {
        let frames = self.retry_at.or_else(|| self.queue.batcher.lock().due(now));
        frames.into_iter().chain(self.liveness.due()).min()
    }

    pub(super) fn add_neighbour(&mut self, peer: PeerId, now: Instant) {
        self.liveness.add(peer, now);
    }

    pub(super) fn remove_neighbour(&mut self, peer: &PeerId) {
        self.liveness.remove(peer);
        self.inflows.retain(|_, inflow| !inflow.is_unused());
    }

    pub(super) fn send_beacon_now(&mut self, peer: &PeerId, now: Instant) {
        self.liveness.send_now(peer, now);
    }

    pub(super) fn handle_beacon_ack(&mut self, peer: &PeerId) {
        self.liveness.acknowledge(peer);
    }

    pub(super) fn subscribe_to_beacons(&self, swarm: &mut Swarm) -> Result<(), Error> {
        let topic = IdentTopic::new(format!("{BEACON_TOPIC}{}", self.id));
        let subscribed = swarm.behaviour_mut().gossip.subscribe(&topic);
        subscribed.map(|_| ()).map_err(|error| Error::Gossip(error.to_string()))
    }

    pub(super) fn send(&mut self, swarm: &mut Swarm, now: Instant) {
        if self.retry_at.is_some_and(|at| at > now) {
            return;
        }
        self.retry_at = None;
        for _ in 0..MAX_FRAMES_PER_TURN {
            let Some((topic, frame)) = self.queue.batcher.lock().next(now) else {
                return;
            };
            let name = IdentTopic::new(in_network(&topic));
            match swarm.behaviour_mut().gossip.publish(name, frame.clone()) {
                Ok(_) => self.counters.add(&self.counters.gossip_frames_out, 1),
                Err(PublishError::AllQueuesFull(_)) => {
                    self.queue.batcher.lock().put_back(topic, frame);
                    self.retry_at = Some(now + RETRY_DELAY);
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

    pub(super) fn send_beacons(
        &mut self,
        swarm: &mut Swarm,
        refusals: &mut Refusals,
        now: Instant,
    ) {
        let due = self.liveness.take_due(now);
        for peer in due.beacons {
            // On a slow link the peer's beacons expire behind its other gossip, which proves as much as they would.
            if swarm.behaviour_mut().gossip.take_heard(&peer) {
                self.acknowledge_gossip(peer);
            }
            let topic = IdentTopic::new(format!("{BEACON_TOPIC}{peer}"));
            // A beacon that cannot be sent counts as missed, like any that is not acknowledged.
            if swarm.behaviour_mut().gossip.publish(topic, [0]).is_ok() {
                self.counters.add(&self.counters.beacons_out, 1);
                // The router does not wake a connection that has sent no gossip yet.
                self.peers.all_with(&peer).iter().for_each(|conn| conn.waker.wake());
            }
        }
        for peer in due.stalled {
            self.counters.add(&self.counters.deaf, 1);
            let address = self.peers.get(&peer).map(|conn| conn.address.clone());
            refusals.refuse(Some(peer), address, Refusal::GossipStalled);
            self.liveness.remove(&peer);
            disconnect(swarm, peer);
        }
    }

    pub(super) fn receive<'m>(
        &mut self,
        swarm: &mut Swarm,
        neighbour: PeerId,
        message: &'m Message,
    ) -> Result<(), Dropped<'m>> {
        // Strict validation guarantees an author and a valid signature.
        let Some(from) = message.source else {
            return Ok(());
        };
        if let Err(reason) = swarm.behaviour().links.gate.check_peer(&from, Instant::now()) {
            return Err(Dropped::Refused { from, reason });
        }
        if let Some(receiver) = message.topic.as_str().strip_prefix(BEACON_TOPIC) {
            if receiver == self.id.to_string() {
                self.acknowledge_beacon(swarm, from);
            }
            return Ok(());
        }
        let Some(topic) = message.topic.as_str().strip_prefix(TOPIC) else {
            return Ok(());
        };
        // Another node tells a guest something.
        if message.data.starts_with(NOTICE.as_bytes()) {
            return Ok(());
        }
        self.counters.add(&self.counters.gossip_frames_in, 1);
        let Some(messages) = batch::decode(&message.data) else {
            self.counters.add(&self.counters.gossip_garbage, 1);
            return Err(Dropped::Malformed { from, topic });
        };
        let topic: Arc<str> = topic.into();
        let limit = self.inflow_per_peer;
        let neighbour_inflow =
            Arc::clone(self.inflows.entry(neighbour).or_insert_with(|| Budget::new(limit)));
        for bytes in messages {
            let size = bytes.len() + MESSAGE_OVERHEAD;
            let (Some(one), Some(all)) =
                (neighbour_inflow.try_acquire(size), self.inflow.try_acquire(size))
            else {
                self.counters.add(&self.counters.gossip_dropped, 1);
                continue;
            };
            self.counters.add(&self.counters.gossip_in, 1);
            let bytes = Payload::new(bytes.to_vec(), [Some(one), Some(all)]);
            self.deliver.deliver(Event::Gossip { topic: Arc::clone(&topic), from, bytes });
        }
        Ok(())
    }

    fn acknowledge_beacon(&mut self, swarm: &mut Swarm, from: PeerId) {
        self.counters.add(&self.counters.beacons_in, 1);
        swarm.behaviour_mut().gossip.take_heard(&from);
        self.acknowledge_gossip(from);
    }

    fn acknowledge_gossip(&mut self, from: PeerId) {
        let count = self.liveness.count_beacon(&from);
        if let (Some(count), Some(conn)) = (count, self.peers.get(&from)) {
            // If the queue is full, the next acknowledgement will do.
            let _ = conn.send(Lane::Urgent, Kind::BeaconAck, count.to_be_bytes().to_vec());
        }
    }
}
