//! The table of stand-ins. Each represents one source on a peer's side by a socket of its own, so that applications see
//! a constant source, and can reply to it. The caller holds the sockets.

use super::usage::{EVICTION_IDLE, Usage};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6};
use std::time::Duration;

/// Stand-ins for one peer's sources, at most.
pub const MAX_STAND_INS_PER_PEER: usize = 256;
/// Stand-ins of a tunnel, at most, since each needs a socket.
pub const MAX_STAND_INS: usize = 1024;

/// The number of a stand-in, which is never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StandIn(pub u64);

/// A source on a peer's side.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Remote {
    /// The virtual address of the node that captured its datagrams.
    pub capturer: Ipv4Addr,
    /// Its address there.
    pub source: SocketAddr,
}

#[derive(Clone, Debug)]
pub(super) struct StandIns {
    /// How long a stand-in may be unused, in both directions, before it expires.
    idle: Duration,
    next: u64,
    by_remote: BTreeMap<Remote, (StandIn, Usage)>,
    by_number: BTreeMap<StandIn, Remote>,
}

/// The stand-in for a source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Assignment {
    pub(super) stand_in: StandIn,
    pub(super) is_new: bool,
    /// The evicted stand-in, whose socket must be closed.
    pub(super) evicted: Option<StandIn>,
}

impl StandIns {
    pub(super) fn new(idle: Duration) -> Self {
        Self { idle, next: 0, by_remote: BTreeMap::new(), by_number: BTreeMap::new() }
    }

    /// Returns the stand-in for a source, and adds one if there is none. Returns none if there are too many.
    pub(super) fn get_or_add(&mut self, now: Duration, remote: Remote) -> Option<Assignment> {
        if let Some((stand_in, used)) = self.by_remote.get_mut(&remote) {
            used.record(now);
            return Some(Assignment { stand_in: *stand_in, is_new: false, evicted: None });
        }
        let evicted = self.make_room(now, remote.capturer)?;
        let stand_in = StandIn(self.next);
        self.next += 1;
        self.by_remote.insert(remote, (stand_in, Usage::new(now)));
        self.by_number.insert(stand_in, remote);
        Some(Assignment { stand_in, is_new: true, evicted })
    }

    /// The source that a stand-in represents. This counts as use.
    pub(super) fn source_of(&mut self, now: Duration, stand_in: StandIn) -> Option<Remote> {
        let remote = *self.by_number.get(&stand_in)?;
        if let Some((_, used)) = self.by_remote.get_mut(&remote) {
            used.record(now);
        }
        Some(remote)
    }

    pub(super) fn remove(&mut self, stand_in: StandIn) {
        if let Some(remote) = self.by_number.remove(&stand_in) {
            self.by_remote.remove(&remote);
        }
    }

    /// Removes the expired stand-ins and returns them.
    pub(super) fn expire(&mut self, now: Duration) -> Vec<StandIn> {
        let idle = |(_, (_, used)): &(&Remote, &(StandIn, Usage))| used.idle(now) >= self.idle;
        let expired = self.by_remote.iter().filter(idle).map(|(_, (stand_in, _))| *stand_in);
        let expired: Vec<StandIn> = expired.collect();
        expired.iter().for_each(|stand_in| self.remove(*stand_in));
        expired
    }

    pub(super) fn len(&self) -> usize {
        self.by_number.len()
    }

    /// Makes room for another source of a peer. Returns none if that is impossible, otherwise the evicted stand-in, if
    /// any.
    ///
    /// A peer with its full share replaces one of its own that is evictable. If the tunnel has too many, a peer that has
    /// fewer than another may even replace a busy one of the peer with the most. So any number of peers share the total.
    fn make_room(&mut self, now: Duration, capturer: Ipv4Addr) -> Option<Option<StandIn>> {
        let last = SocketAddrV6::new(Ipv6Addr::from(u128::MAX), u16::MAX, u32::MAX, u32::MAX);
        let of_peer = Remote { capturer, source: (Ipv4Addr::UNSPECIFIED, 0).into() }..=Remote {
            capturer,
            source: last.into(),
        };
        let own = self.by_remote.range(of_peer).map(|(_, found)| *found);
        let is_share_full = own.clone().count() >= MAX_STAND_INS_PER_PEER;
        let own_evictable = || {
            let (stand_in, used) = own.min_by_key(|(_, used)| used.evictable_at())?;
            (used.evictable_at() <= now).then_some(stand_in)
        };
        let evicted = if is_share_full {
            own_evictable()?
        } else if self.by_remote.len() >= MAX_STAND_INS {
            let longest = self.by_remote.values().min_by_key(|(_, used)| used.latest());
            let silent = longest.filter(|(_, used)| used.idle(now) >= EVICTION_IDLE);
            (silent.map(|(stand_in, _)| *stand_in))
                .or_else(|| self.longest_idle_of_largest_peer(capturer))
                .or_else(own_evictable)?
        } else {
            return Some(None);
        };
        self.remove(evicted);
        Some(Some(evicted))
    }

    /// The stand-in that was idle for longest, of the peer that has the most. None unless that peer still has at least
    /// as many as `capturer` afterwards.
    fn longest_idle_of_largest_peer(&self, capturer: Ipv4Addr) -> Option<StandIn> {
        let mut counts: BTreeMap<Ipv4Addr, usize> = BTreeMap::new();
        for remote in self.by_remote.keys() {
            *counts.entry(remote.capturer).or_default() += 1;
        }
        let mine = counts.get(&capturer).copied().unwrap_or_default();
        let (most, _) = counts
            .into_iter()
            .filter(|(_, count)| *count > mine + 1)
            .max_by_key(|(_, count)| *count)?;
        let of_most = self.by_remote.iter().filter(|(remote, _)| remote.capturer == most);
        of_most.min_by_key(|(_, (_, used))| used.latest()).map(|(_, (stand_in, _))| *stand_in)
    }
}

#[cfg(test)]
mod tests {
    use super::super::IDLE;
    use super::*;
    use proptest::prelude::*;

    fn remote(peer: u8, port: u16) -> Remote {
        let source = SocketAddr::new(Ipv4Addr::new(192, 0, 2, 7).into(), port);
        Remote { capturer: Ipv4Addr::new(127, 70, 0, peer), source }
    }

    fn s(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn a_source_has_the_same_stand_in_while_it_is_used() {
        let mut all = StandIns::new(IDLE);
        let first = all.get_or_add(s(0), remote(1, 5)).unwrap();
        assert!(first.is_new);
        let again = all.get_or_add(s(9), remote(1, 5)).unwrap();
        assert_eq!(again, Assignment { is_new: false, ..first });
        // The same address on another peer's side is another source.
        assert!(all.get_or_add(s(9), remote(2, 5)).unwrap().is_new);
        assert_eq!(all.source_of(s(10), first.stand_in), Some(remote(1, 5)));
        // A reply counts as use too.
        assert_eq!(all.expire(s(9) + IDLE).len(), 1);
        assert_eq!(all.expire(s(10) + IDLE), [first.stand_in]);
        assert_eq!(all.source_of(s(10), first.stand_in), None);
        assert_ne!(all.get_or_add(s(11), remote(1, 5)).unwrap().stand_in, first.stand_in);
    }

    #[test]
    fn a_peer_takes_room_from_itself_and_never_from_who_is_busy() {
        let mut all = StandIns::new(IDLE);
        let other = all.get_or_add(s(0), remote(2, 1)).unwrap().stand_in;
        let first = all.get_or_add(s(1), remote(1, 0)).unwrap().stand_in;
        for port in 1..MAX_STAND_INS_PER_PEER as u16 {
            assert_eq!(all.get_or_add(s(1), remote(1, port)).unwrap().evicted, None);
            all.get_or_add(s(102), remote(1, port));
        }
        all.get_or_add(s(101), remote(1, 0));
        assert_eq!(all.get_or_add(s(130), remote(1, 9999)), None, "all of them are busy");
        assert_eq!(all.get_or_add(s(131), remote(1, 9999)).unwrap().evicted, Some(first));
        assert_eq!(all.len(), MAX_STAND_INS_PER_PEER + 1);
        assert!(all.source_of(s(131), other).is_some());
    }

    #[test]
    fn sources_of_one_datagram_give_way_to_each_other_and_not_one_that_stays() {
        // Enough peers to use all stand-ins, too.
        for peers in [1, 5] {
            let mut all = StandIns::new(IDLE);
            let stays = all.get_or_add(s(0), remote(1, 0)).unwrap().stand_in;
            all.get_or_add(s(5), remote(1, 0));
            for port in 1..3000 {
                let now = s(5) + Duration::from_millis(port.into());
                assert!(
                    (0..peers).all(|peer| all.get_or_add(now, remote(peer + 1, port)).is_some())
                );
            }
            assert!(peers > 1 || all.source_of(s(8), stays).is_some());
        }
    }

    #[test]
    fn peers_that_take_all_there_is_leave_others_a_share() {
        let mut all = StandIns::new(IDLE);
        let busy = |all: &mut StandIns, peer| {
            (0..1000).filter(|port| all.get_or_add(s(1), remote(peer, *port)).is_some()).count()
        };
        for peer in 0..(MAX_STAND_INS / MAX_STAND_INS_PER_PEER) as u8 {
            assert_eq!(busy(&mut all, peer), MAX_STAND_INS_PER_PEER);
        }
        let found = all.get_or_add(s(1), remote(9, 1)).unwrap();
        assert!(found.evicted.is_some_and(|evicted| all.source_of(s(1), evicted).is_none()));
        // It has as many as the others, which keep at least that number.
        assert_eq!(busy(&mut all, 9), MAX_STAND_INS / 5);
        assert_eq!(
            all.get_or_add(s(1), remote(9, 1)).unwrap().stand_in,
            found.stand_in,
            "it keeps them"
        );
        assert_eq!(all.len(), MAX_STAND_INS);
        let counts = (0..4).map(|peer| {
            all.by_remote.keys().filter(|one| one.capturer == remote(peer, 0).capturer).count()
        });
        assert!(counts.min() >= Some(MAX_STAND_INS / 5));
    }

    proptest! {
        #[test]
        fn both_ways_say_the_same_and_bounds_are_kept(
            steps in prop::collection::vec((0..8_u8, 0..400_u16, 0..100_u64), 0..2000),
        ) {
            let mut all = StandIns::new(IDLE);
            let mut now = Duration::ZERO;
            for (peer, port, seconds) in steps {
                now += Duration::from_millis(seconds * 10);
                if let Some(found) = all.get_or_add(now, remote(peer, port)) {
                    prop_assert_eq!(all.source_of(now, found.stand_in), Some(remote(peer, port)));
                    if let Some(evicted) = found.evicted {
                        prop_assert_eq!(all.source_of(now, evicted), None);
                    }
                }
                prop_assert_eq!(all.by_number.len(), all.by_remote.len());
                prop_assert!(all.len() <= MAX_STAND_INS);
            }
        }
    }
}
