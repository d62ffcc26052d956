//! The dialing policy: which peers to dial, and when. Pure: times and the random seed are arguments.

use crate::book::Book;
use libp2p::{Multiaddr, PeerId};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// The backoff after the first failure. It doubles with each further one.
const MIN_BACKOFF: Duration = Duration::from_millis(200);
/// The longest backoff for peers and addresses that the user added.
const MAX_BACKOFF_WANTED: Duration = Duration::from_secs(5);
/// The longest backoff for other peers.
const MAX_BACKOFF: Duration = Duration::from_secs(10 * 60);
/// How long a connection has to last for its end to reset the backoff.
const STABLE_AFTER: Duration = Duration::from_secs(10);
/// The most concurrent dials.
const MAX_DIALS: usize = 16;
/// How long a peer is not dialed after the user has disconnected it.
const DISCONNECTED_BACKOFF: Duration = Duration::from_secs(60);

/// What to dial.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Target {
    Peer(PeerId),
    /// An address whose peer is not known yet.
    Seed(Multiaddr),
}

#[derive(Debug)]
struct Backoff {
    failures: u32,
    until: Instant,
    connected: Option<Instant>,
    is_suspension: bool,
}

#[derive(Debug)]
pub(crate) struct Policy {
    me: PeerId,
    /// The number of connections to make beyond the peers that the user added.
    peers: usize,
    random: u64,
    dialing: BTreeSet<Target>,
    backoffs: BTreeMap<Target, Backoff>,
}

impl Policy {
    pub(crate) fn new(me: PeerId, peers: usize, seed: u64) -> Self {
        let (dialing, backoffs) = (BTreeSet::new(), BTreeMap::new());
        Self { me, peers, random: seed, dialing, backoffs }
    }

    /// Returns what to dial now. The caller has to report the result of each by `succeeded` or `failed`.
    pub(crate) fn due(
        &mut self,
        now: Instant,
        book: &Book,
        connected: &BTreeSet<PeerId>,
    ) -> Vec<Target> {
        let is_ready = |policy: &Self, target: &Target| {
            !policy.dialing.contains(target)
                && policy.backoffs.get(target).is_none_or(|backoff| backoff.until <= now)
        };
        let mut due: Vec<Target> = Vec::new();
        due.extend(book.seeds.keys().cloned().map(Target::Seed));
        let is_absent = |peer: &PeerId| *peer != self.me && !connected.contains(peer);
        let peers = book
            .peers
            .iter()
            .filter(|(peer, known)| is_absent(peer) && !known.addresses.is_empty());
        let (wanted, others): (Vec<_>, Vec<_>) = peers.partition(|(_, known)| known.wanted);
        due.extend(wanted.into_iter().map(|(peer, _)| Target::Peer(*peer)));
        due.retain(|target| is_ready(self, target));

        let dialing =
            self.dialing.iter().filter(|target| matches!(target, Target::Peer(_))).count();
        let missing = self.peers.saturating_sub(connected.len() + dialing);
        // The peers that were connected last are the most likely to be up. Among equals the order is random, so that
        // not all nodes dial the same ones.
        let others = others.into_iter().map(|(peer, known)| (known.seen, Target::Peer(*peer)));
        let others: Vec<_> = others.filter(|(_, target)| is_ready(self, target)).collect();
        let mut others: Vec<_> = others
            .into_iter()
            .map(|(seen, target)| ((std::cmp::Reverse(seen), self.next_random()), target))
            .collect();
        others.sort();
        due.extend(others.into_iter().map(|(_, target)| target).take(missing));
        due.truncate(MAX_DIALS.saturating_sub(self.dialing.len()));
        self.dialing.extend(due.iter().cloned());
        due
    }

    /// Returns when to call [`due`](Self::due) again at the latest.
    pub(crate) fn wake(&self, now: Instant) -> Instant {
        let ends = self.backoffs.values().map(|backoff| backoff.until).filter(|until| *until > now);
        ends.min().unwrap_or(now + MAX_BACKOFF_WANTED).min(now + MAX_BACKOFF_WANTED)
    }

    pub(crate) fn succeeded(&mut self, target: &Target, now: Instant) {
        self.dialing.remove(target);
        if let Target::Seed(_) = target {
            self.backoffs.remove(target);
        } else if let Some(backoff) = self.backoffs.get_mut(target) {
            backoff.connected = Some(now);
        }
    }

    pub(crate) fn failed(&mut self, target: Target, wanted: bool, now: Instant) {
        self.dialing.remove(&target);
        self.back_off(target, wanted, now);
    }

    /// Records the end of a peer's last connection. The backoff grows if connections keep ending early.
    pub(crate) fn disconnected(&mut self, peer: PeerId, wanted: bool, now: Instant) {
        let target = Target::Peer(peer);
        let was_stable = self.backoffs.get(&target).is_none_or(|backoff| {
            backoff.connected.is_some_and(|since| now - since >= STABLE_AFTER)
        });
        if was_stable {
            self.backoffs.remove(&target);
        }
        self.back_off(target, wanted, now);
        if let Some(backoff) = self.backoffs.get_mut(&Target::Peer(peer)) {
            backoff.connected = None;
        }
    }

    /// Does not dial a peer for a while, because the user has disconnected it or it has no common version.
    pub(crate) fn suspend(&mut self, peer: PeerId, now: Instant) {
        let backoff = Backoff {
            failures: 0,
            until: now + DISCONNECTED_BACKOFF,
            connected: None,
            is_suspension: true,
        };
        self.backoffs.insert(Target::Peer(peer), backoff);
    }

    /// Ends the backoff of a target, so that it is dialed at once.
    pub(crate) fn reset(&mut self, target: &Target) {
        self.backoffs.remove(target);
    }

    /// Ends the backoffs that come of failures. A suspension stays.
    pub(crate) fn forget_failures(&mut self) {
        self.backoffs.retain(|_, backoff| backoff.is_suspension);
    }

    /// Removes the backoffs of targets that are no longer in the book.
    pub(crate) fn keep_only(&mut self, book: &Book) {
        self.backoffs.retain(|target, _| match target {
            Target::Peer(peer) => book.peers.contains_key(peer),
            Target::Seed(address) => book.seeds.contains_key(address),
        });
    }

    fn back_off(&mut self, target: Target, wanted: bool, now: Instant) {
        let max = if wanted || matches!(target, Target::Seed(_)) {
            MAX_BACKOFF_WANTED
        } else {
            MAX_BACKOFF
        };
        let random = self.next_random() % 1000;
        let backoff = self.backoffs.entry(target).or_insert(Backoff {
            failures: 0,
            until: now,
            connected: None,
            is_suspension: false,
        });
        backoff.is_suspension &= now < backoff.until;
        let full = MIN_BACKOFF.saturating_mul(1 << backoff.failures.min(20)).min(max);
        backoff.failures = backoff.failures.saturating_add(1);
        // A random part between a half and all of it, so that two nodes that dial each other do not stay in step.
        let part = 500 + u32::try_from(random).unwrap_or(0) / 2;
        // `suspend` may have set a later end.
        backoff.until = backoff.until.max(now + full * part / 1000);
    }

    /// Returns the next number of SplitMix64.
    fn next_random(&mut self) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.random;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(n: usize) -> Multiaddr {
        format!("/ip4/10.0.0.{}/tcp/4001", n + 1).parse().unwrap()
    }

    fn policy(peers: usize) -> Policy {
        Policy::new(PeerId::random(), peers, 7)
    }

    #[test]
    fn who_was_asked_for_is_dialed_whatever_the_number_and_others_up_to_it() {
        let (mut book, now) = (Book::default(), Instant::now());
        let wanted = PeerId::random();
        book.add(&at(0).with_p2p(wanted).unwrap()).unwrap();
        for n in 1..9 {
            book.learn(PeerId::random(), &at(n));
        }
        let due = policy(0).due(now, &book, &BTreeSet::new());
        assert_eq!(due, [Target::Peer(wanted)]);
        let mut policy = policy(3);
        assert_eq!(policy.due(now, &book, &BTreeSet::new()).len(), 4);
        assert!(policy.due(now, &book, &BTreeSet::new()).is_empty(), "they are being dialed");
    }

    #[test]
    fn there_are_enough_connections_already() {
        let (mut book, now) = (Book::default(), Instant::now());
        book.learn(PeerId::random(), &at(1));
        let connected: BTreeSet<_> = (0..3).map(|_| PeerId::random()).collect();
        assert!(policy(3).due(now, &book, &connected).is_empty());
        assert_eq!(policy(4).due(now, &book, &connected).len(), 1);
    }

    #[test]
    fn pauses_double_up_to_a_bound_and_never_stop() {
        let (mut book, mut now) = (Book::default(), Instant::now());
        let peer = PeerId::random();
        book.add(&at(0).with_p2p(peer).unwrap()).unwrap();
        let (mut policy, none) = (policy(0), BTreeSet::new());
        let mut pauses = Vec::new();
        for _ in 0..12 {
            assert_eq!(policy.due(now, &book, &none), [Target::Peer(peer)]);
            policy.failed(Target::Peer(peer), true, now);
            let failed = now;
            while policy.due(now, &book, &none).is_empty() {
                now = policy.wake(now).max(now + Duration::from_millis(1));
            }
            policy.dialing.clear();
            pauses.push(now - failed);
        }
        assert!(pauses[0] >= MIN_BACKOFF / 2 && pauses[0] <= MIN_BACKOFF, "{pauses:?}");
        assert!(pauses.iter().all(|pause| *pause <= MAX_BACKOFF_WANTED), "{pauses:?}");
        assert!(pauses[11] >= MAX_BACKOFF_WANTED / 2, "{pauses:?}");
    }

    #[test]
    fn a_steady_connection_that_breaks_is_made_again_soon_and_a_fickle_one_later() {
        let (now, peer) = (Instant::now(), PeerId::random());
        let mut policy = policy(0);
        let target = Target::Peer(peer);
        policy.disconnected(peer, true, now);
        assert!(policy.wake(now) <= now + MIN_BACKOFF);
        let mut time = now;
        for _ in 0..10 {
            policy.succeeded(&target, time);
            policy.disconnected(peer, true, time);
            time = policy.wake(time);
        }
        assert!(policy.wake(time) >= time + MAX_BACKOFF_WANTED / 2);
        policy.succeeded(&target, time);
        policy.disconnected(peer, true, time + STABLE_AFTER);
        assert!(policy.wake(time + STABLE_AFTER) <= time + STABLE_AFTER + MIN_BACKOFF);
    }

    #[test]
    fn who_was_disconnected_by_hand_is_left_alone_until_asked_for() {
        let (mut book, now) = (Book::default(), Instant::now());
        let (mut policy, none, peer) = (policy(8), BTreeSet::new(), PeerId::random());
        book.learn(peer, &at(0));
        policy.suspend(peer, now);
        assert!(policy.due(now + DISCONNECTED_BACKOFF / 2, &book, &none).is_empty());
        policy.reset(&Target::Peer(peer));
        assert_eq!(policy.due(now, &book, &none), [Target::Peer(peer)]);
    }

    #[test]
    fn a_new_address_ends_the_backoffs_of_failures_and_no_suspension() {
        let (mut book, now) = (Book::default(), Instant::now());
        let (mut policy, none) = (policy(8), BTreeSet::new());
        let [failed, suspended] = [PeerId::random(), PeerId::random()];
        book.learn(failed, &at(0));
        book.learn(suspended, &at(1));
        policy.failed(Target::Peer(failed), false, now);
        policy.suspend(suspended, now);
        policy.disconnected(suspended, false, now);
        assert!(policy.due(now, &book, &none).is_empty());
        policy.forget_failures();
        assert_eq!(policy.due(now, &book, &none), [Target::Peer(failed)]);
    }

    #[test]
    fn the_same_seed_makes_the_same_choices() {
        let mut book = Book::default();
        for n in 0..50 {
            book.learn(PeerId::random(), &at(n));
        }
        let (now, me) = (Instant::now(), PeerId::random());
        let choose = |seed| Policy::new(me, 5, seed).due(now, &book, &BTreeSet::new());
        assert_eq!(choose(1), choose(1));
        assert_ne!(choose(1), choose(2));
    }
}
