//! What this node knows of the others.
//!
//! Nodes come and go without saying so. Each gossips a record at intervals, and [`Nodes`] answers from the records that
//! have not expired. An answer can be seconds old, so a caller must expect that the node that it names is gone.

use super::directory::{self, Agent, Directory, ReceivedRecord, Record};
use super::peer_address;
use parking_lot::{Mutex, MutexGuard};
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_api::clock::unix_micros;
use synod_api::hex::hex;
use synod_api::{NodeRecord, RecordedAgent};
use synod_bridge::{Multiaddr, PeerId};

/// How long a peer that is there may go without a record arriving.
pub(super) const SILENCE: Duration = directory::PUBLISH_INTERVAL.saturating_mul(3);

/// A node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The node's id in the network.
    pub peer: PeerId,
    /// The node's name.
    pub node: String,
}

/// The records of other nodes, and the clock by which they expire.
pub struct Nodes {
    started: Instant,
    directory: Mutex<Directory>,
}

impl Nodes {
    pub(super) fn new() -> Self {
        Self { started: Instant::now(), directory: Mutex::default() }
    }

    fn directory(&self) -> MutexGuard<'_, Directory> {
        self.directory.lock()
    }

    /// Stores a peer's record. If it is new, calls `changed` with the one before, after the directory is unlocked.
    pub(super) fn receive(
        &self,
        from: PeerId,
        record: &Arc<Record>,
        changed: impl FnOnce(Option<&Record>),
    ) {
        let (at, id) = (self.started.elapsed(), from.to_bytes());
        let mut directory = self.directory();
        let before = directory.get(&id, at).map(|known| Arc::clone(&known.record));
        let is_new = directory.insert(id, Arc::clone(record), at, unix_micros());
        drop(directory);
        if is_new {
            changed(before.as_deref());
        }
    }

    /// Whether a record of a peer has ever arrived.
    pub(super) fn has_known(&self, peer: &[u8]) -> bool {
        self.directory().has_known(peer)
    }

    /// Whether a peer's record says that it has closed or left a space.
    pub(super) fn lacks(&self, peer: &[u8], space: &[u8; 32]) -> bool {
        let at = self.started.elapsed();
        self.directory().get(peer, at).is_some_and(|known| known.record.lacks(space))
    }

    /// The peer whose node has this name.
    pub(super) fn named(&self, name: &str) -> Option<PeerId> {
        let (at, directory) = (self.started.elapsed(), self.directory());
        let (peer, _) = directory.live(at).find(|(_, known)| known.record.node == name)?;
        PeerId::from_bytes(peer).ok()
    }

    /// The addresses in a peer's record.
    pub(super) fn addresses_of(&self, peer: PeerId) -> Vec<Multiaddr> {
        let at = self.started.elapsed();
        let directory = self.directory();
        let Some(known) = directory.get(&peer.to_bytes(), at) else { return Vec::new() };
        let addresses = known.record.addresses.iter();
        addresses.filter_map(|text| peer_address(text, peer).ok()).collect()
    }

    /// Whether a peer's records still arrive. Its connection outlasts a cut by many seconds.
    pub fn is_heard(&self, peer: &[u8]) -> bool {
        let at = self.started.elapsed();
        let is_recent = |heard| at.saturating_sub(heard) < SILENCE;
        self.directory().get(peer, at).is_some_and(|known| is_recent(known.at))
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

    /// The name of a node that runs an agent of this name, in any space.
    pub fn node_running(&self, agent: &str) -> Option<String> {
        self.directory().running_anywhere(agent, self.started.elapsed()).map(str::to_owned)
    }

    /// The directory's records of other nodes.
    pub fn records(&self) -> Vec<NodeRecord> {
        let at = self.started.elapsed();
        let directory = self.directory();
        let record = |(peer, known): (&[u8], &ReceivedRecord)| {
            let record = &known.record;
            let agent = |agent: &Agent| RecordedAgent {
                name: agent.name.clone(),
                space: agent.space.and_then(|n| record.spaces.get(n)).map(|space| hex(&space.id)),
                runs: agent.runs,
            };
            NodeRecord {
                peer: PeerId::from_bytes(peer).map_or_else(|_| hex(peer), |peer| peer.to_string()),
                node: record.node.clone(),
                addresses: record.addresses.clone(),
                spaces: record.spaces.iter().map(|space| hex(&space.id)).collect(),
                agents: record.agents.iter().map(agent).collect(),
                tunnels: record
                    .tunnels
                    .iter()
                    .filter(|name| !name.contains('/'))
                    .cloned()
                    .collect(),
                clock_ahead_ms: known.clock_ahead / 1000,
            }
        };
        directory.live(at).map(record).collect()
    }

    /// The nodes that claim to observe a space: name, id in the network, and last applied index.
    pub fn observers_of(&self, space: &[u8; 32]) -> Vec<(String, Vec<u8>, u64)> {
        let (at, directory) = (self.started.elapsed(), self.directory());
        let all = directory.observers(space, at);
        all.map(|(peer, known, index)| (known.record.node.clone(), peer.to_vec(), index)).collect()
    }

    /// Whether one of the selected peers observes a space at present.
    pub(super) fn is_observed(&self, space: &[u8; 32], selects: impl Fn(&[u8]) -> bool) -> bool {
        let (at, directory) = (self.started.elapsed(), self.directory());
        directory.observers(space, at).any(|(peer, ..)| selects(peer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_newer_record_renames_a_node_and_is_reported() {
        let (nodes, peer) = (Nodes::new(), PeerId::random());
        let mut replaced = Vec::new();
        for (time, node) in [(1, "first"), (3, "second"), (2, "late")] {
            let record = Arc::new(Record { time, node: node.to_owned(), ..Record::default() });
            nodes.receive(peer, &record, |before| replaced.push(before.map(|it| it.time)));
        }
        assert_eq!(replaced, [None, Some(1)]);
        assert_eq!((nodes.named("second"), nodes.named("first")), (Some(peer), None));
        assert!(nodes.is_heard(&peer.to_bytes()));
    }
}
