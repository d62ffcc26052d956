//! Sends a tunnel's frames and signals by UDP, through the node's [`Courier`].

use super::key::Proof;
use super::signal::{Kind, Signal};
use bytes::Bytes;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use synod_bridge::PeerId;
use synod_capability::{Courier, MAX_MESSAGE_BYTES, Message, Priority};
use synod_net::{Net, Place};
use synod_udp_shim::tunnel::{MAX_SINGLE_BYTES, split_frame};

const _: () = assert!(MAX_SINGLE_BYTES <= MAX_MESSAGE_BYTES);

/// A tunnel's use of the courier.
#[derive(Clone)]
pub(super) struct Udp {
    pub(super) courier: Arc<dyn Courier>,
    pub(super) tunnel: String,
    pub(super) is_box: bool,
    pub(super) proof: Option<Proof>,
}

/// The path to one peer, which the courier keeps up while this exists.
#[derive(Clone)]
pub(super) struct UdpPath {
    udp: Udp,
    peer: PeerId,
    _lease: Arc<()>,
}

impl std::fmt::Debug for UdpPath {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("UdpPath").field("peer", &self.peer).finish_non_exhaustive()
    }
}

impl Udp {
    pub(super) fn path_to(&self, net: &Arc<Net>, place: &Place) -> UdpPath {
        let lease = Arc::clone(&self.courier).keep_path(net, place);
        UdpPath { udp: self.clone(), peer: place.peer, _lease: lease }
    }

    pub(super) fn signal(&self, to: PeerId, kind: Kind) {
        let signal = Signal { kind, is_box: self.is_box, proof: self.proof, tunnel: &self.tunnel };
        let bytes = signal.encode().into();
        self.courier.send(to, vec![Message { bytes, priority: Priority::Urgent, drops: None }]);
    }
}

impl UdpPath {
    pub(super) fn ask(&self) {
        self.udp.signal(self.peer, Kind::Question);
    }

    /// The bytes that fit into a packet, while the path works.
    pub(super) fn room(&self) -> Option<usize> {
        self.udp.courier.room(self.peer)
    }

    /// Sends a frame in parts that fit into `room`, so that a lost packet costs only the datagrams in it.
    pub(super) fn send(&self, frame: Bytes, datagrams: u64, room: usize, dropped: &Arc<AtomicU64>) {
        let message = |bytes: Bytes, datagrams: u64| Message {
            bytes,
            // A box's notice counts as no datagram. Later datagrams depend on it, and those that it overtook would seem stale.
            priority: if datagrams == 0 { Priority::Kept } else { Priority::Normal },
            drops: Some((Arc::clone(dropped), datagrams)),
        };
        let messages = match frame.len() <= room || datagrams <= 1 {
            true => vec![message(frame, datagrams)],
            false => {
                let parts = split_frame(&frame, room).unwrap_or_default().into_iter();
                parts
                    .map(|part| {
                        let datagrams = part.len() as u64;
                        message(part.into_vec().into(), datagrams)
                    })
                    .collect()
            }
        };
        self.udp.courier.send(self.peer, messages);
    }
}
