//! What a data plane's thread shares with other threads.

use super::output::Outlets;
use crate::plane::{Drops, Plane, Reason, is_data};
use crate::post::Post;
use parking_lot::{Mutex, MutexGuard};
use std::net::SocketAddr;
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use synod_bridge::PeerId;
use synod_capability::Message;

/// Datagrams that wait to be taken over.
const MAX_WAITING: usize = 4096;

/// The locks are taken in the order of the fields.
pub(super) struct Shared {
    pub(super) outlets: Mutex<Outlets>,
    pub(super) plane: Mutex<Plane>,
    pub(super) post: Mutex<Post>,
    /// What others have received for this network: by streams, and at the port that it shares with other networks.
    pub(super) handed_over: Mutex<Vec<HandedOver>>,
    /// Written when there is work for the thread.
    pub(super) wake: OwnedFd,
    /// Whether the plane is to have its tick at once.
    pub(super) is_changed: AtomicBool,
    pub(super) is_over: AtomicBool,
    pub(super) is_network: bool,
    pub(super) port: u16,
    pub(super) drops: Drops,
}

/// A datagram that others have received for a network.
pub(super) enum HandedOver {
    Streamed(Vec<u8>),
    Stray(Arc<Stray>),
}

/// A datagram that is not for the network at whose socket it has arrived. That one counts it, if no other takes it.
pub(super) struct Stray {
    pub(super) from: SocketAddr,
    pub(super) datagram: Vec<u8>,
    pub(super) drops: Drops,
    pub(super) is_taken: AtomicBool,
}

impl Drop for Stray {
    fn drop(&mut self) {
        if !*self.is_taken.get_mut() && is_data(&self.datagram) {
            self.drops.add(Reason::Unreadable, 1);
        }
    }
}

impl std::fmt::Debug for Shared {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shared").field("is_over", &self.is_over).finish_non_exhaustive()
    }
}

impl Shared {
    pub(super) fn plane(&self) -> MutexGuard<'_, Plane> {
        self.plane.lock()
    }

    /// Sends messages on the caller's thread, which saves waking another. If the plane's thread is at work, that does it.
    pub(super) fn send(&self, to: PeerId, messages: Vec<Message>) {
        let now = Instant::now();
        self.post.lock().push(to, messages, now);
        let Some(mut outlets) = self.outlets.try_lock() else { return self.wake() };
        let (mut plane, mut post) = (self.plane(), self.post.lock());
        if let Some(key) = post.key_of(to) {
            post.send(&key, &mut plane, now, &mut *outlets);
        }
        outlets.flush();
    }

    pub(super) fn take_over(&self, datagram: HandedOver) {
        let mut waiting = self.handed_over.lock();
        if waiting.len() < MAX_WAITING {
            waiting.push(datagram);
        } else if matches!(datagram, HandedOver::Streamed(_)) {
            self.drops.add(Reason::ReceiveFull, 1);
        }
        drop(waiting);
        self.tick_now();
    }

    pub(super) fn tick_now(&self) {
        self.is_changed.store(true, Ordering::Release);
        self.wake();
    }

    pub(super) fn wake(&self) {
        // It fails only if the thread is woken already.
        if let Err(e) = rustix::io::write(&self.wake, &1u64.to_ne_bytes()) {
            tracing::trace!("a private network is awake: {e}");
        }
    }
}
