//! The address book: known peers, their addresses, and how often dialing those succeeded. Pure: times are arguments, in
//! seconds since 1970 because they are stored.

use crate::address::has_two_hosts;
use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, PeerId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most peers in the book.
pub const MAX_PEERS: usize = 1024;
/// The most addresses of each peer.
pub const MAX_ADDRESSES: usize = 8;
/// The most addresses without a peer id.
pub const MAX_SEEDS: usize = 64;
/// The longest address in binary form.
const MAX_ADDRESS_BYTES: usize = 512;
/// An address is dropped after this many failures in a row…
const DEAD_FAILURES: u32 = 8;
/// …if it was not reached for this time, in seconds.
const DEAD_AFTER: u64 = 24 * 60 * 60;

/// The results of dialing an address.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tries {
    /// The number of successes.
    pub successes: u64,
    /// The number of failures.
    pub failures: u64,
    /// The number of failures since the last success.
    pub failed_in_a_row: u32,
    /// When the last success was.
    pub reached: Option<u64>,
    /// Whether the user added the address. It is then never dropped.
    pub wanted: bool,
}

/// A peer in the book.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Known {
    /// Whether the user added the peer. A connection with it is then kept up.
    pub wanted: bool,
    /// When it last connected.
    pub seen: Option<u64>,
    /// Its addresses, without its id.
    pub addresses: BTreeMap<Multiaddr, Tries>,
}

/// The address book.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Book {
    /// The peers.
    pub peers: BTreeMap<PeerId, Known>,
    /// Addresses that the user added and whose peers are not known yet.
    pub seeds: BTreeMap<Multiaddr, Tries>,
}

/// Why an address was not added.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum AddError {
    /// It cannot be dialed.
    #[error("{0} is not a dialable address: give one like /ip4/192.0.2.7/tcp/4001")]
    NotDialable(Multiaddr),
    /// The book is full of peers or addresses that the user added.
    #[error("the address book is full: remove a peer with `synod peer rm`")]
    Full,
    /// The bridge has ended.
    #[error("the node's networking has stopped")]
    Ended,
}

impl Book {
    /// Adds an address for the user. Returns its peer if it ends in `/p2p/<peer id>`.
    ///
    /// # Errors
    /// If it cannot be dialed or the book is full.
    pub fn add(&mut self, address: &Multiaddr) -> Result<Option<PeerId>, AddError> {
        let (address, peer) = split_peer_id(address);
        if !is_dialable(&address) {
            return Err(AddError::NotDialable(address));
        }
        let Some(peer) = peer else {
            if !self.seeds.contains_key(&address) && self.seeds.len() >= MAX_SEEDS {
                return Err(AddError::Full);
            }
            self.seeds.entry(address).or_default().wanted = true;
            return Ok(None);
        };
        if !self.make_room(&peer, true) {
            return Err(AddError::Full);
        }
        let known = self.peers.entry(peer).or_default();
        if !make_room(&mut known.addresses, &address, true) {
            return Err(AddError::Full);
        }
        known.wanted = true;
        known.addresses.entry(address).or_default().wanted = true;
        Ok(Some(peer))
    }

    /// Adds an address that another peer has sent. If the book is full, it replaces only peers and addresses that were
    /// never reached.
    pub fn learn(&mut self, peer: PeerId, address: &Multiaddr) {
        let (address, named) = split_peer_id(address);
        if named.is_some_and(|named| named != peer) || !is_dialable(&address) {
            return;
        }
        if self.make_room(&peer, false) {
            let known = self.peers.entry(peer).or_default();
            if make_room(&mut known.addresses, &address, false) {
                known.addresses.entry(address).or_default();
            }
        }
    }

    /// Records a connection with a peer, and the address if this node dialed it.
    pub fn record_success(&mut self, peer: PeerId, address: Option<&Multiaddr>, now: u64) {
        if let Some(address) = address {
            let (address, _) = split_peer_id(address);
            let was_seed = self.seeds.remove(&address);
            self.learn(peer, &address);
            if let Some(known) = self.peers.get_mut(&peer) {
                if let Some(tries) = known.addresses.get_mut(&address) {
                    tries.successes += 1;
                    tries.failed_in_a_row = 0;
                    tries.reached = Some(now);
                    tries.wanted |= was_seed.is_some();
                }
                known.wanted |= was_seed.is_some();
            }
        }
        if let Some(known) = self.peers.get_mut(&peer) {
            known.seen = Some(now);
        }
    }

    /// Records that an address could not be reached.
    pub fn record_failure(&mut self, peer: Option<PeerId>, address: &Multiaddr, now: u64) {
        let (address, named) = split_peer_id(address);
        let tries = match peer.or(named) {
            Some(peer) => {
                self.peers.get_mut(&peer).and_then(|known| known.addresses.get_mut(&address))
            }
            None => self.seeds.get_mut(&address),
        };
        if let Some(tries) = tries {
            tries.failures += 1;
            tries.failed_in_a_row = tries.failed_in_a_row.saturating_add(1);
        }
        self.remove_dead(now);
    }

    /// Removes a peer. Returns whether it was there.
    pub fn remove_peer(&mut self, peer: &PeerId) -> bool {
        self.peers.remove(peer).is_some()
    }

    /// Removes an address, of any peer if it names none. Returns whether it was there.
    pub fn remove_address(&mut self, address: &Multiaddr) -> bool {
        let (address, named) = split_peer_id(address);
        let mut removed = named.is_none() && self.seeds.remove(&address).is_some();
        for (peer, known) in &mut self.peers {
            if named.is_none_or(|named| named == *peer) {
                removed |= known.addresses.remove(&address).is_some();
            }
        }
        self.peers.retain(|_, known| !known.addresses.is_empty());
        removed
    }

    /// Returns the addresses of a peer, the most promising first.
    pub fn addresses(&self, peer: &PeerId) -> Vec<Multiaddr> {
        let Some(known) = self.peers.get(peer) else {
            return Vec::new();
        };
        let mut addresses: Vec<_> = known.addresses.iter().collect();
        addresses.sort_by_key(|(_, tries)| std::cmp::Reverse(rank(tries)));
        addresses.into_iter().map(|(address, _)| address.clone()).collect()
    }

    /// Removes dead addresses, and peers without addresses.
    fn remove_dead(&mut self, now: u64) {
        for known in self.peers.values_mut() {
            known.addresses.retain(|_, tries| !is_dead(tries, now));
        }
        self.peers.retain(|_, known| known.wanted || !known.addresses.is_empty());
    }

    /// Returns whether there is room for a peer, after removing the least promising one if necessary.
    fn make_room(&mut self, peer: &PeerId, wanted: bool) -> bool {
        if self.peers.len() < MAX_PEERS || self.peers.contains_key(peer) {
            return true;
        }
        let least = self.peers.iter().filter(|(_, known)| !known.wanted);
        let best_rank = |known: &Known| known.addresses.values().map(rank).max();
        let least = least.min_by_key(|(_, known)| (known.seen, best_rank(known)));
        match least.map(|(least, known)| (*least, known.seen)) {
            // Peers that another peer invents must not displace those that were connected.
            Some((least, seen)) if wanted || seen.is_none() => {
                self.peers.remove(&least);
                true
            }
            _ => false,
        }
    }
}

/// Returns whether there is room for an address, after removing the least promising one if necessary.
fn make_room(
    addresses: &mut BTreeMap<Multiaddr, Tries>,
    address: &Multiaddr,
    wanted: bool,
) -> bool {
    if addresses.len() < MAX_ADDRESSES || addresses.contains_key(address) {
        return true;
    }
    let least = addresses.iter().filter(|(_, tries)| !tries.wanted).min_by_key(|(_, t)| rank(t));
    match least.map(|(least, tries)| (least.clone(), tries.reached)) {
        Some((least, reached)) if wanted || reached.is_none() => {
            addresses.remove(&least);
            true
        }
        _ => false,
    }
}

/// Ranks addresses that were reached highest, then those that failed least.
fn rank(tries: &Tries) -> (bool, std::cmp::Reverse<u32>, Option<u64>, u64) {
    let was_reached = tries.reached.is_some() && tries.failed_in_a_row < DEAD_FAILURES;
    let failures = std::cmp::Reverse(tries.failed_in_a_row);
    (was_reached, failures, tries.reached, tries.successes)
}

fn is_dead(tries: &Tries, now: u64) -> bool {
    let is_old = tries.reached.is_none_or(|reached| now.saturating_sub(reached) > DEAD_AFTER);
    !tries.wanted && tries.failed_in_a_row >= DEAD_FAILURES && is_old
}

/// Splits `/p2p/<peer id>` off the end of an address.
pub fn split_peer_id(address: &Multiaddr) -> (Multiaddr, Option<PeerId>) {
    let mut rest = address.clone();
    match rest.pop() {
        Some(Protocol::P2p(peer)) => (rest, Some(peer)),
        _ => (address.clone(), None),
    }
}

/// Whether an address has a port other than 0, is no wildcard and not too long.
pub(crate) fn is_dialable(address: &Multiaddr) -> bool {
    let mut has_port = false;
    for part in address {
        match part {
            Protocol::Ip4(ip) if ip.is_unspecified() => return false,
            Protocol::Ip6(ip) if ip.is_unspecified() => return false,
            Protocol::Tcp(0) | Protocol::Udp(0) => return false,
            Protocol::Tcp(_) | Protocol::Udp(_) => has_port = true,
            _ => {}
        }
    }
    has_port && !has_two_hosts(address) && address.len() <= MAX_ADDRESS_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(n: usize) -> Multiaddr {
        format!("/ip4/10.0.{}.{}/tcp/4001", n / 250, n % 250 + 1).parse().unwrap()
    }

    fn of(peer: PeerId, n: usize) -> Multiaddr {
        at(n).with_p2p(peer).unwrap()
    }

    #[test]
    fn successes_and_failures_are_counted_for_each_address() {
        let (mut book, peer) = (Book::default(), PeerId::random());
        assert_eq!(book.add(&of(peer, 1)), Ok(Some(peer)));
        book.learn(peer, &at(2));
        book.record_failure(Some(peer), &at(1), 10);
        book.record_failure(Some(peer), &at(1), 11);
        book.record_success(peer, Some(&of(peer, 2)), 12);
        let known = &book.peers[&peer];
        assert_eq!((known.wanted, known.seen), (true, Some(12)));
        assert_eq!((known.addresses[&at(1)].failures, known.addresses[&at(2)].successes), (2, 1));
        assert_eq!(book.addresses(&peer), [at(2), at(1)], "the most promising first");
    }

    #[test]
    fn a_dead_address_is_dropped_and_one_given_by_hand_never() {
        let (mut book, peer, given) = (Book::default(), PeerId::random(), PeerId::random());
        book.learn(peer, &at(1));
        book.add(&of(given, 2)).unwrap();
        for now in 0..u64::from(DEAD_FAILURES) {
            assert!(book.peers.contains_key(&peer));
            book.record_failure(Some(peer), &at(1), now);
            book.record_failure(Some(given), &at(2), now);
        }
        assert!(!book.peers.contains_key(&peer), "a peer without an address goes too");
        assert_eq!(book.addresses(&given), [at(2)]);
    }

    #[test]
    fn an_address_that_worked_a_day_ago_is_given_time() {
        let (mut book, peer) = (Book::default(), PeerId::random());
        book.record_success(peer, Some(&at(1)), 1000);
        for _ in 0..100 {
            book.record_failure(Some(peer), &at(1), 1000 + DEAD_AFTER);
        }
        assert_eq!(book.addresses(&peer), [at(1)]);
        book.record_failure(Some(peer), &at(1), 1001 + DEAD_AFTER);
        assert!(book.addresses(&peer).is_empty());
    }

    #[test]
    fn a_seed_becomes_the_address_of_whom_is_met_there() {
        let (mut book, peer) = (Book::default(), PeerId::random());
        assert_eq!(book.add(&at(1)), Ok(None));
        book.record_success(peer, Some(&at(1)), 5);
        assert!(book.seeds.is_empty());
        assert!(book.peers[&peer].wanted && book.peers[&peer].addresses[&at(1)].wanted);
    }

    #[test]
    fn names_that_somebody_tells_of_push_out_nobody_that_was_met() {
        let mut book = Book::default();
        let (met, given) = (PeerId::random(), PeerId::random());
        book.record_success(met, Some(&at(1)), 1);
        book.add(&of(given, 2)).unwrap();
        for n in 0..3 * MAX_PEERS {
            book.learn(PeerId::random(), &at(n));
        }
        assert_eq!(book.peers.len(), MAX_PEERS);
        assert!(book.peers.contains_key(&met) && book.peers.contains_key(&given));
        for n in 0..100 {
            book.learn(met, &at(n + 10));
        }
        assert_eq!(book.peers[&met].addresses.len(), MAX_ADDRESSES);
        assert!(book.peers[&met].addresses.contains_key(&at(1)));
    }

    #[test]
    fn what_nobody_could_dial_is_refused() {
        let mut book = Book::default();
        for text in [
            "/ip4/0.0.0.0/tcp/1",
            "/ip4/1.2.3.4/tcp/0",
            "/ip4/1.2.3.4",
            "/p2p-circuit",
            "/ip4/1.2.3.4/ip4/127.0.0.1/tcp/1",
        ] {
            assert!(matches!(book.add(&text.parse().unwrap()), Err(AddError::NotDialable(_))));
        }
        let (peer, other) = (PeerId::random(), PeerId::random());
        book.learn(peer, &of(other, 1));
        assert!(book.peers.is_empty(), "an address that names another peer is ignored");
    }

    #[test]
    fn peers_and_addresses_are_removed_by_hand() {
        let (mut book, peer) = (Book::default(), PeerId::random());
        book.add(&of(peer, 1)).unwrap();
        book.add(&of(peer, 2)).unwrap();
        assert!(book.remove_address(&at(1)) && !book.remove_address(&at(1)));
        assert_eq!(book.addresses(&peer), [at(2)]);
        assert!(book.remove_peer(&peer) && !book.remove_peer(&peer));
    }

    #[test]
    fn it_reads_back_from_json() {
        let (mut book, peer) = (Book::default(), PeerId::random());
        book.add(&of(peer, 1)).unwrap();
        book.add(&at(2)).unwrap();
        book.record_success(peer, Some(&at(1)), 7);
        let text = serde_json::to_string(&book).unwrap();
        assert_eq!(serde_json::from_str::<Book>(&text).unwrap(), book);
    }
}
