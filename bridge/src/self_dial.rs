//! Distinguishes a node that has dialed itself from another process that has its identity. Pure: times are arguments.
//!
//! A node that dials one of its own addresses sees both ends of the connection, an outbound and an inbound one, at
//! about the same time. An end without a counterpart belongs to another process.

use crate::address::host;
use libp2p::Multiaddr;
use std::time::{Duration, Instant};

/// How long the other end may take to appear.
const MATCH_TIMEOUT: Duration = Duration::from_secs(2);
/// The most unmatched ends that are kept. These suffice to detect another process.
const MAX_UNMATCHED: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// This node dialed, and its own identity answered.
    Outbound,
    /// This node's own identity dialed it.
    Inbound,
    /// An inbound end that proves nothing alone, such as one that broke during the handshake. That also happens when a node
    /// dials itself and the dialing end notices first.
    Doubtful,
}

impl End {
    /// The end of a connection by which this node's identity has dialed it.
    ///
    /// Hosts share private addresses, so a dial to a peer may lead to this node. If another address of that dial wins, its
    /// outbound end is not reported. A copy on this host still sees its own outbound end.
    pub(crate) fn inbound<'a>(
        from: &Multiaddr,
        mut own: impl Iterator<Item = &'a Multiaddr>,
    ) -> Self {
        let from = host(from).filter(|ip| !ip.is_loopback());
        match from.is_some() && own.any(|own| host(own) == from) {
            true => Self::Doubtful,
            false => Self::Inbound,
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct SelfDials {
    unmatched: Vec<(Instant, End, Multiaddr)>,
}

impl SelfDials {
    /// Records an end. If its counterpart has been recorded, returns the address that was dialed, which is this node's.
    pub(crate) fn record(&mut self, now: Instant, end: End, at: Multiaddr) -> Option<Multiaddr> {
        let matches = |other: End| (other == End::Outbound) != (end == End::Outbound);
        let other = self.unmatched.iter().position(|(_, other, _)| matches(*other));
        match other {
            Some(other) => {
                let (_, _, address) = self.unmatched.swap_remove(other);
                Some(if end == End::Outbound { at } else { address })
            }
            None => {
                // Doubtful ends are the least conclusive, so they make room for others.
                if self.unmatched.len() >= MAX_UNMATCHED
                    && let Some(doubtful) =
                        self.unmatched.iter().position(|(_, e, _)| *e == End::Doubtful)
                {
                    self.unmatched.remove(doubtful);
                }
                if self.unmatched.len() < MAX_UNMATCHED {
                    self.unmatched.push((now, end, at));
                }
                None
            }
        }
    }

    /// Removes the ends that have timed out, and returns the addresses of those that prove another process.
    pub(crate) fn take_duplicates(&mut self, now: Instant) -> Vec<Multiaddr> {
        let is_late = |(since, ..): &mut (Instant, End, Multiaddr)| now >= *since + MATCH_TIMEOUT;
        let late = self.unmatched.extract_if(.., is_late);
        late.filter(|(_, end, _)| *end != End::Doubtful).map(|(_, _, address)| address).collect()
    }

    pub(crate) fn due(&self) -> Option<Instant> {
        self.unmatched.iter().map(|(since, ..)| *since + MATCH_TIMEOUT).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(port: u16) -> Multiaddr {
        format!("/ip4/127.0.0.1/tcp/{port}").parse().unwrap()
    }

    #[test]
    fn who_dials_itself_sees_both_ends_in_any_order() {
        let (mut dials, now) = (SelfDials::default(), Instant::now());
        for inner in [End::Inbound, End::Doubtful] {
            assert_eq!(dials.record(now, End::Outbound, at(1)), None);
            assert_eq!(dials.record(now, inner, at(50_000)), Some(at(1)));
            assert_eq!(dials.record(now, inner, at(50_001)), None);
            assert_eq!(dials.record(now, End::Outbound, at(1)), Some(at(1)));
        }
        assert!(dials.take_duplicates(now + MATCH_TIMEOUT).is_empty());
    }

    #[test]
    fn an_end_from_an_address_of_this_host_proves_nothing() {
        let address = |text: &str| format!("/ip4/{text}").parse::<Multiaddr>().unwrap();
        let own = [address("127.0.0.1/tcp/4001"), address("172.17.0.1/tcp/4001")];
        let ends = ["172.17.0.1/tcp/58112", "172.17.0.2/tcp/58112", "127.0.0.1/tcp/58112"]
            .map(|from| End::inbound(&address(from), own.iter()));
        assert_eq!(ends, [End::Doubtful, End::Inbound, End::Inbound]);
    }

    #[test]
    fn one_end_alone_is_another_process_and_a_doubtful_one_is_nothing() {
        for end in [End::Inbound, End::Outbound] {
            let (mut dials, now) = (SelfDials::default(), Instant::now());
            dials.record(now, end, at(50_000));
            assert!(
                dials.take_duplicates(now + MATCH_TIMEOUT / 2).is_empty(),
                "the other may still show"
            );
            assert_eq!(dials.due(), Some(now + MATCH_TIMEOUT));
            assert_eq!(dials.take_duplicates(now + MATCH_TIMEOUT), [at(50_000)]);
            assert!(dials.take_duplicates(now + MATCH_TIMEOUT).is_empty(), "it is reported once");
        }
        let (mut dials, now) = (SelfDials::default(), Instant::now());
        for n in 0..1000 {
            dials.record(now, End::Doubtful, at(n));
        }
        dials.record(now, End::Inbound, at(7));
        assert_eq!(dials.take_duplicates(now + MATCH_TIMEOUT), [at(7)]);
    }
}
