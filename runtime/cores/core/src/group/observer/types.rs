//! Inputs and outputs of the observer.

use super::wire::{Answer, Request};
use crate::apply::Membership;
use crate::group::{Head, Place};
use crate::log::Entry;
use crate::time::Time;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};

/// The position at which an observer was admitted. The log that it follows must pass through it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anchor {
    /// The position.
    pub place: Place,
    /// The peer ids of the voters there. They are trusted until the log has been applied up to the position.
    pub voters: BTreeSet<Bytes>,
}

/// What to keep on disk about the heads that have been received, so that after a restart replayed heads are recognised.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Memory {
    /// The highest generation in which a voter has signed a head.
    pub generation: u64,
    /// Heads of a voter are old if they were signed at this time or earlier, by the voter's own clock.
    pub said: BTreeMap<Bytes, u64>,
}

/// Verifies a signature: the arguments are the peer id, the message and the signature.
pub type IsSigned = dyn Fn(&[u8], &[u8], &[u8]) -> bool;

/// What the observer bases a decision on.
pub struct Context<'a> {
    /// The time.
    pub now: Time,
    /// The members, according to what has been applied.
    pub membership: &'a Membership,
    /// The last entry that has been applied.
    pub applied_entry: u64,
    /// The index of the space after that entry.
    pub applied: u64,
    /// Verifies a peer's signature.
    pub is_signed: &'a IsSigned,
}

/// Something that happened. `F` is the file of a snapshot.
#[derive(Debug)]
pub enum Input<F> {
    /// An announcement was gossiped.
    Gossip {
        /// The author, as authenticated by the transport.
        from: Bytes,
        /// The encoded announcement, decrypted.
        bytes: Bytes,
    },
    /// The connected peers have changed.
    Reachable {
        /// Other observers of the space.
        observers: Vec<Bytes>,
        /// The peers among [`super::Observer::voters`].
        voters: Vec<Bytes>,
    },
    /// A request has ended.
    Fetched {
        /// The number of the request.
        number: u64,
        /// The result.
        answer: Fetched<F>,
    },
    /// Time has passed, or more entries were applied.
    Tick,
}

/// The result of a request.
#[derive(Debug)]
pub enum Fetched<F> {
    /// An answer.
    Answer(Answer),
    /// A snapshot, whose state matches the head.
    Snapshot(Head, F),
    /// An invalid answer, with the reason.
    Bad(String),
    /// No answer.
    Lost,
}

/// Something to do.
#[derive(Debug, PartialEq, Eq)]
pub enum Action<F> {
    /// Write these entries to the log, then apply them.
    Write {
        /// The entries, which follow those in the log.
        entries: Vec<Entry>,
        /// The head that they lead to.
        head: Head,
    },
    /// Send a request to a peer, and report the result with [`Input::Fetched`] in any case.
    Fetch {
        /// The number of the request.
        number: u64,
        /// The peer.
        peer: Bytes,
        /// The request.
        request: Request,
    },
    /// Replace the state with this snapshot. The log continues after it.
    Install {
        /// The head of the snapshot.
        head: Head,
        /// The file.
        file: F,
    },
    /// Write this to disk, in place of the last one, for [`super::Observer::new`].
    Store(Memory),
    /// Report a peer that has sent something invalid. Each peer is reported once.
    Report {
        /// The peer.
        peer: Bytes,
        /// The reason.
        why: String,
    },
}

/// Why an observer cannot follow the space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// None of the voters that it knows publishes heads any more, but others do.
    UnknownVoters,
    /// The space's history differs from what the observer has applied.
    Diverged,
    /// No voter can prove that its log passes through the observer's anchor.
    Unproven,
    /// The observer is not on the space's roll.
    Removed,
}

/// How far an observer has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Status {
    /// When the observer last had everything that a voter had at the time. `None` if it never had.
    pub fresh: Option<Time>,
    /// The number of commands that it lacks, as far as it knows.
    pub lag: u64,
    /// Why it cannot follow, if so.
    pub trouble: Option<Trouble>,
}

/// Counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Valid heads.
    pub heard: u64,
    /// Refused heads and answers.
    pub refused: u64,
    /// Replayed heads.
    pub old: u64,
    /// Pieces that were fetched and written.
    pub fetched: u64,
    /// Snapshots that were installed.
    pub snapshots: u64,
}
