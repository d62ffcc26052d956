//! The I/O of the applier.

use crate::clock;
use crate::fatal::fatal;
use crate::feed::Feed;
use crate::proposal::Ended;
use crate::shared::Shared;
use crate::sharing::{PackOrder, Sharing};
use crate::subjects::SpaceSubjects;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;
use synod_core::apply::{Applied, Membership, Outcome, State};
use synod_core::command::{Batch, Checkpoint};
use synod_core::kb::{FACT_OVERHEAD, LOOSE_BYTES, catch_damage};
use synod_core::log::Reader;
use synod_core::member::{ApplierDriver, ApplierEvent};
use synod_core::order::{Members, Position, SnapshotMeta};
use synod_core::retention::KeptSnapshot;
use synod_core::time::Time;
use synod_store::FsDisk;
use synod_store::folder::require_level;
use synod_store::snapshots::{SnapshotError, Snapshots, Writing};
use tokio::sync::oneshot;

/// What the order thread hears from the apply thread.
pub(crate) enum Report {
    Event(ApplierEvent),
    SnapshotSaved { meta: SnapshotMeta, file: PathBuf, kept: Vec<KeptSnapshot> },
    NeedsReader(oneshot::Sender<Reader<FsDisk>>),
}

pub(crate) struct ApplyDriver {
    pub(crate) to_order: Arc<dyn Fn(Report) + Send + Sync>,
    pub(crate) feed: Arc<Feed>,
    pub(crate) subjects: Arc<SpaceSubjects>,
    pub(crate) snapshots: Arc<Snapshots>,
    pub(crate) shared: Arc<Shared>,
    /// The snapshot that is being written.
    pub(crate) writing: Option<Writing>,
    /// The time of the state in the last snapshot.
    pub(crate) snapshot_time: Option<u64>,
    /// The index of the last snapshot that was begun.
    pub(crate) snapshot_index: u64,
    /// Set while the state is being rebuilt: how it was wrong, unless only its files were, and when the rebuild began.
    pub(crate) rebuilding: Option<(Option<String>, Instant)>,
    /// The least size that the facts have had since the last snapshot, as far as was seen.
    pub(crate) snapshot_size: usize,
    pub(crate) sharing: Arc<Sharing>,
    /// The bytes of commands since the last image, and the memory of the writes since the packer was woken.
    pub(crate) since_image: usize,
    pub(crate) since_packing: usize,
    pub(crate) declared_keys: usize,
}

impl ApplyDriver {
    fn wake_packer(&mut self, state: &State) {
        (self.since_packing, self.declared_keys) = (0, state.declared_keys());
        self.snapshot_size = self.snapshot_size.min(state.kb().snapshot_bytes());
        if !state.kb().is_shared() {
            self.sharing.is_pending.send_replace(true);
        }
        drop(self.sharing.orders.send(PackOrder::Look));
    }

    /// Whether there is a snapshot of this index or later, or it is being written.
    pub(super) fn has_snapshot(&self, at_least: u64) -> bool {
        self.writing.as_ref().is_some_and(|writing| writing.index() >= at_least)
            || self.snapshots.newest().is_some_and(|saved| saved.index >= at_least)
    }

    pub(super) fn is_snapshot_due_by_age(&self, state: &State) -> bool {
        let (now, retention) = (self.shared.clock.time(), self.shared.retention());
        self.writing.is_none() && retention.is_snapshot_due(now, self.snapshot_time, state.time())
    }

    /// Continues the snapshot, if one is being written. Returns false if the disk is not ready.
    pub(super) fn write_snapshot(&mut self, state: &mut State, until: Instant) -> bool {
        while Instant::now() < until {
            let Some(writing) = &mut self.writing else { return true };
            match writing.has_room() {
                Ok(true) => {}
                Ok(false) => return false,
                Err(e) => {
                    tracing::warn!("the snapshot was abandoned: {e}");
                    self.abandon_snapshot(state);
                    return true;
                }
            }
            match catch_damage(|| state.next_snapshot_item()) {
                Err(_) => self.abandon_snapshot(state),
                Ok(Some(item)) => writing.item(item),
                Ok(None) => {
                    if let Some(writing) = self.writing.take() {
                        writing.finish();
                    }
                }
            }
        }
        true
    }

    fn rebuild_began(&mut self, checkpoint: &Checkpoint) {
        self.snapshots.images().forget();
        let (index, voters) = (checkpoint.mark.index, checkpoint.signatures.len());
        let why =
            format!("at index {index}, the state of this node was not that of {voters} voters");
        tracing::error!("{why}: this node does not lead until it has rebuilt its state");
        let refusal = format!("{why}: it is being rebuilt; ask another node");
        self.shared.set_rebuilding(Some(refusal));
        self.rebuilding = Some((Some(why), Instant::now()));
    }

    fn rebuild_of_tables_began(&mut self) {
        let refusal =
            "a table of facts was damaged, and is being rebuilt: try again, or ask another node";
        self.shared.set_rebuilding(Some(refusal.to_owned()));
        self.snapshots.images().forget();
        self.snapshots.images().note_rebuild();
        self.rebuilding = Some((None, Instant::now()));
    }

    fn rebuild_ended(&mut self) {
        let Some((why, since)) = self.rebuilding.take() else { return };
        tracing::error!("the state was rebuilt in {} ms", since.elapsed().as_millis());
        match why {
            Some(why) => {
                self.shared.set_rebuilt(format!("{why}; it was rebuilt: check this machine"))
            }
            // Engines check what they read, so none has a wrong fact, and agents need no restart.
            None => self.shared.set_rebuilding(None),
        }
    }
}

impl ApplierDriver for ApplyDriver {
    type Disk = FsDisk;

    fn now(&self) -> Time {
        clock::now()
    }

    fn batch_applied(&mut self, batch: &Batch, applied: &mut [Applied], state: &State) {
        let bytes: usize = batch.commands.iter().map(|command| command.len()).sum();
        let effects: usize =
            applied.iter().flat_map(|it| &it.change).map(|it| it.effects.len()).sum();
        self.since_image += bytes;
        self.since_packing += bytes + effects * FACT_OVERHEAD;
        if self.since_packing >= LOOSE_BYTES / 4
            || self.declared_keys != state.declared_keys()
            || applied.iter().any(|it| it.is_break)
        {
            self.wake_packer(state);
        }
        self.shared.clock.set_log_time(state.time());
        // The batch is applied and must be published once. After damage, `replaced` makes up for what is skipped here.
        let _ = catch_damage(|| self.shared.spellings.follow(state));
        let _ = catch_damage(|| self.shared.retention.follow(state));
        self.shared.roll.follow(state);
        self.feed.push_applied(state.index(), applied, |change| self.subjects.publish(change));
        self.shared.queue.follow(state);
        let _ = catch_damage(|| self.shared.agenda.follow(state));
    }

    fn end(
        &mut self,
        first: u64,
        count: u32,
        outcome: impl FnMut(usize) -> Option<(u64, Outcome)>,
    ) {
        let mut outcome = outcome;
        self.shared.proposals().end(first, count, |place, pending| {
            if let Some((index, outcome)) = outcome(place) {
                pending.end_at(Some(index), Ended::Applied(outcome));
            }
        });
    }

    fn set_membership(&mut self, membership: &Membership) {
        // Observers, and members that join later, have promised nothing.
        if membership.level() > self.shared.membership().level()
            && let Err(e) = require_level(self.shared.disk().root(), membership.level())
        {
            tracing::error!(
                "the new feature level cannot be recorded, so do not start an older Synod \
                 on this data folder: {e}"
            );
        }
        self.shared.set_membership(membership.clone());
    }

    fn set_applied(&mut self, entry: u64, index: u64) {
        self.shared.set_applied(entry, index);
    }

    fn replaced(&mut self, state: &State, agreed: u64) {
        self.snapshots.images().forget();
        self.snapshot_size = usize::MAX;
        self.wake_packer(state);
        (self.snapshot_time, self.snapshot_index) = (Some(state.time()), state.index());
        self.shared.clock.set_log_time(state.time());
        self.shared.spellings.follow(state);
        self.shared.retention.follow(state);
        self.shared.roll.replace(state);
        self.subjects.restart(state.kb());
        self.feed.restart(state.index());
        self.shared.queue.follow(state);
        self.shared.agenda.replace(state);
        self.shared.set_agreed(agreed);
    }

    fn report(&mut self, event: ApplierEvent) {
        match &event {
            ApplierEvent::Agreed(index) => self.shared.set_agreed(*index),
            ApplierEvent::Wrong(checkpoint) => self.rebuild_began(checkpoint),
            ApplierEvent::Damaged => self.rebuild_of_tables_began(),
            ApplierEvent::StateWanted(why) => tracing::error!(
                "the state cannot be rebuilt from this node's log ({why}): other members are asked for theirs"
            ),
            ApplierEvent::StateRefused(why) => {
                tracing::error!("a state that another member has sent cannot be used: {why}");
            }
            ApplierEvent::Repaired => self.rebuild_ended(),
            ApplierEvent::Unreadable(why) => {
                tracing::error!("a log entry is not a batch of commands: {why}");
            }
            ApplierEvent::TooNew(why) => fatal(&why.to_string()),
            // The log may be closed already.
            ApplierEvent::Fatal(_) if self.shared.is_closing() => {}
            ApplierEvent::Fatal(why) => fatal(why),
            ApplierEvent::Applied
            | ApplierEvent::StateTaken(_)
            | ApplierEvent::Marked(_)
            | ApplierEvent::Diverged(_)
            | ApplierEvent::RequestState(_) => {}
        }
        (self.to_order)(Report::Event(event));
    }

    fn begin_snapshot(&mut self, state: &mut State, at: Position, members: &Members) {
        self.writing = None;
        (self.snapshot_time, self.snapshot_index) = (Some(state.time()), state.index());
        self.snapshot_size = state.kb().snapshot_bytes();
        // An image is of use only if no snapshot is newer.
        self.write_image(state, at, members, &[]);
        let index = state.begin_snapshot();
        let to_order = Arc::clone(&self.to_order);
        let meta = SnapshotMeta { position: at, members: members.clone() };
        let saved = move |file: PathBuf, kept: Vec<KeptSnapshot>| {
            to_order(Report::SnapshotSaved { meta, file, kept });
        };
        match self.snapshots.begin(index, state.chain(), (at, members), saved) {
            Ok(writing) => self.writing = Some(writing),
            Err(SnapshotError::Paused(_)) => state.abandon_snapshot(),
            Err(e) => {
                state.abandon_snapshot();
                tracing::warn!("no snapshot was taken: {e}");
            }
        }
    }

    fn abandon_snapshot(&mut self, state: &mut State) {
        self.writing = None;
        state.abandon_snapshot();
    }

    fn is_writing(&self) -> bool {
        self.writing.is_some()
    }

    fn install(&mut self, file: &Path) -> Result<State, String> {
        self.writing = None;
        let installed = self.snapshots.install(file);
        // The log continues after it, and no other state will do, even while the space is being closed.
        let state = installed
            .unwrap_or_else(|e| fatal(&format!("a snapshot that was installed is gone: {e}")));
        tracing::info!("continued from a snapshot of index {}", state.index());
        Ok(state)
    }

    fn read_snapshot(&mut self, file: &Path) -> Result<(State, Position), String> {
        self.snapshots.load_received(file).map_err(|e| e.to_string())
    }

    fn remove_snapshot(&mut self, file: &Path) {
        // A second copy of the state that is used has taken the place of the first.
        if self.snapshots.newest().is_some_and(|newest| newest.path == file) {
            return;
        }
        if let Err(e) = self.snapshots.remove(file) {
            tracing::warn!("a state that is not needed cannot be removed: {e}");
        }
    }

    fn remove_snapshots(&mut self, through: u64, is_wrong: &dyn Fn(u64) -> bool) {
        // Include a snapshot that has just been finished.
        self.snapshots.settle();
        if let Err(e) = self.snapshots.remove_wrong(through, is_wrong) {
            tracing::warn!("snapshots of a wrong state cannot be removed: {e}");
        }
    }

    fn snapshot_before(&mut self, index: u64) -> Result<Option<(State, Position)>, String> {
        let text = |e: SnapshotError| e.to_string();
        let mut below = index;
        loop {
            match self.snapshots.load_before(|place| place.index < below) {
                // A damaged one hides no older one.
                Err(SnapshotError::File(_) | SnapshotError::Restore { .. }) => {
                    let damaged = self.snapshots.place_before(|place| place.index < below);
                    let Some((place, _)) = damaged.map_err(text)? else { return Ok(None) };
                    below = place.index;
                }
                found => return found.map_err(text),
            }
        }
    }

    fn reader(&mut self) -> Result<Reader<FsDisk>, String> {
        let (sender, reader) = oneshot::channel();
        (self.to_order)(Report::NeedsReader(sender));
        reader.blocking_recv().map_err(|_| "the space is being closed".to_owned())
    }
}
