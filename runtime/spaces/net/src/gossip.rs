//! Gossip: received messages, and this node's record in the directory.

use super::directory::{self, Record, SpaceRecord};
use super::nodes::SILENCE;
use super::{AGENT_TOPICS, Net, gossip_keys};
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_api::clock::unix_micros;
use synod_bridge::{Bridge, Multiaddr, PeerId};
use synod_space::Space;
use tokio::time::{MissedTickBehavior, interval, timeout};

/// How long to wait for the bridge's listening addresses.
const LISTENING_TIMEOUT: Duration = Duration::from_millis(100);

impl Net {
    /// Handles a gossiped message, unless this node has published it.
    pub(super) fn receive_gossip(self: &Arc<Self>, topic: &str, from: PeerId, bytes: &[u8]) {
        if from == self.me {
            return;
        }
        if topic == directory::TOPIC {
            return match Record::decode(bytes) {
                Ok(record) => self.receive_record(from, Arc::new(record)),
                Err(e) => self.reject_gossip(from, topic, &e.to_string()),
            };
        }
        if let Some(space) = self.observed.of_topic(topic) {
            return gossip_keys::receive(self, space, from, bytes);
        }
        let received =
            self.services.iter().find_map(|service| service.receive_gossip(topic, from, bytes));
        if let Some(Err(why)) = received {
            self.reject_gossip(from, topic, &why);
        }
    }

    fn receive_record(&self, from: PeerId, record: Arc<Record>) {
        self.nodes.receive(from, &record, |before| {
            self.services.iter().for_each(|service| service.record_changed(before, &record));
        });
    }

    fn reject_gossip(&self, from: PeerId, topic: &str, why: &str) {
        self.count_refusal("gossip");
        tracing::debug!("invalid gossip from {from} on the topic {topic}: {why}");
        if let Some(bridge) = self.bridge().filter(|_| topic.starts_with(AGENT_TOPICS)) {
            bridge.reject_gossip(from, topic, why);
        }
    }

    /// This node's record.
    async fn record(&self, bridge: &Bridge) -> Record {
        let listening = timeout(LISTENING_TIMEOUT, bridge.listening()).await.unwrap_or_default();
        let member = |(space, _): &(Space, _)| SpaceRecord { id: space.id(), observed: None };
        let mut spaces: Vec<SpaceRecord> = self.routes.all().iter().map(member).collect();
        spaces.extend(self.observed.all().iter().map(|(space, _)| {
            let observed = Some(space.feed().applied());
            SpaceRecord { id: space.id(), observed }
        }));
        // The directory takes only the first ones.
        let listening = synod_bridge::most_useful(listening, usize::MAX);
        let addresses = listening.iter().map(Multiaddr::to_string).collect();
        let (time, node) = (unix_micros(), self.node.clone());
        let mut record = Record { time, node, addresses, spaces, ..Record::default() };
        self.services.iter().for_each(|service| service.describe(&mut record));
        record
    }

    /// Publishes this node's record at once, since it has changed.
    pub fn announce(&self) {
        self.announced.notify_one();
    }

    /// Whether a member of a space can be reached: it is connected, and does not say that it has closed or left it.
    pub fn reaches(&self, peer: &[u8], space: &[u8; 32]) -> bool {
        self.is_connected(peer) && !self.nodes.lacks(peer, space)
    }

    /// Whether a peer's records have stopped arriving, and no new connection says that it is back.
    pub fn has_fallen_silent(&self, peer: PeerId) -> bool {
        let id = peer.to_bytes();
        if !self.nodes.has_known(&id) || self.nodes.is_heard(&id) {
            return false;
        }
        let connections = self.bridge().map(Bridge::connections).unwrap_or_default();
        !connections.iter().any(|it| it.peer == peer && it.since.elapsed() < SILENCE)
    }
}

/// Publishes this node's record at intervals, and when it has changed.
pub(super) async fn publish_records(net: Weak<Net>) {
    let mut ticks = interval(directory::PUBLISH_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut is_subscribed = false;
    let Some(announced) = net.upgrade().map(|net| Arc::clone(&net.announced)) else { return };
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            () = announced.notified() => {}
        }
        let Some(net) = net.upgrade() else { return };
        let Some(bridge) = net.bridge() else { return };
        if !is_subscribed {
            is_subscribed = bridge.subscribe(directory::TOPIC).await.is_ok();
        }
        let record = net.record(bridge).await.encode();
        if let Err(e) = bridge.publish(directory::TOPIC, &record) {
            tracing::debug!("this node's record was not published: {e}");
        }
    }
}
