//! Small jobs of the apply thread that other threads do in its place.

use super::{ApplyInput, Replica};
use std::sync::{Mutex, MutexGuard, TryLockError, Weak};
use synod_core::command::{Batch, Command};
use synod_core::member::{ApplierDriver, ApplierInput};

/// The maximum size of commands that another thread applies, in bytes. With more, two threads are faster than one.
const MAX_BYTES: usize = 4 << 10;

/// Applies committed entries if they are few and the apply thread is idle. Returns whether it did. `sent` is the last
/// entry that was sent to the apply thread.
pub(crate) fn try_apply(
    replica: &Mutex<Replica>,
    committed: &mut Vec<ApplierInput>,
    sent: u64,
) -> bool {
    if !is_small(committed) {
        return false;
    }
    let Some(mut replica) = try_lock(replica) else { return false };
    if !replica.is_idle(sent) {
        return false;
    }
    replica.apply_inline(committed);
    true
}

/// Passes the replica to a function, unless it is in use or the space is closed.
pub(crate) fn peek<T>(
    replica: &Weak<Mutex<Replica>>,
    with: impl FnOnce(&Replica) -> Option<T>,
) -> Option<T> {
    let replica = replica.upgrade()?;
    let replica = try_lock(&replica)?;
    with(&replica)
}

fn try_lock(replica: &Mutex<Replica>) -> Option<MutexGuard<'_, Replica>> {
    match replica.try_lock() {
        Ok(replica) => Some(replica),
        Err(TryLockError::Poisoned(_)) => super::poisoned(),
        Err(TryLockError::WouldBlock) => None,
    }
}

/// Whether this is at most a few commands, none of which can take long. The caller may be the thread of the network.
fn is_small(committed: &[ApplierInput]) -> bool {
    let is_routine = |batch: Batch| batch.commands.iter().all(|it| Command::is_routine(it));
    let mut bytes = 0;
    committed.iter().all(|input| match input {
        ApplierInput::Through(_) => true,
        ApplierInput::Entry(entry) => {
            bytes += entry.data.len();
            bytes <= MAX_BYTES && Batch::decode(&entry.data).is_ok_and(is_routine)
        }
        _ => false,
    })
}

impl Replica {
    /// Whether everything that was sent has been applied, and neither a repair nor a snapshot is in progress.
    fn is_idle(&self, sent: u64) -> bool {
        let Self { applier, driver, .. } = self;
        applier.through().index >= sent && !applier.is_wrong() && !driver.is_writing()
    }

    fn apply_inline(&mut self, committed: &mut Vec<ApplierInput>) {
        let (before, had_timeout) = (self.applier.through(), self.applier.poll_timeout().is_some());
        for input in committed.drain(..) {
            self.applier.handle(&mut self.driver, input);
        }
        self.report_progress(before);
        // The apply thread may be waiting without a timeout.
        let has_work = self.is_snapshot_due() || self.applier.needs_repair();
        if has_work || self.applier.poll_timeout().is_some() && !had_timeout {
            drop(self.to_self.send(ApplyInput::Wake));
        }
    }
}
