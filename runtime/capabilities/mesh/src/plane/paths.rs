//! The paths to a peer: which one is used, when they are probed, and when another one is looked for.
//!
//! A path that carries packets both ways is used until it falls silent. Then the peer is looked for everywhere at once:
//! at each address that its host may have, where other members hear of it, and by these members as relays. While it is
//! relayed, a direct path is still looked for, and used as soon as a probe has come back on it.
//!
//! What arrives shows only that a path works towards this node: a firewall may let through one direction alone. The
//! answer to a probe shows both.

use super::Key;
use super::probe::Probe;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// A path that is not used is probed so often. Routers between peers forget a path in half a minute or more.
const PROBE_INTERVAL: Duration = Duration::from_secs(25);
/// How long an answer may take before the path is probed.
const DOUBT: Duration = Duration::from_secs(2);
/// How often it is then probed, or looked for.
const DOUBT_INTERVAL: Duration = Duration::from_secs(1);
/// How long a peer may be silent before another path is looked for.
const SILENCE: Duration = Duration::from_secs(5);
/// After so long, the peer is likely away, or its path will not change soon.
const ABSENCE: Duration = Duration::from_secs(60);
/// Probes whose answers count.
const MAX_PROBES: usize = 32;
/// Addresses at which others have heard of the peer, at most.
const MAX_SEEN: usize = 4;

/// The way to a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Path {
    /// Straight to its host.
    Direct(SocketAddr),
    /// By another member.
    Relayed(Key),
    /// In the connection between the nodes, where no UDP gets through.
    Stream,
}

impl Path {
    fn is_direct(self) -> bool {
        matches!(self, Self::Direct(_))
    }

    /// Whether it is of a better kind.
    pub(super) fn is_better_than(self, other: Self) -> bool {
        let rank = |path| match path {
            Self::Direct(_) => 0,
            Self::Relayed(_) => 1,
            Self::Stream => 2,
        };
        rank(self) < rank(other)
    }
}

/// What is to be done about the paths.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Due {
    Nothing,
    /// To probe the path that is used.
    Probe,
    /// To look for a better path, and to probe the one that is used.
    SearchBetter,
    /// To look for any.
    Search,
}

#[derive(Debug, Default)]
pub(super) struct Paths {
    current: Option<Path>,
    /// Since when it is used.
    since: Option<Instant>,
    /// Whether it has fallen silent, or there was none yet.
    is_lost: bool,
    /// Whether the peer is known to hear this node on it.
    is_proven: bool,
    /// Whether the peer may leave probes unanswered. Then whatever it sends counts as an answer.
    pub(super) is_guest: bool,
    /// When the first packet was sent that the peer has not acknowledged.
    waits_since: Option<Instant>,
    /// When a probe has last come back on a direct path.
    direct_at: Option<Instant>,
    /// Where other members have heard of the peer.
    seen: VecDeque<SocketAddr>,
    probed: Option<Instant>,
    /// When a better path was last looked for.
    searched: Option<Instant>,
    probes: VecDeque<(u64, Instant)>,
    pub(super) latency: Option<Duration>,
    pub(super) answers: u64,
}

impl Paths {
    pub(super) fn new() -> Self {
        Self { is_lost: true, ..Self::default() }
    }

    /// The path on which the peer was heard of lately, and since when it is used.
    pub(super) fn working(&self) -> Option<(Path, Instant)> {
        self.current.zip(self.since).filter(|_| !self.is_lost)
    }

    /// The same, if the peer also hears this node on it.
    pub(super) fn proven(&self) -> Option<Path> {
        self.working().filter(|_| self.is_proven).map(|(path, _)| path)
    }

    /// The last one that worked.
    pub(super) fn last(&self) -> Option<Path> {
        self.current
    }

    /// Where to look for the peer beside the addresses of its host.
    pub(super) fn seen(&self) -> impl Iterator<Item = SocketAddr> {
        let last = self.current.and_then(|path| match path {
            Path::Direct(at) => Some(at),
            Path::Relayed(_) | Path::Stream => None,
        });
        last.into_iter().chain(self.seen.iter().copied())
    }

    /// Notes that the peer may be at an address.
    pub(super) fn may_be_at(&mut self, at: SocketAddr) {
        if !self.seen.contains(&at) {
            self.seen.truncate(MAX_SEEN - 1);
            self.seen.push_front(at);
            self.look_again();
        }
    }

    /// Has the peer looked for at the next opportunity, if it has no direct path.
    pub(super) fn look_again(&mut self) {
        if !self.current.is_some_and(Path::is_direct) || self.is_lost {
            (self.probed, self.searched) = (None, None);
        }
    }

    fn set(&mut self, path: Path, is_answer: bool, now: Instant) {
        if self.current != Some(path) || self.is_lost {
            // The peer has the whole time to answer on it.
            (self.since, self.is_proven, self.waits_since) = (Some(now), false, Some(now));
        }
        (self.current, self.is_lost) = (Some(path), false);
        if is_answer {
            (self.is_proven, self.waits_since) = (true, None);
        }
    }

    /// Notes that something has arrived which only the peer can have sent.
    pub(super) fn heard(&mut self, by: Path, now: Instant) {
        match (self.current, by) {
            (Some(current), by) if current.is_better_than(by) && !self.is_lost => {
                // Perhaps it does not hear this node on the better path. Then that is noticed soon.
            }
            (Some(Path::Relayed(_) | Path::Stream), Path::Direct(at)) if !self.is_lost => {
                self.may_be_at(at);
            }
            _ => self.set(by, self.is_guest, now),
        }
    }

    /// Notes that a packet is sent. The peer acknowledges it when it is probed.
    pub(super) fn sends(&mut self, now: Instant) {
        self.waits_since.get_or_insert(now);
    }

    /// Notes that a probe is sent.
    pub(super) fn probed(&mut self, token: u64, now: Instant) {
        self.probes.truncate(MAX_PROBES - 1);
        self.probes.push_front((token, now));
    }

    /// Notes that a probe has come back. A path that works both ways is better than any other, and a direct one is best.
    pub(super) fn answered(&mut self, answer: &Probe, by: Path, now: Instant) {
        let Some(at) = self.probes.iter().position(|(token, _)| *token == answer.token) else {
            return;
        };
        let Some((_, sent)) = self.probes.remove(at) else { return };
        if by.is_direct() {
            self.direct_at = Some(now);
        }
        let has_direct = self.direct_at.is_some_and(|at| now - at < SILENCE);
        let has_better = self.proven().is_some_and(|current| current.is_better_than(by));
        if by.is_direct() || !has_direct && !has_better {
            self.set(by, true, now);
            self.latency = Some(now - sent);
        }
        self.answers += 1;
    }

    /// Returns what to do now.
    pub(super) fn due(&mut self, now: Instant) -> Due {
        let waited = self.waits_since.map_or(Duration::ZERO, |since| now - since);
        self.is_lost |= waited >= SILENCE;
        let has_passed = |since: Option<Instant>, interval: Duration| {
            since.is_none_or(|since| now - since >= interval)
        };
        let is_proven = !self.is_lost && self.is_proven;
        if is_proven && !self.current.is_some_and(Path::is_direct) {
            let is_new = !has_passed(self.since, ABSENCE);
            if has_passed(self.searched, if is_new { SILENCE } else { PROBE_INTERVAL }) {
                (self.probed, self.searched) = (Some(now), Some(now));
                return Due::SearchBetter;
            }
        }
        let (what, interval) = match () {
            () if self.is_lost && waited >= ABSENCE => (Due::Search, PROBE_INTERVAL),
            () if !is_proven => (Due::Search, DOUBT_INTERVAL),
            () if waited >= DOUBT || self.latency.is_none() => (Due::Probe, DOUBT_INTERVAL),
            () => (Due::Probe, PROBE_INTERVAL),
        };
        if !has_passed(self.probed, interval) {
            return Due::Nothing;
        }
        self.probed = Some(now);
        what
    }
}
