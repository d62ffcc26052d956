//! The relays through which peers reach this node.
//!
//! A relay may be down or forget this node at any time. So each one either listens for the node, or waits to be asked
//! again. The owner resolves the names of those that [are due](Relays::take_due), passes the result to
//! [`Relays::listen_on_relay`], and reports listeners that have closed.

use super::Swarm;
use super::listeners::Listeners;
use crate::Error;
use crate::address::is_relayed;
use crate::book::{is_dialable, split_peer_id};
use crate::explain::explain;
use libp2p::Multiaddr;
use libp2p::core::transport::ListenerId;
use libp2p::multiaddr::Protocol;
use std::collections::HashMap;
use std::time::{Duration, Instant};

/// The pause before a lost or unreachable relay is asked again. Relays accept thirty requests of a peer in two minutes.
const RETRY_DELAY: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct Relays {
    /// Those of the file with the seeds.
    named: Vec<Multiaddr>,
    /// Further ones, which change while the node runs.
    added: Vec<Multiaddr>,
    /// The relays that listen for this node.
    listeners: HashMap<ListenerId, Multiaddr>,
    /// The relays to ask, and when.
    waiting: Vec<(Instant, Multiaddr)>,
}

impl Relays {
    /// Checks the relays that the user named.
    pub(super) fn new(relays: Vec<Multiaddr>, now: Instant) -> Result<Self, Error> {
        let wrong = relays.iter().find(|relay| {
            let (address, peer) = split_peer_id(relay);
            peer.is_none() || !is_dialable(&address) || is_relayed(relay)
        });
        if let Some(address) = wrong.cloned() {
            let why = "write a relay's address like /ip4/192.0.2.7/tcp/4001/p2p/ID".to_owned();
            return Err(Error::Listen { address, why });
        }
        let waiting = relays.iter().map(|relay| (now, relay.clone())).collect();
        Ok(Self { named: relays, waiting, ..Self::default() })
    }

    pub(super) fn waiting(&self) -> impl Iterator<Item = &Multiaddr> {
        self.waiting.iter().map(|(_, relay)| relay)
    }

    pub(super) fn due(&self) -> Option<Instant> {
        self.waiting.iter().map(|(at, _)| *at).min()
    }

    /// Uses these relays beside the named ones, and no others.
    pub(super) fn use_relays(
        &mut self,
        swarm: &mut Swarm,
        mut added: Vec<Multiaddr>,
        now: Instant,
    ) {
        let Self { named, added: before, listeners, waiting, .. } = self;
        let id = |relay: &Multiaddr| split_peer_id(relay).1;
        added.retain(|relay| named.iter().all(|named| id(named) != id(relay)));
        let is_dropped = |relay: &Multiaddr| before.contains(relay) && !added.contains(relay);
        waiting.retain(|(_, relay)| !is_dropped(relay));
        for (listener, relay) in listeners.extract_if(|_, relay| is_dropped(relay)) {
            swarm.remove_listener(listener);
            // The relay's client does not hear of that: see `guarded`.
            let is_through = |address: &&Multiaddr| {
                is_relayed(address)
                    && address.iter().any(|part| id(&relay).map(Protocol::P2p) == Some(part))
            };
            let through: Vec<_> = swarm.external_addresses().filter(is_through).cloned().collect();
            through.iter().for_each(|address| swarm.remove_external_address(address));
        }
        let new = added.iter().filter(|relay| !before.contains(relay));
        waiting.extend(new.map(|relay| (now, relay.clone())));
        *before = added;
    }

    pub(super) fn take_due(&mut self, now: Instant) -> impl Iterator<Item = Multiaddr> {
        self.waiting.extract_if(.., move |(at, _)| *at <= now).map(|(_, relay)| relay)
    }

    /// Listens through a relay, at the first of its addresses.
    pub(super) fn listen_on_relay(
        &mut self,
        swarm: &mut Swarm,
        own: &Listeners,
        relay: Multiaddr,
        addresses: Vec<Multiaddr>,
    ) {
        // It may have been dropped, or added again, while its name was resolved.
        let Self { named, added, listeners, .. } = &*self;
        if !named.contains(&relay) && !added.contains(&relay)
            || listeners.values().any(|it| *it == relay)
        {
            return;
        }
        if let Some(peer) = split_peer_id(&relay).1 {
            swarm.behaviour_mut().links.relays.insert(peer);
        }
        let address =
            addresses.into_iter().next().map(|address| address.with(Protocol::P2pCircuit));
        match address.map(|address| swarm.listen_on(address)) {
            Some(Ok(id)) => {
                own.add_relay(id, relay.clone());
                self.listeners.insert(id, relay);
            }
            failed => {
                let why = failed.and_then(Result::err).map(|error| explain(&error));
                let why = why.unwrap_or_else(|| "no such host".to_owned());
                tracing::debug!("the relay {relay} cannot be asked: {why}");
                self.waiting.push((Instant::now() + RETRY_DELAY, relay));
            }
        }
    }

    /// Schedules a new request if a closed listener was that of a relay. Returns whether it was.
    pub(super) fn handle_lost_relay(&mut self, listener: ListenerId, now: Instant) -> bool {
        let Some(relay) = self.listeners.remove(&listener) else { return false };
        tracing::debug!("the relay {relay} does not listen for this node: it is asked again");
        self.waiting.push((now + RETRY_DELAY, relay));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_relay_is_asked_at_once_and_again_after_it_was_lost() {
        let relay = format!("/ip4/192.0.2.7/tcp/4001/p2p/{}", libp2p::PeerId::random());
        let (relay, now): (Multiaddr, _) = (relay.parse().unwrap(), Instant::now());
        let mut relays = Relays::new(vec![relay.clone()], now).unwrap();
        assert_eq!(relays.take_due(now).count(), 1);
        let id = ListenerId::next();
        assert!(!relays.handle_lost_relay(id, now));
        relays.listeners.insert(id, relay);
        assert!(relays.handle_lost_relay(id, now));
        assert_eq!(relays.take_due(now).count(), 0);
        assert_eq!(relays.due(), Some(now + RETRY_DELAY));
    }
}
