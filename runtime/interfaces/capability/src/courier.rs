//! Messages to other nodes as UDP datagrams, on the paths that private networks use.

use axum::body::Bytes;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use synod_bridge::PeerId;
use synod_net::{Net, Place};

/// Bytes of a message, at most.
pub const MAX_MESSAGE_BYTES: usize = 66 << 10;

/// Carries messages, authenticated and encrypted. Each arrives whole and at most once, or is lost.
pub trait Courier: Send + Sync {
    /// Sets who gets the messages that arrive.
    fn deliver_to(&self, recipient: Weak<dyn Recipient>);

    /// Looks for a path to a node for as long as the result is held. The other node has to do the same.
    fn keep_path(self: Arc<Self>, net: &Arc<Net>, to: &Place) -> Arc<()>;

    /// The bytes of a message that fit into one packet to a peer. `None` while there is no path.
    fn room(&self, to: PeerId) -> Option<usize>;

    /// Sends messages as soon as the path has capacity for them. Never blocks.
    fn send(&self, to: PeerId, messages: Vec<Message>);
}

/// The receiver of a [`Courier`]'s messages.
pub trait Recipient: Send + Sync {
    /// Takes messages that have arrived together. Called on a thread that carries packets, so it must not block.
    fn receive(&self, from: &Place, messages: &[Vec<u8>]);
}

/// A message to send.
#[derive(Clone, Debug, Default)]
pub struct Message {
    /// Its content.
    pub bytes: Bytes,
    /// What becomes of it on a congested path.
    pub priority: Priority,
    /// A counter, and what is added to it if the message is dropped before it has left this host.
    pub drops: Option<(Arc<AtomicU64>, u64)>,
}

/// How a message waits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Priority {
    /// In its turn, until it is too late.
    #[default]
    Normal,
    /// In its turn, however long that takes.
    Kept,
    /// Before the others.
    Urgent,
}

impl Message {
    /// Drops the message, and counts that.
    pub fn discard(self) {
        if let Some((counter, weight)) = self.drops {
            counter.fetch_add(weight, Ordering::Relaxed);
        }
    }
}
