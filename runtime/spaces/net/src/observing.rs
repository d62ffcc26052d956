//! Observers of spaces: their requests, and the answers of members and other observers.
//!
//! Each request has a stream of its own and carries a proof, and only those on the roll are served. The number of requests
//! that are served at once is limited, in total and for each peer. The others are answered with [`Answer::Busy`].

use super::framing::{read_message, write_message};
use super::roll::{Access, access, may_read, space_of_observer};
use super::{Net, snapshot};
use crate::framing::{read_large, with_timeout, write_large};
use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use synod_api::hex::hex;
use synod_bridge::{Bridge, PeerId, Stream};
use synod_core::group::observer::{
    Answer, Fetched, Found, MAX_ANSWER_BYTES, MAX_REQUEST_BYTES, Piece, Request, proof,
};
use synod_space::{Answered, Done, ReceivedSnapshot, ServedEntries, Space};
use tokio::io::AsyncWriteExt;

/// The stream's protocol.
pub(super) const STREAM: &str = "synod/observe/1";
/// The prefix of the topics that heads are gossiped under.
const TOPIC_PREFIX: &str = "synod/heads/2/";
/// The maximum number of requests that are served at once.
const MAX_REQUESTS: u32 = 32;
const MAX_REQUESTS_PER_PEER: u32 = 2;

/// The spaces that this node observes, and the requests of other observers that it serves.
#[derive(Default)]
pub(super) struct ObservedSpaces {
    /// Each with its observers' key and the topic of its heads.
    spaces: RwLock<Vec<(Space, [u8; 32], String)>>,
    /// The number of requests that are being served, by peer.
    serving: Mutex<BTreeMap<PeerId, u32>>,
    served: AtomicU64,
    busy: AtomicU64,
}

impl ObservedSpaces {
    /// Adds a space that this node observes.
    pub(super) async fn add(&self, bridge: Option<&Bridge>, space: Space, key: [u8; 32]) {
        let topic = topic(&key);
        {
            let mut all = self.spaces.write();
            all.push((space.clone(), key, topic.clone()));
        }
        if let Some(bridge) = bridge
            && bridge.subscribe(&topic).await.is_err()
        {
            tracing::warn!("{} is followed by asking, not by gossip", space.name());
        }
    }

    /// Removes a space that this node observed.
    pub(super) async fn remove(&self, bridge: Option<&Bridge>, id: [u8; 32]) {
        let removed = {
            let mut all = self.spaces.write();
            let position = all.iter().position(|(space, ..)| space.id() == id);
            position.map(|position| all.remove(position))
        };
        if let (Some((_, _, topic)), Some(bridge)) = (removed, bridge) {
            bridge.unsubscribe(&topic).await;
        }
    }

    /// The spaces that this node observes.
    pub(super) fn spaces(&self) -> Vec<Space> {
        let all = self.spaces.read();
        all.iter().map(|(space, ..)| space.clone()).collect()
    }

    /// All spaces, each with its observers' key.
    pub(super) fn all(&self) -> Vec<(Space, [u8; 32])> {
        let spaces = self.spaces.read();
        spaces.iter().map(|(space, key, _)| (space.clone(), *key)).collect()
    }

    /// A space and its observers' key, by the space's id.
    pub(super) fn find(&self, id: &[u8; 32]) -> Option<(Space, [u8; 32])> {
        self.all().into_iter().find(|(space, _)| space.id() == *id)
    }

    /// The space whose heads are gossiped under a topic.
    pub(super) fn of_topic(&self, topic: &str) -> Option<Space> {
        if !topic.starts_with(TOPIC_PREFIX) {
            return None;
        }
        let spaces = self.spaces.read();
        spaces.iter().find(|(_, _, known)| known == topic).map(|(space, ..)| space.clone())
    }

    /// Notifies all spaces whether a peer is connected.
    pub(super) fn connected(&self, peer: PeerId, is_connected: bool) {
        for (space, _) in self.all() {
            space.connected(peer.to_bytes().into(), is_connected);
        }
    }

    /// Admits a request of a peer until the permit is dropped; none if too many are being served.
    fn permit(&self, peer: PeerId) -> Option<Permit<'_>> {
        let mut serving = self.serving.lock();
        let count = serving.get(&peer).copied().unwrap_or(0);
        if serving.values().sum::<u32>() >= MAX_REQUESTS || count >= MAX_REQUESTS_PER_PEER {
            self.busy.fetch_add(1, Ordering::Relaxed);
            return None;
        }
        self.served.fetch_add(1, Ordering::Relaxed);
        serving.insert(peer, count + 1);
        Some(Permit { observed: self, peer })
    }

    /// The numbers of requests that were served, and that were rejected since too many were being served.
    pub(super) fn counts(&self) -> (u64, u64) {
        (self.served.load(Ordering::Relaxed), self.busy.load(Ordering::Relaxed))
    }
}

struct Permit<'a> {
    observed: &'a ObservedSpaces,
    peer: PeerId,
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        let mut serving = self.observed.serving.lock();
        match serving.get_mut(&self.peer) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(serving.remove(&self.peer)),
        }
    }
}

/// The gossip topic of a space's heads. It takes the observers' key to compute it.
pub(super) fn topic(key: &[u8; 32]) -> String {
    let hash = blake3::keyed_hash(key, TOPIC_PREFIX.as_bytes());
    format!("{TOPIC_PREFIX}{}", hex(&hash.as_bytes()[..16]))
}

/// Sends an observer's request to a peer, and passes the result to `done`.
pub(super) fn request(net: &Net, peer: &[u8], space: [u8; 32], request: Request, done: Done) {
    let found = net.observed.find(&space);
    let (Ok(peer), Some(bridge), Some((space, key))) =
        (PeerId::from_bytes(peer), net.bridge(), found)
    else {
        return done(Fetched::Lost);
    };
    let (bridge, me) = (bridge.clone(), net.me);
    net.runtime.spawn(async move {
        let proof = proof(&key, &me.to_bytes(), &peer.to_bytes());
        let answer = send_request(&bridge, peer, &space, request, &proof).await;
        done(answer.unwrap_or_else(|e| {
            tracing::debug!("{peer} has not answered about {}: {e}", space.name());
            Fetched::Lost
        }));
    });
}

async fn send_request(
    bridge: &Bridge,
    peer: PeerId,
    space: &Space,
    request: Request,
    proof: &[u8; 16],
) -> io::Result<Answered> {
    let mut stream = bridge.open(peer, STREAM).await.map_err(io::Error::other)?;
    with_timeout(write_message(&mut stream, &request.encode(proof))).await?;
    let bytes = match read_large(&mut stream, MAX_ANSWER_BYTES).await {
        Ok(bytes) => Bytes::from(bytes),
        Err(e) if e.kind() == io::ErrorKind::InvalidData => {
            return Ok(Fetched::Bad(format!("it answered with {e}")));
        }
        Err(e) => return Err(e),
    };
    let (head, bytes) = match Answer::decode(&bytes) {
        Ok(Answer::Snapshot { head, bytes }) if request == Request::Snapshot => (head, bytes),
        Ok(answer) => return Ok(Fetched::Answer(answer)),
        Err(e) => return Ok(Fetched::Bad(format!("it answered what cannot be read: {e}"))),
    };
    let mut received = ReceivedSnapshot::begin(space, bytes)?;
    snapshot::receive_file(&mut stream, &mut received, bytes).await?;
    let space = space.clone();
    let checked =
        tokio::task::spawn_blocking(move || space.log_server().check_snapshot(received, head))
            .await;
    checked.map_err(io::Error::other)
}

/// Serves a request of an observer.
pub(super) async fn serve(net: &Net, peer: PeerId, mut stream: Stream) -> io::Result<()> {
    let bytes = with_timeout(read_message(&mut stream, MAX_REQUEST_BYTES)).await?;
    let (proof, request) = Request::decode(&bytes).map_err(io::Error::other)?;
    let Some(space) = space_of_observer(net, peer, &proof) else {
        return Err(io::Error::other("it has not proven that it is an observer of a space here"));
    };
    let Some(_permit) = net.observed.permit(peer) else {
        return with_timeout(write_message(&mut stream, &Answer::Busy.encode())).await;
    };
    let refusal = match access(net, &space, peer).await {
        Access::Granted => None,
        Access::Denied => Some(Answer::Removed),
        Access::Unknown => Some(Answer::Busy),
    };
    if let Some(refusal) = refusal {
        return with_timeout(write_message(&mut stream, &refusal.encode())).await;
    }
    let answer = match request {
        Request::Entries { before, chain } => behind(net, &space, before, chain).await,
        Request::Index if space.log_server().can_sign() => {
            space.read_index().await.map_or(Answer::Gone, Answer::Index)
        }
        Request::Index => Answer::Busy,
        Request::Snapshot => return send_snapshot(net, &space, peer, &mut stream).await,
    };
    // The peer may have been removed meanwhile.
    let index = if let Answer::Piece(piece) = &answer { piece.head.place.chain.index } else { 0 };
    let answer = if may_read(&space, peer, index).await { answer } else { Answer::Busy };
    write_large(&mut stream, &answer.encode()).await
}

async fn behind(net: &Net, space: &Space, before: u64, chain: [u8; 32]) -> Answer {
    match space.log_server().entries_after(before, chain).await {
        Some(ServedEntries::ToSign(Found::Entries(entries, place))) => {
            let before = place.at.index - entries.len() as u64;
            Answer::Piece(Piece { head: net.signer.head(space, place), before, entries })
        }
        Some(ServedEntries::ToSign(Found::Gone)) => Answer::Gone,
        Some(ServedEntries::ToSign(Found::Diverged)) => Answer::Diverged,
        Some(ServedEntries::Signed(piece)) => Answer::Piece(piece),
        Some(ServedEntries::Nothing) | None => Answer::Busy,
    }
}

async fn send_snapshot(
    net: &Net,
    space: &Space,
    peer: PeerId,
    stream: &mut Stream,
) -> io::Result<()> {
    let found = if space.log_server().can_sign() {
        space.log_server().newest_snapshot().await
    } else {
        None
    };
    let Some((place, path)) = found else {
        return with_timeout(write_message(stream, &Answer::Gone.encode())).await;
    };
    if !may_read(space, peer, place.chain.index).await {
        return with_timeout(write_message(stream, &Answer::Busy.encode())).await;
    }
    let mut file = tokio::fs::File::open(path).await?;
    let bytes = file.metadata().await?.len();
    let head = net.signer.head(space, place);
    with_timeout(write_message(stream, &Answer::Snapshot { head, bytes }.encode())).await?;
    snapshot::send_file(stream, &mut file, bytes).await?;
    with_timeout(stream.flush()).await
}
