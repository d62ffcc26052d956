//! Removes the beginning of the log that need not be kept.

use super::{Event, Sequencer, SequencerDriver};
use crate::order::{Input, SnapshotMeta};
use crate::retention::{KeptSnapshot, Retention};
use std::path::PathBuf;

/// The maximum number of segments to remove at a time. Each removal waits for the disk, and other members wait
/// meanwhile.
const MAX_REMOVED_SEGMENTS: usize = 4;

impl<D: SequencerDriver> Sequencer<D> {
    /// Handles a new snapshot of this node's state, after which the log can be cut at an older one.
    pub(super) fn snapshot_saved(
        &mut self,
        driver: &mut D,
        (meta, file): (SnapshotMeta, PathBuf),
        kept: Vec<KeptSnapshot>,
    ) {
        if self.is_repairing {
            // The snapshot was begun before the state was found to be wrong.
            return;
        }
        let (snapshot, first_index) = (meta.clone(), driver.log().first_index());
        self.snapshot = Some((meta, file));
        self.order.handle(driver.now(), Input::Compacted { snapshot, first_index });
        self.kept = kept;
        if driver.retention() != Retention::Everything {
            driver.log().roll();
        }
        self.retain(driver);
    }

    /// Reads the list of snapshots again, after it has changed.
    pub fn refresh_snapshots(&mut self, driver: &mut D) {
        self.kept = driver.snapshots().unwrap_or_else(|| std::mem::take(&mut self.kept));
        let first = driver.log().first_index();
        driver.retained(first, &self.kept);
    }

    /// Removes snapshots and segments of the log that need not be kept.
    pub(super) fn retain(&mut self, driver: &mut D) {
        let Some((newest, _)) = self.snapshot.clone() else { return };
        // A snapshot from the leader that Raft has not used yet is ahead of this log.
        let is_own = |kept: &&KeptSnapshot| kept.raft_index <= newest.position.index;
        let kept: Vec<KeptSnapshot> = self.kept.iter().filter(is_own).copied().collect();
        // At the time 0, nothing is old.
        let now = driver.sure_clock().unwrap_or(0);
        let (last, retention) = (driver.removable(), driver.retention());
        let log = driver.log();
        let Some(cut) = retention.cut(now, &kept, last, |index| log.bytes_after(index)) else {
            return;
        };
        // The snapshots first, because they are of no use without the log after them.
        if kept.last().is_some_and(|oldest| oldest.index < cut.index) {
            if let Err(e) = driver.remove_snapshots_before(cut.index) {
                let why = format!("retention cannot remove old snapshots: {e}");
                return driver.report(Event::Warning(why));
            }
            self.kept.retain(|kept| kept.index >= cut.index);
        }
        match driver.log().compact_at_most(cut.raft_index, MAX_REMOVED_SEGMENTS) {
            Ok(0) => {}
            Ok(removed) => {
                let first_index = driver.log().first_index();
                let compacted = Input::Compacted { snapshot: newest, first_index };
                self.order.handle(driver.now(), compacted);
                if removed == MAX_REMOVED_SEGMENTS {
                    driver.retain_later();
                }
            }
            Err(e) => {
                let why = format!("retention cannot remove the old part of the log: {e}");
                driver.report(Event::Warning(why));
            }
        }
        let first = driver.log().first_index();
        driver.retained(first, &self.kept);
    }
}
