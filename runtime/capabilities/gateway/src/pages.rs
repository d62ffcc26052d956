//! The hosts of all open pages: which identity and addresses each gets, and how they find each other.

use parking_lot::{Mutex, MutexGuard};
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use synod_bridge::raw::{Host, Incoming, Key, Listen};
use synod_bridge::{Multiaddr, PeerId, Protocol};
use synod_capability::site::max_files;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::timeout;

/// The most pages that are open.
pub(crate) const MAX_PAGES: usize = 1024;
/// The files of a host: two listeners, a watch of the interfaces for each, and a connection.
const FILES_OF_HOST: usize = 5;
/// How long a page waits for another one with its key to close, as that does when it is loaded again.
const KEY_TIMEOUT: Duration = Duration::from_secs(1);

/// What the hosts of a gateway have in common.
#[derive(Debug, Default)]
pub(crate) struct HostOptions {
    /// Where they listen; any free ports if it is empty.
    pub(crate) listen: Vec<Multiaddr>,
    /// The key for a page that brings none.
    pub(crate) key: Option<Key>,
    /// Whether they listen through relays only.
    pub(crate) is_hidden: bool,
}

/// Peers that are relays for a host, and their addresses.
pub(crate) type Relays = Arc<[(PeerId, Multiaddr)]>;

#[derive(Debug)]
pub(crate) struct Pages {
    options: HostOptions,
    /// The identities that are in use, with their hosts once those have started.
    hosts: Mutex<HashMap<PeerId, Option<Host>>>,
    closed: Notify,
    /// Room for hosts: a quarter of the files that the process may open. The sockets of pages may take half.
    room: Arc<Semaphore>,
    pub(crate) slots: Arc<Semaphore>,
}

/// The use of an identity by a page.
#[derive(Debug)]
pub(crate) struct Claim {
    pages: Arc<Pages>,
    pub(crate) key: Key,
    room: Option<OwnedSemaphorePermit>,
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.pages.hosts().remove(&self.key.id());
        self.pages.closed.notify_waiters();
    }
}

impl Pages {
    pub(crate) fn new(options: HostOptions) -> Arc<Self> {
        let slots = Arc::new(Semaphore::new(MAX_PAGES));
        let room = Arc::new(Semaphore::new(MAX_PAGES.min(max_files() / 4 / FILES_OF_HOST)));
        Arc::new(Self { options, hosts: Mutex::default(), closed: Notify::new(), room, slots })
    }

    pub(crate) fn count(&self) -> usize {
        MAX_PAGES - self.slots.available_permits()
    }

    pub(crate) fn are_public(&self) -> bool {
        !self.options.is_hidden
    }

    /// Starts the host of a page, with the key and port that it asks for.
    pub(crate) async fn start(
        self: &Arc<Self>,
        key: &str,
        port: u16,
        relays: Relays,
    ) -> Result<(Claim, Host, mpsc::Receiver<Incoming>), String> {
        let key = if key.is_empty() { self.options.key.clone() } else { Some(Key::parse(key)?) };
        let claimed = match key {
            Some(key) => timeout(KEY_TIMEOUT, self.claim(key)).await.ok(),
            None => None,
        };
        // Tabs share what their pages store, and two hosts with one key could not reach each other.
        let mut claim = match claimed {
            Some(claim) => claim,
            None => self.claim(Key::generate()).await,
        };
        let full = "the gateway has no file descriptors left for another page: close a page, or \
            raise its `ulimit -n`";
        claim.room = Some(Arc::clone(&self.room).try_acquire_owned().map_err(|_| full)?);
        let (host, incoming) =
            Host::start(&claim.key, &self.listen(port), relays).map_err(|e| e.to_string())?;
        self.hosts().insert(host.id(), Some(host.clone()));
        Ok((claim, host, incoming))
    }

    /// Returns the addresses of another page's host.
    pub(crate) async fn addresses_of(&self, peer: &PeerId) -> Vec<Multiaddr> {
        let host = self.hosts().get(peer).cloned().flatten();
        match host {
            Some(host) => host.addresses().await,
            None => Vec::new(),
        }
    }

    /// Waits until no other page has a key.
    async fn claim(self: &Arc<Self>, key: Key) -> Claim {
        loop {
            let closed = self.closed.notified();
            if let Entry::Vacant(free) = self.hosts().entry(key.id()) {
                free.insert(None);
                return Claim { pages: Arc::clone(self), key, room: None };
            }
            closed.await;
        }
    }

    fn listen(&self, port: u16) -> Vec<Listen> {
        if self.options.is_hidden {
            return Vec::new();
        }
        let any = Multiaddr::from(Ipv4Addr::UNSPECIFIED);
        let default =
            [any.clone().with(Protocol::Tcp(0)), any.with(Protocol::Udp(0)).with(Protocol::QuicV1)];
        let all = if self.options.listen.is_empty() { &default[..] } else { &self.options.listen };
        let listen = |address: &Multiaddr| {
            // A port of UDP stays taken for a while after its page has gone.
            let may_move = port == 0 || address.iter().any(|part| matches!(part, Protocol::Udp(_)));
            let address = address.iter().map(|part| match part {
                Protocol::Tcp(_) if port != 0 => Protocol::Tcp(port),
                Protocol::Udp(_) if port != 0 => Protocol::Udp(port),
                other => other,
            });
            Listen { address: address.collect(), may_move }
        };
        all.iter().map(listen).collect()
    }

    fn hosts(&self) -> MutexGuard<'_, HashMap<PeerId, Option<Host>>> {
        self.hosts.lock()
    }
}
