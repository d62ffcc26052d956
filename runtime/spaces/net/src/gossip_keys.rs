//! The keys of announcements. A voter has a random one for each space, in memory only, and replaces it when a member or
//! an observer was removed. An observer that cannot open an announcement asks its author, and polls meanwhile.
//!
//! The stream carries the observer's proof and then the key or null, both as JSON.

use super::roll::{Access, access, proof_for, proven_space};
use super::{Net, Place};
use crate::framing::{receive_json, send_json};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_api::hex::{fixed, hex};
use synod_bridge::{PeerId, Stream};
use synod_core::group::observer::GossipKey;
use synod_space::Space;
use synod_store::folder::random_key;

/// The stream's protocol.
pub(super) const STREAM: &str = "synod/heads/key/1";
/// The minimum time between two requests to one author.
const ASK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a request may take, with connecting.
const ASK_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum number of authors in a space, unless they are voters. Anybody can publish under its topic.
const MAX_AUTHORS: usize = 16;

/// The keys that this node has, by the ids of their spaces.
#[derive(Default)]
pub(super) struct GossipKeys {
    /// Its own, each with the last exclusion before it was made.
    own: Mutex<BTreeMap<[u8; 32], (u64, GossipKey)>>,
    authors: Mutex<BTreeMap<[u8; 32], BTreeMap<PeerId, Author>>>,
}

#[derive(Default)]
struct Author {
    key: Option<GossipKey>,
    asked: Option<Instant>,
}

impl GossipKeys {
    /// This node's key for what it has read of a space so far.
    pub(super) fn own(&self, space: &Space) -> Option<GossipKey> {
        let mut own = self.own.lock();
        let exclusion = space.roll().last_exclusion();
        match own.get(&space.id()) {
            Some(&(made_after, key)) if made_after == exclusion => Some(key),
            _ => {
                let key = GossipKey(random_key().ok()?);
                own.insert(space.id(), (exclusion, key));
                Some(key)
            }
        }
    }

    /// Forgets the keys of a space that this node no longer has.
    pub(super) fn forget(&self, space: &[u8; 32]) {
        self.own.lock().remove(space);
        self.authors.lock().remove(space);
    }

    fn of_author(&self, space: &Space, author: PeerId) -> Option<GossipKey> {
        self.authors.lock().get(&space.id())?.get(&author)?.key
    }

    /// Whether to ask an author now. One that is no known voter may be a new one.
    fn begin_asking(&self, space: &Space, author: PeerId) -> bool {
        let voters = space.observer_status().map(|it| it.voters).unwrap_or_default();
        let is_voter = |peer: &PeerId| voters.contains(peer.to_bytes().as_slice());
        let mut all = self.authors.lock();
        let authors = all.entry(space.id()).or_default();
        if authors.len() >= MAX_AUTHORS && !authors.contains_key(&author) {
            if !is_voter(&author) {
                return false;
            }
            authors.retain(|peer, _| is_voter(peer));
        }
        let asked = &mut authors.entry(author).or_default().asked;
        let is_due = asked.is_none_or(|at| at.elapsed() >= ASK_INTERVAL);
        if is_due {
            *asked = Some(Instant::now());
        }
        is_due
    }

    fn insert(&self, space: &Space, author: PeerId, key: GossipKey) {
        let mut all = self.authors.lock();
        if let Some(known) = all.get_mut(&space.id()).and_then(|it| it.get_mut(&author)) {
            known.key = Some(key);
        }
    }
}

/// Passes an announcement to a space that this node observes, after fetching its key if necessary.
pub(super) fn receive(net: &Arc<Net>, space: Space, author: PeerId, sealed: &[u8]) {
    let known = net.gossip_keys.of_author(&space, author);
    if known.is_some_and(|key| deliver(&space, author, key, sealed))
        || !net.gossip_keys.begin_asking(&space, author)
    {
        return;
    }
    let (runtime, net, sealed) = (&net.runtime, Arc::clone(net), sealed.to_vec());
    runtime.spawn(async move {
        let asked = tokio::time::timeout(ASK_TIMEOUT, ask(&net, &space, author)).await;
        match asked.unwrap_or_else(|elapsed| Err(elapsed.into())) {
            Ok(key) => {
                net.gossip_keys.insert(&space, author, key);
                deliver(&space, author, key, &sealed);
            }
            Err(e) => tracing::debug!("{author} gave no key for heads of {}: {e}", space.name()),
        }
    });
}

/// Returns whether the key opens the announcement.
fn deliver(space: &Space, author: PeerId, key: GossipKey, sealed: &[u8]) -> bool {
    let Some(announcement) = key.open(sealed) else { return false };
    space.receive_gossip(author.to_bytes().into(), announcement.into());
    true
}

async fn ask(net: &Net, space: &Space, author: PeerId) -> io::Result<GossipKey> {
    let proof = proof_for(net, space, author)?;
    let place = Place { peer: author, node: String::new() };
    let mut stream = net.open_to(&place, STREAM).await.map_err(io::Error::other)?;
    send_json(&mut stream, &hex(&proof)).await?;
    let key: Option<String> = receive_json(&mut stream).await?;
    key.and_then(|key| fixed(&key)).map(GossipKey).ok_or_else(|| io::Error::other("it has refused"))
}

/// Answers an observer that asks for this node's key.
pub(super) async fn serve(net: &Net, peer: PeerId, mut stream: Stream) -> io::Result<()> {
    let space = proven_space(net, peer, &mut stream).await?;
    // Before the check, which the peer could pass just before its removal.
    let key = net.gossip_keys.own(&space);
    let is_granted = access(net, &space, peer).await == Access::Granted;
    send_json(&mut stream, &key.filter(|_| is_granted).map(|key| hex(&key.0))).await
}
