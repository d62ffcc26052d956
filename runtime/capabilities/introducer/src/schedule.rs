//! When a node registers with an introducer and asks it for others, and which addresses it gives. Pure.

use std::time::{Duration, Instant};
use synod_bridge::book::MAX_ADDRESSES;
use synod_bridge::{Multiaddr, host, is_loopback, is_relayed, most_useful};

/// How often others are discovered. A newcomer finds those who are there at once, so this is for those who cannot be
/// dialed, and for nodes that have lost their neighbours.
const DISCOVER_INTERVAL: Duration = Duration::from_secs(60);
/// The pause after a discovery that has failed, as one does whose connection is closed in favour of another.
const DISCOVER_RETRY: Duration = Duration::from_secs(5);
/// The pause after a failed registration, which doubles up to the interval of discoveries. No renewal comes sooner.
const MIN_PAUSE: Duration = Duration::from_secs(1);

/// What is to be done for one connection with an introducer.
#[derive(Debug)]
pub(crate) struct Schedule {
    /// What was last registered, or refused.
    addresses: Vec<Multiaddr>,
    register_at: Instant,
    discover_at: Instant,
    pause: Duration,
}

impl Schedule {
    /// Everything is due on a new connection, since the introducer may have lost its file.
    pub(crate) fn new(now: Instant) -> Self {
        Self { addresses: Vec::new(), register_at: now, discover_at: now, pause: MIN_PAUSE }
    }

    pub(crate) fn is_to_register(&self, addresses: &[Multiaddr], now: Instant) -> bool {
        self.register_at <= now || self.addresses != addresses
    }

    pub(crate) fn is_to_discover(&self, now: Instant) -> bool {
        self.discover_at <= now
    }

    /// Notes for how long addresses were registered, or that they were not.
    pub(crate) fn registered(
        &mut self,
        addresses: Vec<Multiaddr>,
        ttl: Option<Duration>,
        now: Instant,
    ) {
        self.addresses = addresses;
        self.register_at = now + ttl.map_or(self.pause, |ttl| (ttl / 2).max(MIN_PAUSE));
        self.pause =
            if ttl.is_some() { MIN_PAUSE } else { (self.pause * 2).min(DISCOVER_INTERVAL) };
    }

    pub(crate) fn discovered(&mut self, has_succeeded: bool, now: Instant) {
        self.discover_at = now + if has_succeeded { DISCOVER_INTERVAL } else { DISCOVER_RETRY };
    }

    pub(crate) fn due(&self) -> Instant {
        self.register_at.min(self.discover_at)
    }
}

/// Chooses the addresses for an introducer: no more than an address book takes, and those on loopback only if the
/// introducer, or the relay that leads to it, is on this host.
pub(crate) fn addresses_for(introducer: &Multiaddr, listening: &[Multiaddr]) -> Vec<Multiaddr> {
    let is_here = is_loopback(introducer);
    let mut addresses = listening.to_vec();
    addresses.retain(|address| is_here || is_relayed(address) || !is_loopback(address));
    most_useful(addresses, MAX_ADDRESSES)
}

/// Whether a node has an introducer as its relay: if that sees it at an address which is not its own, as behind NAT.
/// A node that listens on loopback alone is not meant to be reached.
pub(crate) fn needs_relay(
    introducer: &Multiaddr,
    seen_at: &Multiaddr,
    listening: &[Multiaddr],
) -> bool {
    let own: Vec<_> = listening.iter().filter_map(host).filter(|ip| !ip.is_loopback()).collect();
    let is_foreign = host(seen_at).is_some_and(|seen| !seen.is_loopback() && !own.contains(&seen));
    is_foreign && !own.is_empty() && !is_relayed(introducer)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(host: &str) -> Multiaddr {
        format!("/ip4/{host}/tcp/1").parse().unwrap()
    }

    #[test]
    fn a_node_renews_in_time_and_when_it_moves_and_does_not_press_after_refusals() {
        let (now, second, here) = (Instant::now(), Duration::from_secs(1), vec![at("192.0.2.1")]);
        let mut schedule = Schedule::new(now);
        assert!(schedule.is_to_register(&here, now) && schedule.is_to_discover(now));
        schedule.registered(here.clone(), Some(second * 100), now);
        schedule.discovered(false, now);
        assert_eq!(schedule.due(), now + DISCOVER_RETRY);
        schedule.discovered(true, now);
        assert_eq!(schedule.due(), now + second * 50);
        assert!(!schedule.is_to_register(&here, now + second * 49));
        assert!(schedule.is_to_register(&here, now + second * 50));
        assert!(schedule.is_to_register(&[at("192.0.2.2")], now));
        assert!(
            !schedule.is_to_discover(now + second) && schedule.is_to_discover(now + second * 60)
        );
        for pause in [1, 2, 4, 8, 16, 32, 60, 60] {
            schedule.registered(here.clone(), None, now);
            assert_eq!(schedule.register_at, now + second * pause);
        }
        schedule.registered(here, Some(Duration::ZERO), now);
        assert_eq!(schedule.due(), now + second);
    }

    #[test]
    fn a_node_behind_nat_needs_a_relay() {
        let (hub, public, lan) = (at("192.0.2.1"), at("192.0.2.2"), at("192.168.1.2"));
        let listening = [at("127.0.0.1"), lan.clone()];
        assert!(needs_relay(&hub, &public, &listening));
        assert!(!needs_relay(&hub, &lan, &listening));
        assert!(!needs_relay(&hub, &public, &listening[..1]));
        assert!(!needs_relay(&at("127.0.0.1"), &at("127.0.0.1"), &listening));
    }

    #[test]
    fn loopback_is_for_an_introducer_on_this_host() {
        let (own, lan) = (at("127.0.0.1"), at("192.0.2.1"));
        let listening = [own.clone(), lan.clone()];
        assert_eq!(addresses_for(&own, &listening), [lan.clone(), own]);
        assert_eq!(addresses_for(&at("192.0.2.7"), &listening), [lan]);
    }
}
