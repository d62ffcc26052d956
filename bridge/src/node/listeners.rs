//! Opens the listeners of the swarm, and keeps track of their addresses.

use super::Node;
use crate::explain::explain;
use crate::listeners::Listening;
use crate::listeners::{self, Listener, Origin};
use crate::{Error, tcp};
use libp2p::core::transport::ListenerId;
use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, TransportError};
use std::time::Instant;

impl Node {
    pub(super) fn listen(&mut self, address: Multiaddr, origin: Origin) -> Result<Listener, Error> {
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
        let id = self.swarm.listen_on(address.clone()).map_err(|error| match error {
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

    pub(super) fn list_listeners(&self) -> Vec<Listener> {
        let waiting =
            self.relays.waiting().map(|it| Listener::new(None, it.clone(), Origin::Relay));
        self.listening.borrow().listeners.iter().cloned().chain(waiting).collect()
    }

    pub(super) fn add_listen_address(&mut self, id: ListenerId, address: Multiaddr) {
        tracing::info!("listening on {address}");
        self.change_listening(|listening| {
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

    pub(super) fn remove_listen_address(&mut self, id: ListenerId, address: &Multiaddr) {
        self.change_listening(|listening| {
            listening.addresses.retain(|one| one != address);
            if let Some(listener) = listening.listener(id) {
                listener.addresses.retain(|one| one != address);
            }
        });
    }

    pub(super) fn remove_listener(
        &mut self,
        id: ListenerId,
        addresses: &[Multiaddr],
        reason: std::io::Result<()>,
    ) {
        self.change_listening(|listening| {
            listening.pending.remove(&id);
            listening.addresses.retain(|one| !addresses.contains(one));
            listening.listeners.retain(|listener| listener.id != Some(id));
        });
        if !self.handle_lost_relay(id, Instant::now())
            && let Err(error) = reason
        {
            let addresses: Vec<String> = addresses.iter().map(Multiaddr::to_string).collect();
            tracing::error!("no longer listening on {}: {error}", addresses.join(", "));
        }
    }

    fn change_listening(&mut self, change: impl FnOnce(&mut Listening)) {
        self.listening.send_modify(change);
        self.update_external_addresses();
        self.changes.send_replace(());
    }
}
