//! Finds out which node is at each listed address and which space it has, and applies what follows from that.

use super::contacts::{self, Contact};
use super::wire::Answer;
use super::{Cluster, INTERVAL};
use crate::spaces::Spaces;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use synod_bridge::{Bridge, Multiaddr, PeerId};
use synod_core::group::Listed;
use synod_core::group::forming::Sighting;
use synod_net::Net;
use synod_space::Space;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

/// How often a replica that serves asks the others. It asks at once on each new connection.
const ASK_INTERVAL: Duration = Duration::from_secs(2);
/// How often a replica that does not serve looks at what it has heard.
const UNCONFIRMED_INTERVAL: Duration = Duration::from_millis(20);
const UPKEEP_INTERVAL: Duration = Duration::from_secs(5);

/// What a replica has said of itself.
struct Heard {
    node: String,
    space: Option<[u8; 32]>,
}

/// What is known of the listed addresses, in the order of the list.
pub(super) struct Roll {
    contacts: Vec<watch::Receiver<Contact>>,
    /// The last answer of each connected peer; `None` if the question has failed.
    heard: BTreeMap<PeerId, Option<Heard>>,
    /// The name of the last node at each address. A name outlasts a restart and the loss of a disk.
    names: Vec<Option<String>>,
}

impl Roll {
    pub(super) fn new(listed: usize) -> Self {
        let contacts = vec![watch::channel(Contact::Untried).1; listed];
        Self { contacts, heard: BTreeMap::new(), names: vec![None; listed] }
    }

    pub(super) fn dial(&mut self, bridge: &Bridge, addresses: &BTreeSet<Multiaddr>) {
        let keep = |at: &Multiaddr| contacts::keep(bridge.clone(), at.clone());
        self.contacts = addresses.iter().map(keep).collect();
    }

    pub(super) fn contacts(&self) -> Vec<Contact> {
        self.contacts.iter().map(|it| it.borrow().clone()).collect()
    }

    pub(super) fn are_distinct(&self) -> bool {
        contacts::are_distinct(&self.contacts)
    }

    pub(super) fn note(&mut self, peer: PeerId, answer: Option<&Answer>) {
        self.heard.insert(peer, answer.map(|it| Heard { node: it.node.clone(), space: it.space }));
    }

    /// Whether a connected peer has not been asked. Forgets the answers of those that are gone.
    fn has_unasked(&mut self) -> bool {
        let peer = |contact| match contact {
            Contact::Peer(peer) => Some(peer),
            _ => None,
        };
        let peers: BTreeSet<_> = self.contacts().into_iter().filter_map(peer).collect();
        self.heard.retain(|peer, _| peers.contains(peer));
        self.heard.len() < peers.len()
    }

    /// Compares each listed node with this node's space, and learns its name.
    fn compare(&mut self, space: &Space, net: &Net) -> Vec<Sighting> {
        let (membership, mut counted) = (space.membership(), BTreeSet::new());
        let own = Some(Heard { node: net.node().to_owned(), space: Some(space.id()) });
        // A restored log begins with the members of the old space, who say nothing about this one.
        let is_admitted = membership.of_peer(&net.me().to_bytes()).is_some();
        let contacts = self.contacts();
        let sighting = |(contact, name): (Contact, &mut Option<String>)| {
            let (peer, heard) = match contact {
                Contact::Untried => return Sighting::Pending,
                Contact::Failed(_) => return Sighting::Silent,
                Contact::Own => (net.me(), Some(&own)),
                Contact::Peer(peer) => (peer, self.heard.get(&peer)),
            };
            if !counted.insert(peer) {
                return Sighting::Silent;
            }
            let member = membership.of_peer(&peer.to_bytes()).map(|(_, it)| &it.node);
            if let Some(node) = heard.and_then(Option::as_ref).map(|it| &it.node).or(member) {
                *name = Some(node.clone());
            }
            match heard {
                Some(Some(Heard { space: None, .. })) => Sighting::Outside,
                Some(Some(Heard { space: Some(id), .. })) if *id != space.id() => {
                    Sighting::Apart(*id)
                }
                // Also without an answer: the members of a space that is being converted lack `--cluster`.
                _ if is_admitted && member.is_some() => Sighting::Member,
                Some(Some(_)) => Sighting::Outside,
                Some(None) => Sighting::Silent,
                None => Sighting::Pending,
            }
        };
        contacts.into_iter().zip(&mut self.names).map(sighting).collect()
    }

    fn listed(&self) -> Listed {
        let nodes: BTreeSet<_> = self.names.iter().flatten().cloned().collect();
        Listed { is_complete: nodes.len() == self.names.len(), nodes }
    }

    /// The names of the nodes that have another space.
    fn apart(&self, sightings: &[Sighting]) -> String {
        let all = sightings.iter().zip(&self.names);
        let apart = all.filter(|(it, _)| matches!(it, Sighting::Apart(_)));
        apart.filter_map(|(_, name)| name.as_deref()).collect::<Vec<_>>().join(", ")
    }
}

impl Cluster {
    /// Whether another replica may join this node's space now.
    pub(super) fn admits(&self, spaces: &Spaces, net: &Net) -> bool {
        // Without the space, the admission fails with a better reason.
        let Ok(space) = spaces.get(Some(&self.config.space)) else { return true };
        let sightings = self.roll.lock().compare(&space, net);
        self.confirmation.proof().admits(&sightings)
    }

    /// Asks the listed replicas for their spaces, for ever.
    pub(super) async fn keep_asking(&self, spaces: &Spaces, net: &Net, bridge: &Bridge) {
        let (mut asked, mut kept_up) = (Instant::now(), Instant::now());
        loop {
            let has_unasked = self.roll.lock().has_unasked();
            let is_due = !self.confirmation.proof().serves() || asked.elapsed() >= ASK_INTERVAL;
            if (has_unasked || is_due) && spaces.is_open(&self.config.space) {
                self.survey(net).await;
                asked = Instant::now();
            }
            if kept_up.elapsed() >= UPKEEP_INTERVAL {
                kept_up = Instant::now();
                // A name may have led to the replica that has got its former address.
                if !self.roll.lock().are_distinct() {
                    self.roll.lock().dial(bridge, &self.config.peers);
                }
                if let Ok(space) = spaces.get(Some(&self.config.space)) {
                    contacts::forget_removed(bridge, &space.membership()).await;
                }
            }
            sleep(INTERVAL).await;
        }
    }

    /// Decides from the answers whether the space is served and who should vote, for ever.
    pub(super) async fn keep_judging(&self, spaces: &Spaces, net: &Net) {
        let (name, voters) = (&self.config.space, self.config.voters);
        let mut next_setting = Instant::now();
        loop {
            if let Ok(space) = spaces.get(Some(name)) {
                let (sightings, apart) = {
                    let mut roll = self.roll.lock();
                    let sightings = roll.compare(&space, net);
                    space.voters().set_listed(roll.listed());
                    let apart = roll.apart(&sightings);
                    (sightings, apart)
                };
                self.confirmation.judge(&space, &sightings, apart).await;
                // A space that is joined anew after damage has lost its settings.
                let voters = synod_core::group::VoterTarget { count: voters, is_odd: false };
                if space.voters().target() != voters && Instant::now() >= next_setting {
                    next_setting = Instant::now() + UPKEEP_INTERVAL;
                    if let Ok(Err(e)) =
                        spawn_blocking(move || space.voters().set_target(voters)).await
                    {
                        tracing::warn!("the number of voters of {name} was not stored: {e}");
                    }
                }
            }
            let serves = self.confirmation.proof().serves();
            sleep(if serves { INTERVAL } else { UNCONFIRMED_INTERVAL }).await;
        }
    }
}
