//! The transport of frames and snapshots between the members of a space. The space names the receiver by its peer id,
//! and the transport authenticates the sender.

use bytes::Bytes;
use std::fmt::Debug;
use std::path::PathBuf;
use std::time::Duration;
use synod_core::group::observer::{Fetched, Request};
use synod_core::order::Members;

/// The stream of messages in which a frame is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lane {
    /// For short frames that must not wait behind entries: heartbeats, votes and their replies.
    Urgent,
    /// For all other frames, in order.
    Normal,
}

/// A snapshot to be sent to another member.
pub struct Offer {
    /// The snapshot.
    pub file: PathBuf,
    /// The frame that follows it.
    pub frame: Bytes,
    /// Receives whether both have arrived.
    pub done: Box<dyn FnOnce(bool) + Send>,
}

/// The transport. None of its functions blocks.
pub trait Links: Debug + Send + Sync {
    /// Sends a frame. Returns false if it is known not to arrive, because the peer is not connected or its queue is
    /// full.
    fn send(&self, peer: &[u8], lane: Lane, frame: Bytes) -> bool;

    /// Announces that a frame is expected within this short time, so that the transport can poll for it.
    fn expect(&self, within: Duration) {
        let _ = within;
    }

    /// The longest recent round trip to a peer, if it is connected.
    fn round_trip(&self, peer: &[u8]) -> Option<Duration> {
        let _ = peer;
        None
    }

    /// Signs a message with this node's key. The signature is empty if it has none.
    fn sign(&self, message: &[u8]) -> Vec<u8>;

    /// Whether a peer has signed a message.
    fn is_signed_by(&self, peer: &[u8], message: &[u8], signature: &[u8]) -> bool;

    /// Sends a snapshot, then its frame.
    fn offer(&self, peer: &[u8], space: [u8; 32], offer: Offer);

    /// Sends an observer's request to a peer, and passes the result to `done` in any case.
    fn ask(&self, peer: &[u8], space: [u8; 32], request: Request, done: Done) {
        let _ = (peer, space, request);
        done(Fetched::Lost);
    }

    /// The connected peers that observe a space.
    fn observers(&self, space: [u8; 32]) -> Vec<Bytes> {
        let _ = space;
        Vec::new()
    }

    /// Whether a peer is connected.
    fn is_connected(&self, peer: &[u8]) -> bool {
        let _ = peer;
        false
    }

    /// The name of a peer, for log messages.
    fn name_of(&self, peer: &[u8]) -> String {
        synod_api::hex::hex(peer)
    }
}

/// Receives the result of an observer's request.
pub type Done = Box<dyn FnOnce(Answered) + Send>;

/// The transport of a space without other members.
#[derive(Debug)]
pub struct NoLinks;

impl Links for NoLinks {
    fn send(&self, _peer: &[u8], _lane: Lane, _frame: Bytes) -> bool {
        false
    }

    fn sign(&self, _message: &[u8]) -> Vec<u8> {
        Vec::new()
    }

    fn is_signed_by(&self, _peer: &[u8], _message: &[u8], _signature: &[u8]) -> bool {
        false
    }

    fn offer(&self, _peer: &[u8], _space: [u8; 32], offer: Offer) {
        (offer.done)(false);
    }
}

/// The result of an observer's request.
pub type Answered = Fetched<FetchedSnapshot>;

/// The file of a snapshot, and Raft's members at its position.
pub(crate) type FetchedSnapshot = (PathBuf, Members);
