//! The listeners of a running bridge, as its user lists, adds and removes them.

use crate::bridge::{Bridge, Command, Listening};
use crate::{Error, transport, websocket};
use libp2p::Multiaddr;
use libp2p::core::transport::ListenerId;
use libp2p::multiaddr::Protocol;
use std::time::Duration;
use tokio::time::timeout;

/// How long a listener may take to report its first address, or its end.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);
/// A listener on all interfaces reports their addresses one by one, and does not say which is the last.
const FURTHER_ADDRESSES_DELAY: Duration = Duration::from_millis(50);

/// Why a bridge has a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// It was started with it.
    Configured,
    /// By [`Bridge::listen`].
    Added,
    /// A relay listens for it.
    Relay,
}

/// A listener.
#[derive(Clone, Debug)]
pub struct Listener {
    /// None for a relay that has not been reached.
    pub(crate) id: Option<ListenerId>,
    /// The address that it was asked for, or that of the relay.
    pub asked: Multiaddr,
    /// Why it is there.
    pub origin: Origin,
    /// Where it is reached.
    pub addresses: Vec<Multiaddr>,
}

impl Listener {
    pub(crate) fn new(id: Option<ListenerId>, asked: Multiaddr, origin: Origin) -> Self {
        Self { id, asked, origin, addresses: Vec::new() }
    }

    /// Returns the address that was asked for, with the port that the system has assigned.
    pub fn with_port(&self) -> Multiaddr {
        let is_port = |part: &Protocol<'_>| matches!(part, Protocol::Tcp(_) | Protocol::Udp(_));
        let port = self.addresses.first().and_then(|address| address.iter().find(is_port));
        let parts = self.asked.iter();
        parts.map(|part| port.clone().filter(|_| is_port(&part)).unwrap_or(part)).collect()
    }
}

impl Listening {
    pub(crate) fn listener(&mut self, id: ListenerId) -> Option<&mut Listener> {
        self.listeners.iter_mut().find(|listener| listener.id == Some(id))
    }

    fn get(&self, id: Option<ListenerId>) -> Option<&Listener> {
        self.listeners.iter().find(|listener| listener.id == id)
    }
}

/// Checks that the transports can listen on an address.
pub(crate) fn check(
    address: &Multiaddr,
    is_private: bool,
    has_certificate: bool,
) -> Result<(), Error> {
    if is_private && transport::is_quic(address) {
        return Err(Error::QuicInPrivate(address.clone()));
    }
    if !has_certificate && websocket::is_secure(address) {
        let why = "it takes a certificate: give --listen-cert and --listen-key".to_owned();
        return Err(Error::Listen { address: address.clone(), why });
    }
    Ok(())
}

impl Bridge {
    /// Returns the listeners, and the relays that are still to be asked.
    pub async fn listeners(&self) -> Vec<Listener> {
        self.request(Command::Listeners).await.unwrap_or_default()
    }

    /// Listens on a further address. Returns the listener once it has its addresses.
    ///
    /// # Errors
    /// If the address is taken, is not one of this host, or no transport listens on such addresses.
    pub async fn listen(&self, address: Multiaddr) -> Result<Listener, Error> {
        let failed = |why: &str| Error::Listen { address: address.clone(), why: why.to_owned() };
        let opened = self.request(|reply| Command::Listen(address.clone(), reply)).await;
        let opened = opened.ok_or_else(|| failed("the bridge has ended"))??;
        let mut listening = self.listening.clone();
        let has_reported =
            |all: &Listening| all.get(opened.id).is_none_or(|it| !it.addresses.is_empty());
        let _ = timeout(REPORT_TIMEOUT, listening.wait_for(has_reported)).await;
        if crate::links::ip(&address).is_some_and(|ip| ip.is_unspecified()) {
            tokio::time::sleep(FURTHER_ADDRESSES_DELAY).await;
        }
        let listener = listening.borrow().get(opened.id).cloned();
        if let Some(listener) = listener.filter(|listener| !listener.addresses.is_empty()) {
            return Ok(listener);
        }
        self.stop_listening(&opened).await;
        Err(failed("this host has no such address"))
    }

    /// Closes a listener, and waits until its addresses are gone.
    pub async fn stop_listening(&self, listener: &Listener) {
        let Some(id) = listener.id else { return };
        if self.commands.send(Command::StopListening(id)).await.is_ok() {
            let mut listening = self.listening.clone();
            let closed = listening.wait_for(|all| all.get(listener.id).is_none());
            let _ = timeout(REPORT_TIMEOUT, closed).await;
        }
    }
}
