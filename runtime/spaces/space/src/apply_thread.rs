//! The thread that drives the [`Applier`]: it applies commands, publishes the changes, answers readers of the state,
//! and writes snapshots in small steps between commands.
//!
//! If it is idle, the order thread applies small batches by itself, and readers look up a few facts by themselves. That saves
//! wake-ups.

mod driver;
mod images;
mod inline;
mod packer;

use super::clock;
use super::fatal::{exit_on_panic, fatal};
use super::mailbox::{Receiver, Sender};
use super::sharing::PackOrder;
pub(super) use driver::{ApplyDriver, Report};
pub(super) use inline::{peek, try_apply};
use packer::Packer;
use std::sync::mpsc::{RecvTimeoutError, TryRecvError};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};
use synod_core::apply::State;
use synod_core::group::Place;
use synod_core::kb::catch_damage;
use synod_core::member::{Applier, ApplierDriver, ApplierInput};
use synod_core::order::Position;
use synod_core::snapshot::SnapshotError;
use synod_store::snapshots::{SNAPSHOT_BYTES, Saved, has_many_commands};
use tokio::sync::oneshot;

/// How long the thread writes a snapshot before it checks for commands.
const SNAPSHOT_STEP: Duration = Duration::from_millis(1);

/// An input of the thread.
pub(super) enum ApplyInput {
    /// An input of the applier.
    Member(ApplierInput),
    /// Pass the state to a function. The function is dropped while the state has half of an entry.
    Inspect(Box<dyn FnOnce(&mut State) + Send>),
    /// Pass all of the replica to a function.
    Call(Box<dyn FnOnce(&mut Replica) + Send>),
    /// Take a snapshot, unless there is one of this index or later. [`Snapshots`](synod_store::snapshots::Snapshots)
    /// publishes it.
    Snapshot { at_least: u64 },
    /// Take a snapshot, if this one that cannot be read is still the newest.
    ReplaceSnapshot { damaged: Arc<Saved>, error: SnapshotError },
    /// Call a function when this entry has been applied.
    NotifyApplied { entry: u64, notify: Notify },
    /// Return the log position of the state.
    Place(oneshot::Sender<Place>),
    /// Take a snapshot if the last one is too old to remove what need not be kept.
    SnapshotIfDue,
    /// Check what is to be done, because another thread has applied commands or found damage.
    Wake,
    /// Stop the thread.
    Stop,
}

/// Receives the index of the space.
pub(super) type Notify = Box<dyn FnOnce(u64) + Send>;

impl From<ApplierInput> for ApplyInput {
    fn from(input: ApplierInput) -> Self {
        Self::Member(input)
    }
}

/// The lock of `std`, since a panic while a command is applied leaves a state that nobody may use.
pub(crate) type LockedReplica = Mutex<Replica>;

pub(super) struct ApplyThread {
    /// Locked only while there is something to do, so that the order thread can apply commands, too.
    pub(super) replica: Arc<LockedReplica>,
    pub(super) inputs: Receiver<ApplyInput>,
    /// Those of the packer, until it is started.
    pub(super) orders: Option<Receiver<PackOrder>>,
}

/// The state of a space, and what depends on its progress.
pub(super) struct Replica {
    pub(super) applier: Applier,
    pub(super) driver: ApplyDriver,
    /// Sends to the apply thread.
    pub(super) to_self: Sender<ApplyInput>,
    /// Functions to call when an entry has been applied.
    pub(super) waiting: Vec<(u64, Notify)>,
}

impl ApplyThread {
    pub(super) fn run(mut self) {
        let (packer, orders) = (Packer::new(&lock(&self.replica)), self.orders.take());
        let pack = move || {
            exit_on_panic("pack", || {
                if let Some(orders) = orders {
                    packer.run(orders)
                }
            })
        };
        let packer = std::thread::Builder::new().name("pack".to_owned()).spawn(pack);
        let packer = packer.unwrap_or_else(|e| fatal(&format!("a thread cannot be started: {e}")));
        self.serve();
        drop(self.inputs);
        let mut replica = lock(&self.replica);
        drop(replica.driver.sharing.orders.send(PackOrder::Stop));
        drop(packer.join());
        replica.driver.sharing.is_pending.send_replace(false);
        replica.write_last_image();
        replica.driver.snapshots.images().sweep();
    }

    fn serve(&mut self) {
        loop {
            let Some(input) = self.next_input() else { continue };
            let mut replica = lock(&self.replica);
            let before = replica.applier.through();
            let mut stop = replica.handle(input);
            while let (false, Ok(input)) = (stop, self.inputs.try_recv()) {
                stop = replica.handle(input);
                if replica.applier.through().index > before.index {
                    // Report the progress of several inputs together, but before the order thread runs out of work.
                    break;
                }
            }
            replica.report_progress(before);
            if stop {
                return;
            }
            // A snapshot that is being written is not replaced. Otherwise none would be finished under load.
            let can_begin = !replica.driver.is_writing() && !replica.applier.is_wrong();
            if can_begin && replica.is_snapshot_due() {
                replica.begin_snapshot();
            }
            if replica.driver.since_image as u64 >= SNAPSHOT_BYTES {
                replica.write_image(&[]);
            }
            replica.write_snapshot();
        }
    }

    /// Waits for the next input. `None` if the thread has done something else meanwhile.
    fn next_input(&mut self) -> Option<ApplyInput> {
        let wait = lock(&self.replica).wait();
        let received = match wait {
            Wait::Forever => self.inputs.recv().map_err(|_| RecvTimeoutError::Disconnected),
            Wait::AtMost(timeout) => self.inputs.recv_timeout(timeout),
            Wait::WhileWriting => match self.inputs.try_recv() {
                Err(TryRecvError::Empty) if lock(&self.replica).write_snapshot() => return None,
                // The disk is slower than the snapshot.
                Err(TryRecvError::Empty) => self.inputs.recv_timeout(SNAPSHOT_STEP),
                Err(TryRecvError::Disconnected) => Err(RecvTimeoutError::Disconnected),
                Ok(input) => Ok(input),
            },
        };
        match received {
            Ok(input) => Some(input),
            Err(RecvTimeoutError::Disconnected) => Some(ApplyInput::Stop),
            Err(RecvTimeoutError::Timeout) => {
                lock(&self.replica).tick();
                None
            }
        }
    }
}

/// How long to wait for the next input.
enum Wait {
    Forever,
    AtMost(Duration),
    /// Write a snapshot instead.
    WhileWriting,
}

fn lock(replica: &Mutex<Replica>) -> MutexGuard<'_, Replica> {
    replica.lock().unwrap_or_else(|_| poisoned())
}

/// Ends the process, because the state may contain half of a command.
fn poisoned() -> ! {
    fatal("a thread has panicked while it applied a command")
}

impl Replica {
    /// The index of the space, if this entry has been applied.
    pub(super) fn index_after(&self, entry: u64) -> Option<u64> {
        (self.applier.through().index >= entry).then(|| self.applier.state().index())
    }

    fn wait(&self) -> Wait {
        if self.driver.is_writing() {
            return Wait::WhileWriting;
        }
        let timeout = self.applier.poll_timeout().map(|at| at.since(clock::now()));
        timeout.map_or(Wait::Forever, Wait::AtMost)
    }

    fn tick(&mut self) {
        if !self.driver.is_writing() {
            self.applier.tick(&mut self.driver);
        }
    }

    fn is_snapshot_due(&self) -> bool {
        let ApplyDriver { shared, snapshot_size, snapshot_index, .. } = &self.driver;
        self.applier.since_snapshot() as u64
            >= shared.retention.snapshot_distance(*snapshot_size as u64)
            || has_many_commands(*snapshot_index, self.applier.state().index(), || *snapshot_size)
    }

    fn begin_snapshot(&mut self) {
        self.applier.begin_snapshot(&mut self.driver);
    }

    fn replace_snapshot(&mut self, damaged: &Arc<Saved>, error: SnapshotError) {
        let snapshots = &self.driver.snapshots;
        if !self.driver.is_writing() {
            // The end of a snapshot may be on its way to the disk.
            snapshots.settle();
        }
        if !snapshots.newest().is_some_and(|newest| Arc::ptr_eq(&newest, damaged)) {
            return;
        }
        snapshots.note_damage(damaged, error);
        if !self.driver.is_writing() && !self.applier.is_wrong() {
            self.begin_snapshot();
        }
    }

    /// Continues the snapshot for a moment, if one is being written. Returns false if the disk is not ready.
    fn write_snapshot(&mut self) -> bool {
        self.driver.write_snapshot(self.applier.state_mut(), Instant::now() + SNAPSHOT_STEP)
    }

    /// Notifies those that wait for an entry, and the order thread. `before` is the last entry that was reported.
    fn report_progress(&mut self, before: Position) {
        let (through, index) = (self.applier.through().index, self.applier.state().index());
        if through > before.index {
            for (_, notify) in self.waiting.extract_if(.., |(entry, _)| *entry <= through) {
                notify(index);
            }
        }
        let is_closing = self.driver.shared.is_closing();
        self.applier.applied(&mut self.driver, before, is_closing);
    }

    /// Handles an input. Returns whether the thread is to stop.
    fn handle(&mut self, input: ApplyInput) -> bool {
        self.repair();
        // The table's alarm has noted the damage, so the next repair finds it.
        let stops = catch_damage(|| self.carry_out(input)).unwrap_or(false);
        if !stops {
            self.repair();
        }
        stops
    }

    fn carry_out(&mut self, input: ApplyInput) -> bool {
        match input {
            ApplyInput::Member(input) => self.applier.handle(&mut self.driver, input),
            ApplyInput::Inspect(_) if self.applier.is_torn() => {}
            ApplyInput::Inspect(inspect) => inspect(self.applier.state_mut()),
            ApplyInput::Snapshot { at_least } => {
                if !self.applier.is_wrong() && !self.driver.has_snapshot(at_least) {
                    self.begin_snapshot();
                }
            }
            ApplyInput::ReplaceSnapshot { damaged, error } => {
                self.replace_snapshot(&damaged, error)
            }
            ApplyInput::NotifyApplied { entry, notify } => match self.index_after(entry) {
                Some(index) => notify(index),
                None => self.waiting.push((entry, notify)),
            },
            ApplyInput::Place(reply) => drop(reply.send(self.applier.place())),
            ApplyInput::SnapshotIfDue => {
                if !self.applier.is_wrong()
                    && self.driver.is_snapshot_due_by_age(self.applier.state())
                {
                    self.begin_snapshot();
                }
            }
            ApplyInput::Call(call) => call(self),
            ApplyInput::Wake => {}
            ApplyInput::Stop => return true,
        }
        false
    }

    /// Rebuilds the state if it is wrong, or if its files are damaged. This waits for the order thread.
    fn repair(&mut self) {
        let images = Arc::clone(self.driver.snapshots.images());
        if images.needs_rebuild() {
            self.applier.note_damage(&mut self.driver);
            images.note_rebuild();
        }
        while self.applier.needs_repair() {
            self.applier.repair(&mut self.driver);
        }
    }
}
