//! The snapshots of a member. The newest is sent to members that lag behind or have a wrong state, received ones wait until
//! Raft uses them, and older ones decide how much of the log may be removed. None is offered while the member's own state is
//! wrong, since they may be wrong, too. The caller reports each snapshot that is saved or received, and each repair.

use super::{ApplierInput, Delivery, Event, SequencerDriver};
use crate::group::{ReceivedSnapshots, StateAnswer};
use crate::log;
use crate::order::{Input, Order, SnapshotMeta};
use crate::retention::{KeptSnapshot, Retention};
use bytes::Bytes;
use std::path::{Path, PathBuf};

/// The maximum number of segments to remove at a time. Each removal waits for the disk, and other members wait
/// meanwhile.
const MAX_REMOVED_SEGMENTS: usize = 4;

pub(super) struct Snapshots {
    /// The newest snapshot that can be sent to members.
    newest: Option<(SnapshotMeta, PathBuf)>,
    /// Snapshots from other members that Raft has not used yet.
    received: ReceivedSnapshots<PathBuf>,
    /// All snapshots on disk, newest first.
    kept: Vec<KeptSnapshot>,
    /// Whether the state is being rebuilt.
    is_repairing: bool,
    /// Whether a snapshot is being sent to a member with a wrong state. Only one is sent at a time.
    is_sending_state: bool,
}

impl Snapshots {
    pub(super) fn new(newest: Option<(SnapshotMeta, PathBuf)>) -> Self {
        Self {
            newest,
            received: ReceivedSnapshots::default(),
            kept: Vec::new(),
            is_repairing: false,
            is_sending_state: false,
        }
    }

    pub(super) fn newest(&self) -> Option<&SnapshotMeta> {
        self.newest.as_ref().map(|(meta, _)| meta)
    }

    /// Returns the file of a snapshot, if that is the one to send.
    pub(super) fn file_of(&self, meta: &SnapshotMeta) -> Option<&Path> {
        self.newest.as_ref().filter(|(known, _)| known == meta).map(|(_, file)| &**file)
    }

    pub(super) fn set_repairing(&mut self, is_repairing: bool) {
        self.is_repairing = is_repairing;
        if is_repairing {
            // The snapshot may be wrong, too.
            self.newest = None;
        }
    }

    pub(super) fn receive(&mut self, meta: SnapshotMeta, file: PathBuf) {
        self.received.push(meta, file);
    }

    /// Replaces the log and the state with a received snapshot. Returns whether that has succeeded.
    pub(super) fn install(
        &mut self,
        driver: &mut impl SequencerDriver,
        wanted: &SnapshotMeta,
    ) -> bool {
        let SnapshotMeta { position: at, members } = wanted.clone();
        let Some(file) = self.received.take(at) else {
            let why = "the file of a snapshot that Raft has taken is not there";
            driver.report(Event::Fatal(why.to_owned()));
            return false;
        };
        if let Err(e) = driver.log().install(log::Position { term: at.term, index: at.index }) {
            let why = format!("the log does not go on behind a snapshot: {e}");
            driver.report(Event::Fatal(why));
            return false;
        }
        driver.apply(ApplierInput::Install { file: file.clone(), at, members });
        self.newest = Some((wanted.clone(), file));
        self.refresh(driver);
        true
    }

    /// Sends the newest snapshot to a member whose state is wrong, if its log can continue it. Otherwise takes a newer
    /// one for the member's next request. `frame` follows the snapshot.
    pub(super) fn send_state(
        &mut self,
        driver: &mut impl SequencerDriver,
        peer: &Bytes,
        first: u64,
        frame: Bytes,
    ) {
        let is_busy = self.is_repairing || self.is_sending_state;
        let newest = self.newest.as_ref().map(|(meta, _)| meta.position.index);
        match (StateAnswer::to(first, newest, is_busy), &self.newest) {
            (StateAnswer::Send, Some((_, file))) => {
                self.is_sending_state = true;
                driver.send_snapshot(peer, file, frame, Delivery::State);
            }
            (StateAnswer::TakeSnapshot(at_least), _) => {
                driver.apply(ApplierInput::SnapshotWanted { at_least });
            }
            (StateAnswer::Send | StateAnswer::Nothing, _) => {}
        }
    }

    pub(super) fn state_sent(&mut self) {
        self.is_sending_state = false;
    }

    /// Handles a new snapshot of this node's state, after which the log can be cut at an older one.
    pub(super) fn saved(
        &mut self,
        driver: &mut impl SequencerDriver,
        order: &mut Order,
        (meta, file): (SnapshotMeta, PathBuf),
        kept: Vec<KeptSnapshot>,
    ) {
        if self.is_repairing {
            // The snapshot was begun before the state was found to be wrong.
            return;
        }
        let (snapshot, first_index) = (meta.clone(), driver.log().first_index());
        self.newest = Some((meta, file));
        order.handle(driver.now(), Input::Compacted { snapshot, first_index });
        self.kept = kept;
        if driver.retention() != Retention::Everything {
            driver.log().roll();
        }
        self.retain(driver, order);
    }

    /// Reads the list of snapshots again, after it has changed.
    pub(super) fn refresh(&mut self, driver: &mut impl SequencerDriver) {
        self.kept = driver.snapshots().unwrap_or_else(|| std::mem::take(&mut self.kept));
        let first = driver.log().first_index();
        driver.retained(first, &self.kept);
    }

    /// Removes snapshots and segments of the log that need not be kept.
    pub(super) fn retain(&mut self, driver: &mut impl SequencerDriver, order: &mut Order) {
        let Some((newest, _)) = self.newest.clone() else { return };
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
                order.handle(driver.now(), compacted);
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
