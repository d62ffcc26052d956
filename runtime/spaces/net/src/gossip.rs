//! Gossip: received messages, and this node's record in the directory.

use super::directory::{self, Directory, ReceivedRecord, Record, SpaceRecord};
use super::{AGENT_TOPICS, Net, Place, peer_address};
use bytes::Bytes;
use parking_lot::MutexGuard;
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_api::clock::unix_micros;
use synod_bridge::{Bridge, Multiaddr, PeerId};
use synod_space::Space;
use tokio::time::{MissedTickBehavior, interval, timeout};

/// How long to wait for the bridge's listening addresses.
const LISTENING_TIMEOUT: Duration = Duration::from_millis(100);
/// How long a peer that is there may go without a record arriving.
const SILENCE: Duration = directory::PUBLISH_INTERVAL.saturating_mul(3);

impl Net {
    /// Handles a gossiped message, unless this node has published it.
    pub(super) fn receive_gossip(&self, topic: &str, from: PeerId, bytes: &[u8]) {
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
            return space.receive_gossip(from.to_bytes().into(), Bytes::copy_from_slice(bytes));
        }
        let received =
            self.services.iter().find_map(|service| service.receive_gossip(topic, from, bytes));
        if let Some(Err(why)) = received {
            self.reject_gossip(from, topic, &why);
        }
    }

    fn receive_record(&self, from: PeerId, record: Arc<Record>) {
        let (at, id) = (self.started.elapsed(), from.to_bytes());
        let mut directory = self.directory();
        let before = directory.get(&id, at).map(|known| Arc::clone(&known.record));
        let is_new = directory.insert(id, Arc::clone(&record), at, unix_micros());
        drop(directory);
        if is_new {
            let services = self.services.iter();
            services.for_each(|service| service.record_changed(before.as_deref(), &record));
        }
    }

    fn reject_gossip(&self, from: PeerId, topic: &str, why: &str) {
        self.count_refusal("gossip");
        tracing::debug!("invalid gossip from {from} on the topic {topic}: {why}");
        if let Some(bridge) = self.bridge().filter(|_| topic.starts_with(AGENT_TOPICS)) {
            bridge.reject_gossip(from, topic, why);
        }
    }

    pub(super) fn directory(&self) -> MutexGuard<'_, Directory> {
        self.directory.lock()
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

    /// The addresses in a peer's record.
    pub(super) fn addresses_of(&self, peer: PeerId) -> Vec<Multiaddr> {
        let at = self.started.elapsed();
        let directory = self.directory();
        let Some(known) = directory.get(&peer.to_bytes(), at) else { return Vec::new() };
        let addresses = known.record.addresses.iter();
        addresses.filter_map(|text| peer_address(text, peer).ok()).collect()
    }

    /// Whether a member of a space can be reached: it is connected, and does not say that it has closed or left it.
    pub fn reaches(&self, peer: &[u8], space: &[u8; 32]) -> bool {
        let at = self.started.elapsed();
        self.is_connected(peer)
            && self.directory().get(peer, at).is_none_or(|known| !known.record.lacks(space))
    }

    /// Whether a peer's records still arrive. Its connection outlasts a cut by many seconds.
    pub fn is_heard(&self, peer: &[u8]) -> bool {
        let at = self.started.elapsed();
        let is_recent = |heard| at.saturating_sub(heard) < SILENCE;
        self.directory().get(peer, at).is_some_and(|known| is_recent(known.at))
    }

    /// Whether a peer's records have stopped arriving, and no new connection says that it is back.
    pub fn has_fallen_silent(&self, peer: PeerId) -> bool {
        let id = peer.to_bytes();
        if !self.directory().has_known(&id) || self.is_heard(&id) {
            return false;
        }
        let connections = self.bridge().map(Bridge::connections).unwrap_or_default();
        !connections.iter().any(|it| it.peer == peer && it.since.elapsed() < SILENCE)
    }

    /// The nodes whose records match.
    pub fn nodes_where(&self, matches: impl Fn(&Record) -> bool) -> Vec<Place> {
        let at = self.started.elapsed();
        let directory = self.directory();
        let live = directory.live(at).filter(|(_, known)| matches(&known.record));
        let place = |(peer, known): (&[u8], &ReceivedRecord)| {
            let peer = PeerId::from_bytes(peer).ok()?;
            Some(Place { peer, node: known.record.node.clone() })
        };
        live.filter_map(place).collect()
    }

    /// A peer's record, unless it has expired.
    pub fn record_of(&self, peer: PeerId) -> Option<Arc<Record>> {
        let at = self.started.elapsed();
        self.directory().get(&peer.to_bytes(), at).map(|known| Arc::clone(&known.record))
    }

    /// The peers that run an agent of a space, according to their records.
    pub fn runs(&self, agent: &str, space: &[u8; 32]) -> Vec<PeerId> {
        let peers = self.directory().running_in(agent, space, self.started.elapsed());
        peers.iter().filter_map(|peer| PeerId::from_bytes(peer).ok()).collect()
    }

    /// The nodes that run an agent of this name, in any space, with their names.
    pub fn runs_anywhere(&self, agent: &str) -> Vec<(PeerId, String)> {
        let found = self.directory().all_running(agent, self.started.elapsed());
        let peer = |(peer, node): (Vec<u8>, String)| Some((PeerId::from_bytes(&peer).ok()?, node));
        found.into_iter().filter_map(peer).collect()
    }

    /// The name of a peer's node, if it is known.
    pub fn node_of(&self, peer: PeerId) -> Option<String> {
        let at = self.started.elapsed();
        self.directory().get(&peer.to_bytes(), at).map(|known| known.record.node.clone())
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
