//! Which voters an observer trusts before its log says who votes.
//!
//! An observer starts with an empty log and an [`Anchor`], the position at which it was admitted. Until its log reaches
//! the anchor, it trusts only voters that have proved that theirs passes through it. A voter whose data folder was
//! restored from an old copy may have another history since, and signs it all the same.

use super::types::Anchor;
use super::wire::{Piece, Request};
use super::{Place, extend_chain};
use crate::log::Position;
use crate::time::Time;
use bytes::Bytes;
use std::collections::BTreeSet;
use std::time::Duration;

/// How long voters have to fail to give proof before that is reported.
const PROOF_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct AnchorCheck {
    anchor: Anchor,
    /// Voters that have given proof.
    proven: BTreeSet<Bytes>,
    /// Since when voters have failed to.
    failing_since: Option<Time>,
}

impl AnchorCheck {
    pub(super) fn new(anchor: Anchor) -> Self {
        Self { anchor, proven: BTreeSet::new(), failing_since: None }
    }

    pub(super) fn anchor(&self) -> &Anchor {
        &self.anchor
    }

    /// Whether a log that ends at `place` has not reached the anchor.
    pub(super) fn is_before(&self, place: &Place) -> bool {
        place.at.index < self.anchor.place.at.index
    }

    /// Whether to trust a voter's heads while the log ends at `place`.
    pub(super) fn trusts(&self, place: &Place, voter: &Bytes) -> bool {
        !self.is_before(place) || self.proven.contains(voter)
    }

    /// Whether any voter is trusted.
    pub(super) fn trusts_any(&self, place: &Place) -> bool {
        !self.is_before(place) || !self.proven.is_empty()
    }

    /// The request whose answer proves that a voter's log passes through the anchor.
    pub(super) fn request(&self) -> Request {
        let Place { at, chain } = self.anchor.place;
        Request::Entries { before: at.index, chain: chain.hash }
    }

    /// Whether a log that reaches `place` misses the anchor.
    pub(super) fn is_missed(&self, place: &Place) -> bool {
        place.at.index == self.anchor.place.at.index && *place != self.anchor.place
    }

    /// Checks the answer to [`AnchorCheck::request`], which the voter has signed itself. Returns whether it is proof.
    pub(super) fn verify(&mut self, piece: &Piece) -> bool {
        let mut place = self.anchor.place;
        if piece.before != place.at.index {
            return false;
        }
        for entry in &piece.entries {
            extend_chain(&mut place.chain, entry);
            place.at = Position { term: entry.term, index: entry.index };
        }
        let is_proven = place == piece.head.place;
        if is_proven {
            self.proven.insert(piece.head.voter.clone());
            self.failing_since = None;
        }
        is_proven
    }

    /// Records that a voter cannot give proof.
    pub(super) fn fail(&mut self, now: Time) {
        self.failing_since.get_or_insert(now);
    }

    /// Whether no voter has given proof for a long time.
    pub(super) fn has_failed(&self, now: Time) -> bool {
        let is_long = self.failing_since.is_some_and(|since| now.since(since) >= PROOF_TIMEOUT);
        self.proven.is_empty() && is_long
    }
}
