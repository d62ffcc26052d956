//! Finds agents of other nodes.

use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use synod_bridge::PeerId;
use synod_net::{Net, Place, Rights};

/// How long it is believed that an agent is where it was found.
const KNOWN_FOR: Duration = Duration::from_secs(1);
/// Agents whose places are known, at most.
const MAX_KNOWN: usize = 1024;

/// A node that runs an agent, and the agent's space.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Location {
    /// The node.
    pub place: Place,
    /// `None` if the nodes share no space that has the agent.
    pub space: Option<[u8; 32]>,
}

/// Where agents were found a moment ago. A program that calls one again and again need not look each time.
#[derive(Debug, Default)]
pub struct KnownLocations(Mutex<BTreeMap<String, (Instant, Vec<Location>)>>);

impl KnownLocations {
    pub(crate) fn of(&self, agent: &str) -> Option<Vec<Location>> {
        let known = self.lock();
        let (since, locations) = known.get(agent)?;
        (since.elapsed() < KNOWN_FOR).then(|| locations.clone())
    }

    pub(crate) fn set(&self, agent: &str, locations: &[Location]) {
        let mut known = self.lock();
        if known.len() >= MAX_KNOWN {
            known.clear();
        }
        known.insert(agent.to_owned(), (Instant::now(), locations.to_vec()));
    }

    pub fn forget(&self, agent: &str) {
        self.lock().remove(agent);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, (Instant, Vec<Location>)>> {
        self.0.lock()
    }
}

/// Returns the nodes that run an agent: the holder in the log of a space, then those that the directory names, the nearest
/// first. Only spaces that `rights` cover and that both nodes are members of are searched; if there is none
/// with the agent, all nodes that have one of its name.
pub(crate) async fn find(
    net: &Net,
    agent: &str,
    space: Option<&str>,
    rights: &Rights,
) -> Vec<Location> {
    let mut locations = Vec::new();
    let add = |locations: &mut Vec<Location>, peer: PeerId, node: String, space: [u8; 32]| {
        if peer != net.me()
            && !locations.iter().any(|location: &Location| location.place.peer == peer)
        {
            locations.push(Location { place: Place { peer, node }, space: Some(space) });
        }
    };
    let mut spaces = net.spaces();
    spaces.retain(|s| space.is_none_or(|name| s.name() == name) && rights.cover(s));
    for space in &spaces {
        let name = agent.to_owned();
        // An agent with an instance on each node is there as NAME@NODE.
        let holder = space.read_state(move |state| state.agents().get(&name)?.holder.clone());
        let Some(Some(holder)) = holder.await else { continue };
        let membership = space.membership();
        let member = membership.members().values().rev().find(|member| member.node == holder);
        if let Some(peer) = member.and_then(|member| PeerId::from_bytes(&member.peer).ok()) {
            add(&mut locations, peer, holder, space.id());
        }
    }
    let holders = locations.len();
    for space in &spaces {
        let membership = space.membership();
        let is_member = |peer: &PeerId| membership.of_peer(&peer.to_bytes()).is_some();
        for peer in net.nodes().runs(agent, &space.id()).into_iter().filter(is_member) {
            let node = net.nodes().node_of(peer).unwrap_or_else(|| peer.to_string());
            add(&mut locations, peer, node, space.id());
        }
    }
    // Of several instances, the nearest answers.
    let connections = net.bridge().map(synod_bridge::Bridge::connections).unwrap_or_default();
    let rtt = |location: &Location| {
        let connection = connections.iter().find(|known| known.peer == location.place.peer);
        connection.and_then(|connection| connection.rtt).unwrap_or(Duration::MAX)
    };
    locations[holders..].sort_by_key(rtt);
    // Some agents let strangers call them. Whether this one does, only its node knows.
    if locations.is_empty() && matches!(rights, Rights::Own) && space.is_none() {
        let strangers =
            net.nodes().runs_anywhere(agent).into_iter().filter(|(peer, _)| *peer != net.me());
        locations.extend(
            strangers.map(|(peer, node)| Location { place: Place { peer, node }, space: None }),
        );
    }
    locations
}
