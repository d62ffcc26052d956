//! Admission of peers and connections. Pure: times are arguments.

use crate::event::Refusal;
use crate::limits::Limits;
use libp2p::PeerId;
use libp2p::swarm::ConnectionId;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// The most blocked peers. The block that ends first makes room for another.
const MAX_BLOCKED: usize = 4096;
/// A peer is blocked at its third violation of the protocol…
const MAX_VIOLATIONS: u32 = 3;
/// …if each follows the last one within this time.
const VIOLATION_MEMORY: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(crate) struct Gate {
    allow: Option<BTreeSet<PeerId>>,
    /// Blocked peers and when their block ends.
    blocked: BTreeMap<PeerId, Instant>,
    violations: BTreeMap<PeerId, (u32, Instant)>,
    pending: HashMap<ConnectionId, IpAddr>,
    established: HashMap<ConnectionId, IpAddr>,
    websockets: HashSet<ConnectionId>,
    max_websockets: usize,
    pending_per_host: usize,
    connections_per_host: usize,
    block_time: Duration,
}

impl Gate {
    pub(crate) fn new(allow: Option<BTreeSet<PeerId>>, limits: &Limits) -> Self {
        Self {
            allow,
            max_websockets: limits.websockets,
            pending_per_host: limits.pending_per_host,
            connections_per_host: limits.connections_per_host,
            block_time: limits.block,
            ..Self::default()
        }
    }

    /// Checks whether connections with a peer are allowed.
    pub(crate) fn check_peer(&self, peer: &PeerId, now: Instant) -> Result<(), Refusal> {
        if self.allow.as_ref().is_some_and(|allow| !allow.contains(peer)) {
            return Err(Refusal::NotAllowed);
        }
        match self.blocked.get(peer) {
            Some(until) if *until > now => Err(Refusal::Blocked),
            _ => Ok(()),
        }
    }

    /// Adds an inbound connection that is not authenticated yet, unless its host has too many.
    pub(crate) fn add_pending(&mut self, id: ConnectionId, host: IpAddr) -> Result<(), Refusal> {
        let count =
            |of: &HashMap<ConnectionId, IpAddr>| of.values().filter(|h| **h == host).count();
        let pending = count(&self.pending);
        if pending >= self.pending_per_host
            || pending + count(&self.established) >= self.connections_per_host
        {
            return Err(Refusal::TooMany);
        }
        self.pending.insert(id, host);
        Ok(())
    }

    /// Adds an inbound connection by WebSocket, unless there are too many.
    pub(crate) fn add_websocket(&mut self, id: ConnectionId) -> Result<(), Refusal> {
        if self.websockets.len() >= self.max_websockets {
            return Err(Refusal::TooMany);
        }
        self.websockets.insert(id);
        Ok(())
    }

    pub(crate) fn establish(&mut self, id: ConnectionId) {
        if let Some(host) = self.pending.remove(&id) {
            self.established.insert(id, host);
        }
    }

    pub(crate) fn remove(&mut self, id: ConnectionId) {
        self.pending.remove(&id);
        self.established.remove(&id);
        self.websockets.remove(&id);
    }

    /// Blocks a peer until a time.
    pub(crate) fn block(&mut self, peer: PeerId, until: Instant) {
        if self.blocked.len() >= MAX_BLOCKED && !self.blocked.contains_key(&peer) {
            let first = self.blocked.iter().map(|(peer, until)| (*until, *peer));
            if let Some((_, first)) = first.min() {
                self.blocked.remove(&first);
            }
        }
        self.blocked.insert(peer, until);
    }

    /// Records that a peer broke the protocol. Returns whether it is blocked for that.
    pub(crate) fn record_violation(&mut self, peer: PeerId, now: Instant) -> bool {
        if self.violations.len() >= MAX_BLOCKED {
            self.violations.retain(|_, (_, last)| *last + VIOLATION_MEMORY > now);
            if self.violations.len() >= MAX_BLOCKED {
                self.violations.pop_first();
            }
        }
        let (count, last) = self.violations.entry(peer).or_insert((0, now));
        *count = if *last + VIOLATION_MEMORY > now { *count + 1 } else { 1 };
        *last = now;
        if *count < MAX_VIOLATIONS {
            return false;
        }
        self.violations.remove(&peer);
        self.block(peer, now + self.block_time);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn gate() -> Gate {
        let limits = Limits { pending_per_host: 3, connections_per_host: 5, ..Limits::default() };
        Gate::new(None, &limits)
    }

    fn id(n: usize) -> ConnectionId {
        ConnectionId::new_unchecked(n)
    }

    #[test]
    fn an_allow_list_lets_in_nobody_else() {
        let (friend, stranger) = (PeerId::random(), PeerId::random());
        let gate = Gate::new(Some([friend].into()), &Limits::default());
        assert_eq!(gate.check_peer(&friend, Instant::now()), Ok(()));
        assert_eq!(gate.check_peer(&stranger, Instant::now()), Err(Refusal::NotAllowed));
    }

    #[test]
    fn a_block_ends_by_time() {
        let (mut gate, peer, now) = (gate(), PeerId::random(), Instant::now());
        gate.block(peer, now + Duration::from_secs(5));
        assert_eq!(gate.check_peer(&peer, now), Err(Refusal::Blocked));
        assert_eq!(gate.check_peer(&peer, now + Duration::from_secs(6)), Ok(()));
    }

    #[test]
    fn repeated_offences_block_and_rare_ones_do_not() {
        let (mut gate, peer, now) = (gate(), PeerId::random(), Instant::now());
        for n in 0..10 {
            assert!(
                !gate.record_violation(peer, now + VIOLATION_MEMORY * 2 * n),
                "each is forgotten"
            );
        }
        let now = now + VIOLATION_MEMORY * 100;
        assert!(!gate.record_violation(peer, now));
        assert!(!gate.record_violation(peer, now));
        assert!(gate.record_violation(peer, now));
        assert_eq!(gate.check_peer(&peer, now), Err(Refusal::Blocked));
    }

    #[test]
    fn one_host_cannot_take_all_places() {
        let mut gate = gate();
        let (rude, other) = (IpAddr::from([10, 0, 0, 1]), IpAddr::from([10, 0, 0, 2]));
        for n in 0..3 {
            assert_eq!(gate.add_pending(id(n), rude), Ok(()));
        }
        assert_eq!(gate.add_pending(id(3), rude), Err(Refusal::TooMany));
        assert_eq!(gate.add_pending(id(4), other), Ok(()), "others still come in");
        for n in 0..3 {
            gate.establish(id(n));
        }
        assert_eq!(gate.add_pending(id(5), rude), Ok(()));
        assert_eq!(gate.add_pending(id(6), rude), Ok(()));
        assert_eq!(gate.add_pending(id(7), rude), Err(Refusal::TooMany), "five in all");
        gate.remove(id(0));
        assert_eq!(gate.add_pending(id(8), rude), Ok(()));
    }

    #[test]
    fn browsers_cannot_take_all_places() {
        let mut gate = Gate::new(None, &Limits { websockets: 1, ..Limits::default() });
        assert_eq!(gate.add_websocket(id(0)), Ok(()));
        assert_eq!(gate.add_websocket(id(1)), Err(Refusal::TooMany));
        gate.remove(id(0));
        assert_eq!(gate.add_websocket(id(2)), Ok(()));
    }

    #[test]
    fn blocks_are_bounded_and_the_longest_stay() {
        let (mut gate, now) = (gate(), Instant::now());
        let longest = PeerId::random();
        gate.block(longest, now + Duration::from_secs(2));
        for _ in 0..MAX_BLOCKED + 10 {
            gate.block(PeerId::random(), now + Duration::from_secs(1));
        }
        assert_eq!(gate.blocked.len(), MAX_BLOCKED);
        assert_eq!(gate.check_peer(&longest, now), Err(Refusal::Blocked));
    }
}
