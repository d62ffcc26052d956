//! The I/O of a sequencer.

use super::{ApplierInput, Delivery, Event};
use crate::apply::Membership;
use crate::group::{Findings, Listed, Proposals};
use crate::level::Level;
use crate::log::Log;
use crate::log::disk::Disk;
use crate::order::{Persist, Progress};
use crate::retention::{KeptSnapshot, Retention};
use crate::time::Time;
use bytes::Bytes;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// The I/O of a [`Sequencer`](super::Sequencer).
pub trait SequencerDriver: Sized {
    /// Waits for the outcome of a proposal.
    type Pending;
    /// Waits for the answer to a request that only the leader can serve.
    type Reply;
    /// Waits for the index that a linearizable read has to see.
    type Read;
    /// The disk below the log.
    type Disk: Disk;

    /// The time since the node started.
    fn now(&self) -> Time;
    /// The time for commands, in microseconds since 1970 (UTC): see [`Clock`](crate::member::Clock).
    fn wall_clock(&self) -> u64;
    /// What this node's own clock shows.
    fn own_clock(&self) -> u64 {
        self.wall_clock()
    }
    /// The time, if it is sure enough to delete by.
    fn sure_clock(&self) -> Option<u64> {
        Some(self.wall_clock())
    }
    /// Called with what the clock of another voter shows.
    fn hear_clock(&mut self, _member: u64, _clock: u64) {}

    /// Makes builds below a level refuse the data folder. Returns whether that is on the disk.
    fn promise(&mut self, level: Level) -> bool;

    /// The members, according to what has been applied.
    fn membership(&self) -> Arc<Membership>;
    /// The last entry of Raft's log that has been applied.
    fn applied(&self) -> u64;
    /// The last index that retention may remove. The voters have agreed with this node's state there or later.
    fn removable(&self) -> u64;
    /// Passes this node's pending proposals to a function.
    fn proposals<T>(&mut self, with: impl FnOnce(&mut Proposals<Self::Pending>) -> T) -> T;

    /// The log.
    fn log(&mut self) -> &mut Log<Self::Disk>;
    /// Appends to the log without a sync. Returns false if the space is being closed.
    fn append(&mut self, persist: Persist) -> bool;
    /// Syncs the log to disk. Returns false if the space is being closed.
    fn sync(&mut self) -> bool;
    /// Announces that replies will arrive soon, because entries of this size were written or committed.
    fn expect(&mut self, _bytes: usize) {}
    /// Reads old entries, and passes them back as [`Input::Fetched`](super::Input::Fetched).
    fn fetch(&mut self, first: u64, last: u64, max_bytes: u64);

    /// The number of voters up to which learners are promoted while this node leads.
    fn target_voters(&self) -> crate::group::VoterTarget;
    /// The replicas that should have the votes, if this node is a replica of a cluster.
    fn listed(&self) -> Option<Arc<Listed>> {
        None
    }
    /// How much of the history is kept.
    fn retention(&self) -> Retention;
    /// The snapshots on the disk, newest first. `None` if they cannot be listed.
    fn snapshots(&mut self) -> Option<Vec<KeptSnapshot>>;
    /// Passes [`Input::Retain`](super::Input::Retain) back after the inputs that have arrived, because there is more to remove.
    fn retain_later(&mut self);
    /// Removes the snapshots whose index is lower than `index`.
    fn remove_snapshots_before(&mut self, index: u64) -> Result<(), String>;
    /// Called after a removal, with the first entry in the log and the snapshots that are kept.
    fn retained(&mut self, _first_entry: u64, _kept: &[KeptSnapshot]) {}

    /// Sends a frame to a peer. Returns false if the peer is not connected.
    fn send(&mut self, peer: &Bytes, urgent: bool, frame: Bytes) -> bool;
    /// The longest recent round trip to a peer, if it is connected.
    fn round_trip(&self, _peer: &[u8]) -> Option<Duration> {
        None
    }
    /// Sends the file of a snapshot and then a frame, and passes the result of [`Delivery::ended`] back.
    fn send_snapshot(&mut self, peer: &Bytes, file: &Path, frame: Bytes, delivery: Delivery);
    /// Signs a statement with this node's key. Returns nothing if it has none.
    fn sign(&self, statement: &[u8]) -> Bytes;
    /// Whether a peer has signed a statement.
    fn is_signed_by(&self, peer: &[u8], statement: &[u8], signature: &[u8]) -> bool;

    /// Queues an input for the [`Applier`](crate::member::Applier).
    fn apply(&mut self, input: ApplierInput);
    /// Lets the applier handle what is queued.
    fn flush_applied(&mut self) {}

    /// Publishes what is known of the other members.
    fn show_findings(&mut self, _: Findings) {}
    /// Reports an event.
    fn report(&mut self, event: Event<Self>);
    /// Publishes how far the other members have replicated the log, which ends at `last`, and how long each was silent.
    fn show_progress(&mut self, _: &[Progress], _last: u64, _silent: impl Fn(u64) -> Duration) {}
}
