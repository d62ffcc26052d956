//! Relays: those through which peers reach this node, and the addresses at which this node serves as one.

use super::Node;
use super::dialing::Lookup;
use crate::address::{is_loopback, is_relayed};
use crate::book::{is_dialable, split_peer_id};
use crate::explain::explain;
use crate::{Error, Listener, Origin};
use libp2p::Multiaddr;
use libp2p::core::transport::ListenerId;
use libp2p::multiaddr::Protocol;
use std::collections::{BTreeSet, HashMap};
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
    /// This node's own addresses, which it sends to peers as a relay.
    external: BTreeSet<Multiaddr>,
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
}

impl Node {
    /// Uses these relays beside the named ones, and no others.
    pub(super) fn use_relays(&mut self, mut added: Vec<Multiaddr>, now: Instant) {
        let Relays { named, added: before, listeners, waiting, .. } = &mut self.relays;
        let id = |relay: &Multiaddr| split_peer_id(relay).1;
        added.retain(|relay| named.iter().all(|named| id(named) != id(relay)));
        let is_dropped = |relay: &Multiaddr| before.contains(relay) && !added.contains(relay);
        waiting.retain(|(_, relay)| !is_dropped(relay));
        for (listener, relay) in listeners.extract_if(|_, relay| is_dropped(relay)) {
            self.swarm.remove_listener(listener);
            // The relay's client does not hear of that: see `guarded`.
            let is_through = |address: &&Multiaddr| {
                is_relayed(address)
                    && address.iter().any(|part| id(&relay).map(Protocol::P2p) == Some(part))
            };
            let through: Vec<_> =
                self.swarm.external_addresses().filter(is_through).cloned().collect();
            through.iter().for_each(|address| self.swarm.remove_external_address(address));
        }
        let new = added.iter().filter(|relay| !before.contains(relay));
        waiting.extend(new.map(|relay| (now, relay.clone())));
        *before = added;
    }

    pub(super) fn request_relays(&mut self, now: Instant) {
        let due = self.relays.waiting.extract_if(.., |(at, _)| *at <= now).collect::<Vec<_>>();
        for (_, relay) in due {
            self.resolve(Lookup::Relay(relay.clone()), vec![relay]);
        }
    }

    /// Listens through a relay, at the first of its addresses.
    pub(super) fn listen_on_relay(&mut self, relay: Multiaddr, addresses: Vec<Multiaddr>) {
        // It may have been dropped, or added again, while its name was resolved.
        let Relays { named, added, listeners, .. } = &self.relays;
        if !named.contains(&relay) && !added.contains(&relay)
            || listeners.values().any(|it| *it == relay)
        {
            return;
        }
        if let Some(peer) = split_peer_id(&relay).1 {
            self.swarm.behaviour_mut().links.relays.insert(peer);
        }
        let address =
            addresses.into_iter().next().map(|address| address.with(Protocol::P2pCircuit));
        match address.map(|address| self.swarm.listen_on(address)) {
            Some(Ok(id)) => {
                let listener = Listener::new(Some(id), relay.clone(), Origin::Relay);
                self.listening.send_modify(|listening| listening.listeners.push(listener));
                self.relays.listeners.insert(id, relay);
            }
            failed => {
                let why = failed.and_then(Result::err).map(|error| explain(&error));
                let why = why.unwrap_or_else(|| "no such host".to_owned());
                tracing::debug!("the relay {relay} cannot be asked: {why}");
                self.relays.waiting.push((Instant::now() + RETRY_DELAY, relay));
            }
        }
    }

    /// Schedules a new request if a closed listener was that of a relay. Returns whether it was.
    pub(super) fn handle_lost_relay(&mut self, listener: ListenerId, now: Instant) -> bool {
        let Some(relay) = self.relays.listeners.remove(&listener) else { return false };
        tracing::debug!("the relay {relay} does not listen for this node: it is asked again");
        self.relays.waiting.push((now + RETRY_DELAY, relay));
        true
    }

    /// Sets the external addresses of the swarm to the listen addresses. Without them, a relay accepts no reservations.
    /// libp2p would only add addresses that were reached from the internet, of which a private network has none.
    pub(super) fn update_external_addresses(&mut self) {
        let mut own: BTreeSet<Multiaddr> =
            self.listening.borrow().addresses.iter().cloned().collect();
        own.retain(|address| !is_relayed(address));
        // Loopback addresses are of use only if there are no others.
        if !own.iter().all(is_loopback) {
            own.retain(|address| !is_loopback(address));
        }
        for address in self.relays.external.difference(&own) {
            self.swarm.remove_external_address(address);
        }
        for address in own.difference(&self.relays.external) {
            self.swarm.add_external_address(address.clone());
        }
        self.relays.external = own;
    }
}
