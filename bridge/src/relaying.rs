//! The limits of this node as a relay. Peers that come by WebSocket have limits of their own, so that browsers leave
//! room for nodes.

use crate::address::is_websocket;
use crate::limits::Limits;
use libp2p::relay::{Config, RateLimiter};
use libp2p::{Multiaddr, PeerId};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Circuits that browsers have opened.
const MAX_CIRCUITS: usize = 256;
/// Circuits of one peer. A tab that joins opens one to each of the others, until WebRTC takes over.
const MAX_CIRCUITS_PER_PEER: usize = 16;
const MAX_CIRCUIT_TIME: Duration = Duration::from_secs(600);
/// As much as a fast link carries in that time. A lower limit would save no traffic, since a peer may open a circuit each
/// second, and what is under way is lost with each circuit.
const MAX_CIRCUIT_BYTES: u64 = 64 << 30;
/// Requests of one peer in a burst, and the time in which it gains another.
const PER_PEER: (NonZeroU32, Duration) = (NonZeroU32::new(60).unwrap(), Duration::from_secs(1));
/// The same for an IP address, which all the browsers of an office may share.
const PER_HOST: (NonZeroU32, Duration) =
    (NonZeroU32::new(600).unwrap(), Duration::from_millis(100));

/// How many circuits each browser has opened.
#[derive(Debug, Default)]
pub(crate) struct Circuits(Mutex<HashMap<PeerId, usize>>);

impl Circuits {
    pub(crate) fn add(&self, source: PeerId) {
        *self.0.lock().entry(source).or_default() += 1;
    }

    pub(crate) fn remove(&self, source: &PeerId) {
        let mut all = self.0.lock();
        match all.get_mut(source) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(all.remove(source)),
        }
    }

    fn has_room(&self) -> bool {
        self.0.lock().values().sum::<usize>() < MAX_CIRCUITS
    }
}

/// Returns the relay's configuration: libp2p's defaults, and more if the node is meant to be a relay.
pub(crate) fn config(
    is_for_browsers: bool,
    is_hub: bool,
    limits: &Limits,
    circuits: &Arc<Circuits>,
) -> Config {
    let is_meant = is_for_browsers || is_hub;
    // By default a peer gains a circuit in two minutes, and each dial of a node that sleeps takes one.
    let mut config = if is_meant { with_high_rates() } else { Config::default() };
    let browsers = with_high_rates();
    let circuits = Arc::clone(circuits);
    config.reservation_rate_limiters = by_transport(
        config.reservation_rate_limiters,
        browsers.reservation_rate_limiters,
        move || is_for_browsers,
    );
    config.circuit_src_rate_limiters = by_transport(
        config.circuit_src_rate_limiters,
        browsers.circuit_src_rate_limiters,
        move || is_for_browsers && circuits.has_room(),
    );
    if is_meant {
        // A reservation ends with its connection, so the limit of those bounds them.
        config.max_reservations += limits.websockets;
        config.max_circuits += MAX_CIRCUITS;
        config.max_circuits_per_peer = MAX_CIRCUITS_PER_PEER;
        config.max_circuit_duration = MAX_CIRCUIT_TIME;
        config.max_circuit_bytes = MAX_CIRCUIT_BYTES;
    }
    config
}

fn with_high_rates() -> Config {
    let unlimited = Config {
        reservation_rate_limiters: Vec::new(),
        circuit_src_rate_limiters: Vec::new(),
        ..Config::default()
    };
    unlimited
        .reservation_rate_per_peer(PER_PEER.0, PER_PEER.1)
        .reservation_rate_per_ip(PER_HOST.0, PER_HOST.1)
        .circuit_src_per_peer(PER_PEER.0, PER_PEER.1)
        .circuit_src_per_ip(PER_HOST.0, PER_HOST.1)
}

type Limiters = Vec<Box<dyn RateLimiter>>;

/// Judges a request by the limiters for the way that it has come.
fn by_transport(
    mut nodes: Limiters,
    mut browsers: Limiters,
    admits_browser: impl Fn() -> bool + Send + 'static,
) -> Limiters {
    vec![Box::new(move |peer: PeerId, address: &Multiaddr, now: Instant| {
        let passes = |all: &mut Limiters| all.iter_mut().all(|it| it.try_next(peer, address, now));
        match is_websocket(address) {
            true => admits_browser() && passes(&mut browsers),
            false => passes(&mut nodes),
        }
    })]
}

#[cfg(test)]
mod tests {
    use super::*;

    const BROWSER: &str = "/ip4/192.0.2.1/tcp/1/ws";
    const NODE: &str = "/ip4/192.0.2.1/tcp/1";

    fn admits(limiters: &mut Limiters, address: &str) -> bool {
        limiters[0].try_next(PeerId::random(), &address.parse().unwrap(), Instant::now())
    }

    #[test]
    fn browsers_are_relayed_only_if_that_is_asked_for() {
        for is_for_browsers in [false, true] {
            let mut config = config(is_for_browsers, true, &Limits::default(), &Arc::default());
            for all in
                [&mut config.reservation_rate_limiters, &mut config.circuit_src_rate_limiters]
            {
                assert_eq!((admits(all, BROWSER), admits(all, NODE)), (is_for_browsers, true));
            }
        }
    }

    #[test]
    fn a_hub_carries_many_long_circuits() {
        for is_hub in [false, true] {
            let mut config = config(false, is_hub, &Limits::default(), &Arc::default());
            assert_eq!(config.max_circuit_bytes == MAX_CIRCUIT_BYTES, is_hub);
            assert_eq!(
                (0..100).all(|_| admits(&mut config.circuit_src_rate_limiters, NODE)),
                is_hub
            );
        }
    }

    #[test]
    fn browsers_leave_circuits_to_nodes() {
        let (circuits, browser) = (Arc::<Circuits>::default(), PeerId::random());
        let mut limiters =
            config(true, false, &Limits::default(), &circuits).circuit_src_rate_limiters;
        (0..MAX_CIRCUITS).for_each(|_| circuits.add(browser));
        assert_eq!((admits(&mut limiters, BROWSER), admits(&mut limiters, NODE)), (false, true));
        circuits.remove(&PeerId::random());
        assert!(!admits(&mut limiters, BROWSER));
        circuits.remove(&browser);
        assert!(admits(&mut limiters, BROWSER));
    }
}
