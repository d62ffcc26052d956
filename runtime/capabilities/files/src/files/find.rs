//! Asking other nodes what they have.

use super::Files;
use crate::access::may_offer;
use crate::metrics::Fault;
use crate::names::printable;
use crate::types::{Offer, Wanted};
use crate::wire::{self, MAX_OFFERS, MAX_OFFERS_BYTES, Request, STREAM};
use futures_util::{StreamExt, stream};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use synod_bridge::PeerId;
use synod_capability::ARRIVAL_TIME;
use synod_net::framing::read_message;
use synod_net::{Net, Place, Record, send_json};
use synod_space::Space;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// How a node that has files marks its record, among the names of tunnels, none of which has a slash.
pub(crate) const MARK: &str = "/files";
/// The nodes that are asked at once.
const MAX_ASKED: usize = 32;
/// The offers of all nodes that are kept.
const MAX_FOUND: usize = 16_384;
/// How long one node may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// How long all may take.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a hasty search waits for further nodes after the first that has the file.
const STRAGGLER_TIME: Duration = Duration::from_millis(300);
/// How often a node searches again in its [`ARRIVAL_TIME`].
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// A search.
#[derive(Clone)]
pub(crate) struct Search {
    pub(crate) wanted: Wanted,
    /// The only space whose members are asked.
    pub(crate) space: Option<Space>,
    /// Whether it ends soon after the first offer, so that a silent node does not hold it up.
    pub(crate) is_hasty: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Found {
    pub(crate) offers: Vec<(Place, Offer)>,
    /// Whether a hasty search has left out nodes.
    pub(crate) is_partial: bool,
    /// The names of the nodes that may have files, and have not answered.
    pub(crate) unasked: Vec<String>,
    /// Those of them that are members of this node's spaces.
    pub(crate) absent_members: Vec<String>,
}

pub(super) fn has_files(record: &Record) -> bool {
    record.tunnels.iter().any(|name| name == MARK)
}

impl Search {
    /// The nodes to ask. Connected ones are among them, since a record can be two seconds old.
    fn places(&self, net: &Net) -> Vec<Place> {
        let connections = net.bridge().map(|bridge| bridge.connections()).unwrap_or_default();
        let marked = net.nodes().nodes_where(has_files);
        let connected = connections.iter().map(|connection| connection.peer);
        let mut seen = BTreeSet::from([net.me()]);
        let place = |peer: PeerId| {
            let node =
                net.nodes().node_of(peer).map_or_else(|| peer.to_string(), |node| printable(&node));
            Place { peer, node }
        };
        let all = marked.iter().map(|place| place.peer).chain(connected);
        all.filter(|peer| seen.insert(*peer) && self.includes(*peer)).map(place).collect()
    }

    /// The nodes that may have files, with their names: those that say so, and members of spaces of which nothing is
    /// heard.
    fn expected(&self, net: &Net) -> BTreeMap<PeerId, String> {
        let mut expected = BTreeMap::new();
        for space in self.space.clone().map_or_else(|| net.spaces(), |space| vec![space]) {
            for member in space.membership().members().values() {
                let peer = PeerId::from_bytes(&member.peer)
                    .ok()
                    .filter(|it| net.nodes().node_of(*it).is_none());
                expected.extend(peer.map(|peer| (peer, printable(&member.node))));
            }
        }
        let marked =
            net.nodes().nodes_where(has_files).into_iter().filter(|it| self.includes(it.peer));
        expected.extend(marked.map(|place| (place.peer, printable(&place.node))));
        expected.remove(&net.me());
        expected
    }

    fn includes(&self, peer: PeerId) -> bool {
        self.space.as_ref().is_none_or(|it| it.membership().of_peer(&peer.to_bytes()).is_some())
    }

    /// Returns the answer of a node. One that has no files capability closes the stream.
    async fn ask(&self, net: &Net, place: &Place) -> Option<Vec<u8>> {
        let is_asked = |space: &Space| self.space.as_ref().is_none_or(|it| it.id() == space.id());
        let tokens = net.tokens_for(place.peer, is_asked);
        let mut stream = net.open_to(place, STREAM).await.ok()?;
        send_json(&mut stream, &Request::Find { wanted: self.wanted.clone(), tokens })
            .await
            .ok()?;
        read_message(&mut stream, MAX_OFFERS_BYTES).await.ok()
    }
}

impl Files {
    /// Asks all who may have it. A node that has just come to the network does not take their silence for an answer.
    pub(crate) async fn find(&self, net: &Net, search: &Search) -> Found {
        loop {
            let is_new = self.joined_at.get().is_some_and(|at| at.elapsed() < ARRIVAL_TIME);
            let found = self.find_now(net, search).await;
            if !found.offers.is_empty() || !is_new {
                return found;
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Asks those who are known at the moment.
    pub(crate) async fn find_now(&self, net: &Net, search: &Search) -> Found {
        let ask = |place: Place| async move {
            let answer = timeout(ANSWER_TIMEOUT, search.ask(net, &place)).await;
            (place, answer.ok().flatten())
        };
        let mut answers = stream::iter(search.places(net)).map(ask).buffer_unordered(MAX_ASKED);
        let (mut found, mut deadline) = (Found::default(), Instant::now() + SEARCH_TIMEOUT);
        let mut unasked = search.expected(net);
        while found.offers.len() < MAX_FOUND {
            let Ok(next) = timeout_at(deadline, answers.next()).await else {
                found.is_partial = search.is_hasty;
                break;
            };
            let Some((place, answer)) = next else { break };
            let Some(answer) = answer else { continue };
            unasked.remove(&place.peer);
            let is_valid = |offer: &Offer| wire::is_valid(offer) && search.wanted.matches(offer);
            let offers = serde_json::from_slice::<Vec<Offer>>(&answer).ok();
            let Some(offers) =
                offers.filter(|all| all.len() <= MAX_OFFERS && all.iter().all(is_valid))
            else {
                self.counters.count(Fault::Invalid);
                tracing::debug!("{} has made invalid offers of files", place.node);
                continue;
            };
            let offers = offers.into_iter().filter(|it| may_offer(net, place.peer, &it.audience));
            found.offers.extend(offers.map(|offer| (place.clone(), offer)));
            if search.is_hasty && !found.offers.is_empty() {
                deadline = deadline.min(Instant::now() + STRAGGLER_TIME);
            }
        }
        let spaces = net.spaces();
        let is_member = |peer: &PeerId| {
            spaces.iter().any(|space| space.membership().of_peer(&peer.to_bytes()).is_some())
        };
        let members = unasked.iter().filter(|(peer, _)| is_member(peer));
        found.absent_members = members.map(|(_, node)| node.clone()).collect();
        found.absent_members.sort();
        found.unasked = unasked.into_values().collect();
        found.unasked.sort();
        found
    }
}
