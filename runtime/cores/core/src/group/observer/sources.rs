//! Chooses the peer that an observer asks for entries.
//!
//! Other observers come first, then the voters that publish heads, then the rest, which is usually the leader.

use crate::time::Time;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::time::Duration;

/// How long a peer that could not help is not asked again.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// How long a peer that has sent something invalid is not asked again.
const BAN: Duration = Duration::from_secs(60);
/// The maximum number of peers that are excluded. The one whose time ends first makes room.
const MAX_EXCLUDED: usize = 1024;
/// The maximum number of observers, and of voters, to choose from.
const MAX_SOURCES: usize = 256;

#[derive(Debug)]
pub(super) struct Sources {
    observers: Vec<Bytes>,
    voters: Vec<Bytes>,
    /// Until when each peer is excluded.
    excluded: BTreeMap<Bytes, Time>,
    /// The state of a random generator, so that observers do not all ask the same peer.
    seed: u64,
}

impl Sources {
    pub(super) fn new(seed: u64) -> Self {
        Self { observers: Vec::new(), voters: Vec::new(), excluded: BTreeMap::new(), seed }
    }

    pub(super) fn set_reachable(&mut self, mut observers: Vec<Bytes>, mut voters: Vec<Bytes>) {
        observers.truncate(MAX_SOURCES);
        voters.truncate(MAX_SOURCES);
        (self.observers, self.voters) = (observers, voters);
    }

    /// Returns a peer to ask now. `must_vote` excludes observers, because only a voter knows that there are no more
    /// entries.
    pub(super) fn choose(
        &mut self,
        now: Time,
        publishes: impl Fn(&Bytes) -> bool,
        must_vote: bool,
    ) -> Option<Bytes> {
        self.excluded.retain(|_, until| *until > now);
        self.seed = self
            .seed
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        let pick = self.seed >> 33;
        let is_free = |peer: &&Bytes| !self.excluded.contains_key(*peer);
        let of = |all: Vec<&Bytes>| {
            let place = pick.checked_rem(all.len() as u64)?;
            all.get(usize::try_from(place).unwrap_or(0)).map(|peer| (*peer).clone())
        };
        let observers = self.observers.iter().filter(|_| !must_vote).filter(is_free).collect();
        let free_voters = || self.voters.iter().filter(is_free);
        of(observers)
            .or_else(|| of(free_voters().filter(|peer| publishes(peer)).collect()))
            .or_else(|| of(free_voters().collect()))
    }

    pub(super) fn include(&mut self, peer: &Bytes) {
        self.excluded.remove(peer);
    }

    /// Excludes a peer that could not help.
    pub(super) fn delay(&mut self, peer: &Bytes, now: Time) {
        self.exclude(peer, now + RETRY_DELAY);
    }

    /// Excludes a peer that has sent something invalid.
    pub(super) fn ban(&mut self, peer: &Bytes, now: Time) {
        self.exclude(peer, now + BAN);
    }

    fn exclude(&mut self, peer: &Bytes, until: Time) {
        self.excluded.insert(peer.clone(), until);
        if self.excluded.len() > MAX_EXCLUDED
            && let Some((first, _)) = self.excluded.iter().min_by_key(|(_, until)| **until)
        {
            let first = first.clone();
            self.excluded.remove(&first);
        }
    }
}
