//! Hides addresses of this host from the swarm, so that no behaviour tells peers of them. Connections to them are still
//! accepted, and an address that is listened on by name is never hidden.

use crate::address::{has_two_hosts, host};
use crate::overlays::{Loop, Overlays};
use libp2p::Multiaddr;
use libp2p::core::transport::{DialOpts, ListenerId, Transport, TransportError, TransportEvent};
use std::collections::{HashMap, HashSet};
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

/// A transport that does not report some addresses of its listeners, and refuses the dials that [`Overlays`] does, and
/// addresses with two hosts.
pub(crate) struct Hiding<T> {
    inner: T,
    overlays: Arc<Overlays>,
    /// The listeners on all addresses of the host, with those that were hidden.
    wildcards: HashMap<ListenerId, HashSet<Multiaddr>>,
}

impl<T> Hiding<T> {
    pub(crate) fn new(inner: T, overlays: Arc<Overlays>) -> Self {
        Self { inner, overlays, wildcards: HashMap::new() }
    }

    /// Notes an event. Returns whether it is withheld.
    fn withholds<U, E>(&mut self, event: &TransportEvent<U, E>) -> bool {
        match event {
            TransportEvent::NewAddress { listener_id, listen_addr } => {
                let Some(hidden) = self.wildcards.get_mut(listener_id) else { return false };
                let is_hidden = host(listen_addr).is_some_and(self.overlays.is_hidden);
                hidden.extend(is_hidden.then(|| listen_addr.clone()));
                is_hidden
            }
            TransportEvent::AddressExpired { listener_id, listen_addr } => {
                self.wildcards.get_mut(listener_id).is_some_and(|hidden| hidden.remove(listen_addr))
            }
            TransportEvent::ListenerClosed { listener_id, .. } => {
                self.wildcards.remove(listener_id);
                false
            }
            _ => false,
        }
    }
}

impl<T: Transport<Error = io::Error> + Unpin> Transport for Hiding<T> {
    type Output = T::Output;
    type Error = T::Error;
    type ListenerUpgrade = T::ListenerUpgrade;
    type Dial = T::Dial;

    fn listen_on(&mut self, id: ListenerId, at: Multiaddr) -> Result<(), TransportError<T::Error>> {
        if has_two_hosts(&at) {
            return Err(TransportError::MultiaddrNotSupported(at));
        }
        let is_wildcard = host(&at).is_some_and(|ip| ip.is_unspecified());
        self.inner.listen_on(id, at)?;
        if is_wildcard {
            self.wildcards.insert(id, HashSet::new());
        }
        Ok(())
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.inner.remove_listener(id)
    }

    fn dial(&mut self, to: Multiaddr, opts: DialOpts) -> Result<T::Dial, TransportError<T::Error>> {
        if has_two_hosts(&to) {
            return Err(TransportError::MultiaddrNotSupported(to));
        }
        if self.overlays.refuses_dial(&to) {
            return Err(TransportError::Other(io::Error::other(Loop)));
        }
        self.inner.dial(to, opts)
    }

    fn poll(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<TransportEvent<T::ListenerUpgrade, T::Error>> {
        loop {
            let event = ready!(Pin::new(&mut self.inner).poll(cx));
            if !self.withholds(&event) {
                return Poll::Ready(event);
            }
        }
    }
}
