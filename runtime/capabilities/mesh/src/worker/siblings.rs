//! All data planes of a node.

use super::shared::{HandedOver, Shared, Stray};
use parking_lot::Mutex;
use std::net::SocketAddr;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Weak};
use synod_bridge::PeerId;
use synod_capability::{Message, Recipient};
use synod_net::Place;

/// The planes whose threads run, and the recipient of their messages.
#[derive(Clone, Debug, Default)]
pub(crate) struct Siblings {
    planes: Arc<Mutex<Vec<Arc<Shared>>>>,
    recipient: Arc<Mutex<Option<Weak<dyn Recipient>>>>,
}

impl Siblings {
    pub(super) fn add(&self, shared: &Arc<Shared>) {
        self.planes.lock().push(Arc::clone(shared));
    }

    pub(super) fn remove(&self, shared: &Arc<Shared>) {
        self.planes.lock().retain(|one| !Arc::ptr_eq(one, shared));
    }

    /// Where networks share a port, the kernel gives what comes from one host to one of their sockets, whichever network
    /// it is for. That one hands over what is not for it.
    pub(super) fn hand_over(&self, by: &Arc<Shared>, from: SocketAddr, datagram: &[u8]) {
        let (datagram, drops) = (datagram.to_vec(), by.drops.clone());
        let stray = Arc::new(Stray { from, datagram, drops, is_taken: AtomicBool::new(false) });
        let all = self.planes.lock();
        let others = all.iter().filter(|one| one.port == by.port && !Arc::ptr_eq(one, by));
        others.for_each(|one| one.take_over(HandedOver::Stray(Arc::clone(&stray))));
    }

    /// Whether a node is in a private network with this one.
    pub(crate) fn has_member(&self, peer: PeerId) -> bool {
        let all = self.planes.lock();
        all.iter().any(|one| one.is_network && one.post.lock().key_of(peer).is_some())
    }

    /// The first plane with a path of UDP to a node, and the room in a packet on it.
    fn towards(&self, peer: PeerId) -> Option<(Arc<Shared>, usize)> {
        let all = self.planes.lock();
        all.iter().find_map(|one| Some((Arc::clone(one), one.post.lock().room(peer)?)))
    }

    pub(crate) fn room(&self, to: PeerId) -> Option<usize> {
        self.towards(to).map(|(_, room)| room)
    }

    pub(crate) fn send(&self, to: PeerId, messages: Vec<Message>) {
        match self.towards(to) {
            Some((plane, _)) => plane.send(to, messages),
            None => messages.into_iter().for_each(Message::discard),
        }
    }

    pub(crate) fn deliver_to(&self, recipient: Weak<dyn Recipient>) {
        *self.recipient.lock() = Some(recipient);
    }

    pub(super) fn deliver(&self, from: &Place, messages: &[Vec<u8>]) {
        let recipient = self.recipient.lock().as_ref().and_then(Weak::upgrade);
        if let Some(recipient) = recipient {
            recipient.receive(from, messages);
        }
    }
}
