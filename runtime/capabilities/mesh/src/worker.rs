//! The thread of a data plane, which carries packets between its sockets, its device and its channels.

mod carrier;
mod output;
mod shared;
mod siblings;

use super::plane::{Drops, Key, Plane};
use super::post::Post;
use super::socket::Batch;
use super::sockets::Sockets;
use carrier::Carrier;
use output::Outlets;
pub(crate) use output::{Interface, Outgoing};
use parking_lot::{Mutex, MutexGuard};
use rustix::event::{EventfdFlags, eventfd};
use shared::{HandedOver, Shared};
pub(crate) use siblings::Siblings;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Instant;
use synod_api::clock::unix_micros;
use synod_net::Place;
use synod_udp_shim::network::LocalAddresses;

/// A data plane that runs. Dropping it closes the device, and waits for that.
#[derive(Debug)]
pub(crate) struct Worker {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

impl Worker {
    /// Starts the thread.
    pub(crate) fn start(
        plane: Plane,
        interface: Option<Interface>,
        batch: Batch,
        siblings: Siblings,
    ) -> io::Result<Self> {
        let (drops, port, post) = (plane.drops(), batch.port(), Post::new(batch.capacity()));
        let (is_network, sockets) = (interface.is_some(), Sockets::new(batch));
        let outlets = Outlets { sockets, interface, channels: Vec::new(), drops: drops.clone() };
        let shared = Arc::new(Shared {
            outlets: Mutex::new(outlets),
            plane: Mutex::new(plane),
            post: Mutex::new(post),
            handed_over: Mutex::default(),
            wake: eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?,
            is_changed: AtomicBool::new(false),
            is_over: AtomicBool::new(false),
            is_network,
            port,
            drops,
        });
        let own = Arc::clone(&shared);
        let thread = thread::Builder::new().name("private-net".to_owned()).spawn(move || {
            siblings.add(&own);
            Carrier::new(Arc::clone(&own), siblings.clone()).run();
            siblings.remove(&own);
            // A sender may hold the rest for another moment.
            own.outlets.lock().interface = None;
        })?;
        Ok(Self { shared, thread: Some(thread) })
    }

    /// Whether the device was removed by somebody else.
    pub(crate) fn has_ended(&self) -> bool {
        self.thread.as_ref().is_none_or(JoinHandle::is_finished)
    }

    /// Hands over a datagram that has come by a stream.
    pub(crate) fn deliver(&self, datagram: Vec<u8>) {
        self.shared.take_over(HandedOver::Streamed(datagram));
    }

    pub(crate) fn drops(&self) -> &Drops {
        &self.shared.drops
    }

    pub(crate) fn port(&self) -> u16 {
        self.shared.port
    }

    /// Reads the sessions with the peers.
    pub(crate) fn plane(&self) -> MutexGuard<'_, Plane> {
        self.shared.plane()
    }

    /// Changes them, and has the consequences sent.
    pub(crate) fn change(&self, with: impl FnOnce(&mut Plane)) {
        with(&mut self.shared.plane());
        self.shared.tick_now();
    }

    /// Sets the peers that are nodes, and may exchange messages with this one.
    pub(crate) fn set_nodes(&self, nodes: Vec<(Key, Place)>) {
        self.shared.post.lock().set_nodes(nodes, unix_micros());
    }

    /// Adds a [spare port](crate::sockets) to the addresses at which this node is seen, if it is behind NAT and has no
    /// direct path to one of the peers whose nodes are `connected`.
    pub(crate) fn with_spare(
        &self,
        mut outside: Vec<SocketAddr>,
        connected: &[Key],
    ) -> Vec<SocketAddr> {
        let is_router =
            |at: &SocketAddr| LocalAddresses::now().is_ok_and(|own| !own.contains(at.ip()));
        let is_blocked = connected.iter().any(|key| self.plane().seeks_direct(key));
        let router = outside.first().copied().filter(|at| is_blocked && is_router(at));
        let mut outlets = self.shared.outlets.lock();
        let port = outlets.sockets.spare_port(router.is_some(), self.drops(), Instant::now());
        outside.extend(router.zip(port).map(|(at, port)| SocketAddr::new(at.ip(), port)));
        outside
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.shared.is_over.store(true, Ordering::Release);
        self.shared.wake();
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("the thread of a private network has panicked");
        }
    }
}
