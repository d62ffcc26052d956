//! Routes frames to spaces by the tokens at their beginnings.

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use synod_bridge::PeerId;
use synod_core::group::{self, Frame};
use synod_core::order;
use synod_space::Space;

/// The minimum time between two notices to a peer that a space was recovered.
const NOTICE_INTERVAL: Duration = Duration::from_secs(1);

/// A number for the space of a frame, so that the entries of one space do not hold up those of another.
pub(super) fn flow_of(frame: &Bytes) -> u64 {
    Frame::token(frame).map_or(0, |token| u128::from_le_bytes(token) as u64)
}

/// Whether a frame counts only if its sender is a member, which the space cannot check: a message of Raft from one whose
/// admission it has not applied, or the notice of a recovery.
fn needs_voucher(space: &Space, frame: &Bytes) -> bool {
    match Frame::decode(frame) {
        Ok(Frame::Raft(message)) => {
            order::peek(&message).is_ok_and(|(from, _)| from > space.membership().last_id())
        }
        Ok(Frame::Recovered { .. }) => true,
        _ => false,
    }
}

/// The spaces that this node is a member of, each with its members' key.
pub(super) struct Routes {
    me: PeerId,
    spaces: RwLock<Vec<(Space, [u8; 32])>>,
    /// The tokens of each peer's frames, computed when its first frame arrives.
    tokens: RwLock<HashMap<PeerId, Arc<Tokens>>>,
    /// The number of rejected frames and streams.
    refused: AtomicU64,
}

struct Tokens {
    spaces: Vec<([u8; 16], Space)>,
    /// When the peer was last sent a notice that a space was recovered.
    last_notice: Mutex<Option<Instant>>,
}

impl Routes {
    pub(super) fn new(me: PeerId) -> Self {
        Self {
            me,
            spaces: RwLock::default(),
            tokens: RwLock::default(),
            refused: AtomicU64::new(0),
        }
    }

    pub(super) fn add(&self, space: Space, key: [u8; 32]) {
        self.spaces.write().push((space, key));
        self.tokens.write().clear();
    }

    pub(super) fn remove(&self, id: [u8; 32]) {
        let mut spaces = self.spaces.write();
        spaces.retain(|(space, _)| space.id() != id);
        self.tokens.write().clear();
    }

    /// The space for which a peer has computed this token. The token proves that the peer knows the space's key, not
    /// that it is still a member. The log of this node may not yet say that it is one.
    pub(super) fn space_of(&self, peer: PeerId, token: &[u8; 16]) -> Option<Space> {
        let tokens = self.tokens_of(peer);
        tokens.spaces.iter().find(|(known, _)| known == token).map(|(_, space)| space.clone())
    }

    /// Discards all tokens, since a space has another generation.
    pub(super) fn renew(&self) {
        self.tokens.write().clear();
    }

    /// A space and its key, by the space's id.
    pub(super) fn find(&self, id: &[u8; 32]) -> Option<(Space, [u8; 32])> {
        let spaces = self.spaces.read();
        spaces.iter().find(|(space, _)| space.id() == *id).cloned()
    }

    /// All spaces, each with its key.
    pub(super) fn all(&self) -> Vec<(Space, [u8; 32])> {
        self.spaces.read().clone()
    }

    /// Whether a peer is a member of one of the spaces.
    pub(super) fn has_member(&self, peer: PeerId) -> bool {
        let peer = peer.to_bytes();
        self.all().iter().any(|(space, _)| {
            space.membership().members().values().any(|member| *member.peer == *peer)
        })
    }

    /// The tokens with which this node proves its membership of the selected spaces to a peer.
    pub(super) fn tokens_for(
        &self,
        peer: PeerId,
        selects: impl Fn(&Space) -> bool,
    ) -> Vec<[u8; 16]> {
        let (from, to) = (self.me.to_bytes(), peer.to_bytes());
        let token = |(space, key): &(Space, _)| group::token(key, space.generation(), &from, &to);
        self.all().iter().filter(|(space, _)| selects(space)).map(token).collect()
    }

    /// The spaces for which a peer has tokens and of which it is a member. A removed member still knows the key.
    pub(super) fn shared(&self, peer: PeerId, tokens: &[[u8; 16]]) -> Vec<[u8; 32]> {
        let id = peer.to_bytes();
        let spaces = tokens.iter().filter_map(|token| self.space_of(peer, token));
        let spaces = spaces.filter(|space| space.membership().of_peer(&id).is_some());
        spaces.map(|space| space.id()).collect()
    }

    /// Passes a frame to its space, or rejects it. Returns a reply if the sender does not know the space's newest
    /// generation. `is_vouched` tells whether the sender is a member of a space, or has proven a later admission.
    pub(super) fn deliver(
        &self,
        peer: PeerId,
        frame: Bytes,
        is_vouched: impl Fn(&Space) -> bool,
    ) -> Option<Bytes> {
        let Ok(token) = Frame::token(&frame) else {
            self.refuse();
            tracing::debug!("{peer} sent a malformed frame");
            return None;
        };
        match self.space_of(peer, &token) {
            Some(space) => {
                let id = peer.to_bytes();
                let is_unknown = space.membership().of_peer(&id).is_none();
                if is_unknown && needs_voucher(&space, &frame) && !is_vouched(&space) {
                    self.refuse();
                } else {
                    space.receive(id.into(), frame);
                }
                None
            }
            None => {
                self.refuse();
                tracing::debug!("{peer} sent a frame of a space that is not on this node");
                self.of_other_generation(peer, token, is_vouched)
            }
        }
    }

    /// Handles a frame of another generation of a space. If the sender's is newer, the space here is notified. If it is
    /// older, the notice for the sender is returned, at most once per [`NOTICE_INTERVAL`].
    fn of_other_generation(
        &self,
        peer: PeerId,
        token: [u8; 16],
        is_vouched: impl Fn(&Space) -> bool,
    ) -> Option<Bytes> {
        let (me, id, tokens) = (self.me.to_bytes(), peer.to_bytes(), self.tokens_of(peer));
        let (space, key, theirs) = self.of_any_generation(peer, &token)?;
        let ours = space.generation();
        if theirs > ours && is_vouched(&space) {
            self.report_generation(&space, &key, peer, theirs);
        }
        let mut last = tokens.last_notice.lock();
        if theirs >= ours || last.is_some_and(|at| at.elapsed() < NOTICE_INTERVAL) {
            return None;
        }
        *last = Some(Instant::now());
        Some(Frame::Recovered { generation: ours }.encode(&group::token(&key, theirs, &me, &id)))
    }

    /// The space for which a peer has computed this token, its key, and the peer's generation.
    pub(super) fn of_any_generation(
        &self,
        peer: PeerId,
        token: &[u8; 16],
    ) -> Option<(Space, [u8; 32], u64)> {
        let (me, id) = (self.me.to_bytes(), peer.to_bytes());
        self.all().into_iter().find_map(|(space, key)| {
            let theirs = group::generation_of(&key, space.generation(), (&id, &me), token)?;
            Some((space, key, theirs))
        })
    }

    /// Notifies a space of a peer's generation, if that is newer than its own.
    pub(super) fn report_generation(
        &self,
        space: &Space,
        key: &[u8; 32],
        peer: PeerId,
        theirs: u64,
    ) {
        let (id, ours) = (peer.to_bytes(), space.generation());
        if theirs > ours {
            let token = group::token(key, ours, &id, &self.me.to_bytes());
            space.receive(id.into(), Frame::Recovered { generation: theirs }.encode(&token));
        }
    }

    /// Counts a rejected frame or stream.
    pub(super) fn refuse(&self) {
        self.refused.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn refusals(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }

    /// Notifies all spaces whether a peer is connected.
    pub(super) fn connected(&self, peer: PeerId, is_connected: bool) {
        if !is_connected {
            self.tokens.write().remove(&peer);
        }
        let spaces = self.spaces.read();
        for (space, _) in spaces.iter() {
            space.connected(peer.to_bytes().into(), is_connected);
        }
    }

    fn tokens_of(&self, peer: PeerId) -> Arc<Tokens> {
        let known = self.tokens.read().get(&peer).cloned();
        known.unwrap_or_else(|| {
            let (from, to) = (peer.to_bytes(), self.me.to_bytes());
            let spaces = self.spaces.read();
            let token = |(space, key): &(Space, _)| {
                (group::token(key, space.generation(), &from, &to), space.clone())
            };
            let tokens = spaces.iter().map(token).collect();
            let tokens = Arc::new(Tokens { spaces: tokens, last_notice: Mutex::default() });
            // The lock on the spaces is still held, so none is added meanwhile.
            let mut all = self.tokens.write();
            all.insert(peer, Arc::clone(&tokens));
            tokens
        })
    }
}
