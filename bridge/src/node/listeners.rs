//! Opens the listeners of the swarm, and keeps track of their addresses.
//!
//! The swarm learns a listener's addresses later and one at a time, and other threads wait for them. So [`Listeners`]
//! publishes them in a watch channel. The owner passes on each of the swarm's events about listeners.

use super::Swarm;
use crate::address::{is_loopback, is_relayed};
use crate::explain::explain;
use crate::listeners::Listening;
use crate::listeners::{self, Listener, Origin};
use crate::{Error, tcp};
use libp2p::core::transport::ListenerId;
use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, TransportError};
use std::collections::BTreeSet;
use tokio::sync::watch;

pub(super) struct Listeners {
    listening: watch::Sender<Listening>,
    /// This node's own addresses, which it sends to peers as a relay.
    external: BTreeSet<Multiaddr>,
    is_private: bool,
    has_certificate: bool,
    /// See [`Bridge::changes`](crate::Bridge::changes).
    changes: watch::Sender<()>,
}

impl Listeners {
    pub(super) fn new(
        listening: watch::Sender<Listening>,
        is_private: bool,
        has_certificate: bool,
        changes: watch::Sender<()>,
    ) -> Self {
        Self { listening, external: BTreeSet::new(), is_private, has_certificate, changes }
    }

    /// Lists a listener that was opened through a relay.
    pub(super) fn add_relay(&self, id: ListenerId, relay: Multiaddr) {
        let listener = Listener::new(Some(id), relay, Origin::Relay);
        self.listening.send_modify(|listening| listening.listeners.push(listener));
    }

    pub(super) fn listen(
        &mut self,
        swarm: &mut Swarm,
        address: Multiaddr,
        origin: Origin,
    ) -> Result<Listener, Error> {
        let failed = |why: String| Error::Listen { address: address.clone(), why };
        listeners::check(&address, self.is_private, self.has_certificate)?;
        let names_peer =
            address.iter().any(|it| matches!(it, Protocol::P2p(_) | Protocol::P2pCircuit));
        if origin == Origin::Added && names_peer {
            let why = "give it without /p2p; relays are named in peers.json";
            return Err(failed(why.to_owned()));
        }
        tcp::check_free(&address).map_err(|error| match error.kind() {
            std::io::ErrorKind::PermissionDenied => failed(format!(
                "{error}: a port below 1024 needs CAP_NET_BIND_SERVICE, which a node keeps only if it starts with \
                 such a port as --listen"
            )),
            _ => failed(error.to_string()),
        })?;
        let id = swarm.listen_on(address.clone()).map_err(|error| match error {
            TransportError::MultiaddrNotSupported(_) => failed(
                "give an address like /ip4/0.0.0.0/tcp/4001, /ip4/0.0.0.0/tcp/4002/ws or \
                 /ip4/0.0.0.0/udp/4001/quic-v1"
                    .to_owned(),
            ),
            TransportError::Other(error) => failed(explain(&error)),
        })?;
        let listener = Listener::new(Some(id), address, origin);
        self.listening.send_modify(|listening| {
            listening.pending.extend((origin == Origin::Configured).then_some(id));
            listening.listeners.push(listener.clone());
        });
        Ok(listener)
    }

    pub(super) fn list<'a>(
        &self,
        waiting_relays: impl Iterator<Item = &'a Multiaddr>,
    ) -> Vec<Listener> {
        let waiting = waiting_relays.map(|it| Listener::new(None, it.clone(), Origin::Relay));
        self.listening.borrow().listeners.iter().cloned().chain(waiting).collect()
    }

    pub(super) fn add_listen_address(
        &mut self,
        swarm: &mut Swarm,
        id: ListenerId,
        address: Multiaddr,
    ) {
        tracing::info!("listening on {address}");
        self.change_listening(swarm, |listening| {
            listening.pending.remove(&id);
            if let Some(listener) =
                listening.listener(id).filter(|it| !it.addresses.contains(&address))
            {
                listener.addresses.push(address.clone());
            }
            if !listening.addresses.contains(&address) {
                listening.addresses.push(address);
            }
        });
    }

    pub(super) fn remove_listen_address(
        &mut self,
        swarm: &mut Swarm,
        id: ListenerId,
        address: &Multiaddr,
    ) {
        self.change_listening(swarm, |listening| {
            listening.addresses.retain(|one| one != address);
            if let Some(listener) = listening.listener(id) {
                listener.addresses.retain(|one| one != address);
            }
        });
    }

    pub(super) fn remove_listener(
        &mut self,
        swarm: &mut Swarm,
        id: ListenerId,
        addresses: &[Multiaddr],
    ) {
        self.change_listening(swarm, |listening| {
            listening.pending.remove(&id);
            listening.addresses.retain(|one| !addresses.contains(one));
            listening.listeners.retain(|listener| listener.id != Some(id));
        });
    }

    fn change_listening(&mut self, swarm: &mut Swarm, change: impl FnOnce(&mut Listening)) {
        self.listening.send_modify(change);
        self.update_external_addresses(swarm);
        self.changes.send_replace(());
    }

    /// Sets the external addresses of the swarm to the listen addresses. Without them, a relay accepts no reservations.
    /// libp2p would only add addresses that were reached from the internet, of which a private network has none.
    fn update_external_addresses(&mut self, swarm: &mut Swarm) {
        let mut own: BTreeSet<Multiaddr> =
            self.listening.borrow().addresses.iter().cloned().collect();
        own.retain(|address| !is_relayed(address));
        // Loopback addresses are of use only if there are no others.
        if !own.iter().all(is_loopback) {
            own.retain(|address| !is_loopback(address));
        }
        for address in self.external.difference(&own) {
            swarm.remove_external_address(address);
        }
        for address in own.difference(&self.external) {
            swarm.add_external_address(address.clone());
        }
        self.external = own;
    }
}
