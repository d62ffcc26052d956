//! Applies committed entries to the state of a space, and compares the state with those of the voters.
//!
//! The driver passes committed entries to [`Applier::handle`], then calls [`Applier::applied`] once for all of them,
//! and calls [`Applier::tick`] at the time that [`Applier::poll_timeout`] returns.

mod repair;

use super::sequencer;
use crate::apply::{Applied, Membership, Outcome, State};
use crate::command::{Batch, Checkpoint, Tag};
use crate::group::{MARK_EVERY, Mark, Marks, Place, Verdict, is_mark_due};
use crate::kb::catch_damage;
use crate::level::TooNew;
use crate::log::disk::Disk;
use crate::log::{self, Reader};
use crate::order::{self, Members, Position};
use crate::time::Time;
use bytes::Bytes;
use repair::{Repair, Target};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The size of applied commands, in bytes, after which the sequencer is woken, because it keeps them in memory until
/// then.
const MAX_UNREPORTED: usize = 1 << 20;
/// How long no command was applied when a mark is taken.
const IDLE: Duration = Duration::from_secs(10);

/// The I/O of an [`Applier`].
pub trait ApplierDriver {
    /// The disk below the log.
    type Disk: Disk;

    /// The time since the node started.
    fn now(&self) -> Time;

    /// Called after a batch was applied and its membership was published, with the result of each command and the new
    /// state.
    fn batch_applied(&mut self, batch: &Batch, applied: &mut [Applied], state: &State);
    /// Ends the pending proposals of this node in a range. `outcome` returns the index and the outcome for each place in it.
    fn end(&mut self, first: u64, count: u32, outcome: impl FnMut(usize) -> Option<(u64, Outcome)>);
    /// Publishes a new membership.
    fn set_membership(&mut self, membership: &Membership);
    /// Publishes the last entry that was applied, and the index of the space.
    fn set_applied(&mut self, entry: u64, index: u64);
    /// Called after the state was replaced. `agreed` is the last index at which the voters agreed with it.
    fn replaced(&mut self, state: &State, agreed: u64);
    /// Reports an event, also to the [`Sequencer`](super::Sequencer): see [`ApplierEvent::for_sequencer`].
    fn report(&mut self, event: ApplierEvent);

    /// Begins to write a snapshot of the state. Abandons the one that is being written.
    fn begin_snapshot(&mut self, state: &mut State, at: Position, members: &Members);
    /// Abandons the snapshot that is being written.
    fn abandon_snapshot(&mut self, state: &mut State);
    /// Whether a snapshot is being written.
    fn is_writing(&self) -> bool;
    /// Reads a snapshot that replaces the state. It is on disk, and the log continues after it.
    fn install(&mut self, file: &Path) -> Result<State, String>;
    /// Reads a snapshot from another member.
    fn read_snapshot(&mut self, file: &Path) -> Result<(State, Position), String>;
    /// Removes a snapshot that cannot be used.
    fn remove_snapshot(&mut self, file: &Path);
    /// Removes the snapshots of indexes that `is_wrong`, but none that ends after an entry: the log may continue after it.
    fn remove_snapshots(&mut self, through: u64, is_wrong: &dyn Fn(u64) -> bool);
    /// Reads the newest snapshot whose index is lower than `index`.
    fn snapshot_before(&mut self, index: u64) -> Result<Option<(State, Position)>, String>;
    /// Returns a reader of the log.
    fn reader(&mut self) -> Result<Reader<Self::Disk>, String>;
}

/// Something that an [`Applier`] reports.
#[derive(Clone, Debug)]
pub enum ApplierEvent {
    /// Entries were applied.
    Applied,
    /// A mark was taken.
    Marked(Mark),
    /// A majority of the voters has the same state at this index.
    Agreed(u64),
    /// A majority of the voters has another history than this log.
    Diverged(Box<Checkpoint>),
    /// The state differs from the majority's, and will be rebuilt.
    Wrong(Box<Checkpoint>),
    /// A file with facts of the state is damaged, and the state will be rebuilt.
    Damaged,
    /// The state cannot be rebuilt from the log, for this reason. Other members are asked for theirs.
    StateWanted(String),
    /// This member is to be asked for its state.
    RequestState(u64),
    /// A state from a member is used, which was at this index.
    StateTaken(u64),
    /// A state from a member cannot be used, for this reason.
    StateRefused(String),
    /// The state is right again.
    Repaired,
    /// An entry cannot be decoded. It is skipped, as on every replica.
    Unreadable(String),
    /// The node has to stop before it applies anything else.
    TooNew(TooNew),
    /// The node has to stop.
    Fatal(String),
}

impl ApplierEvent {
    /// Returns the input to pass to the [`Sequencer`](super::Sequencer), if any.
    pub fn for_sequencer<D: sequencer::SequencerDriver>(&self) -> Option<sequencer::Input<D>> {
        Some(match self {
            Self::Applied => sequencer::Input::Applied,
            Self::Marked(mark) => sequencer::Input::Marked(*mark),
            // Older parts of the log are no longer needed to rebuild the state.
            Self::Agreed(_) => sequencer::Input::Retain,
            Self::Diverged(checkpoint) => sequencer::Input::Diverged(checkpoint.clone()),
            Self::Wrong(_) | Self::Damaged => sequencer::Input::Repairing(true),
            Self::RequestState(member) => sequencer::Input::RequestState(*member),
            Self::Repaired => sequencer::Input::Repairing(false),
            Self::StateWanted(_)
            | Self::StateTaken(_)
            | Self::StateRefused(_)
            | Self::Unreadable(_)
            | Self::TooNew(_)
            | Self::Fatal(_) => return None,
        })
    }
}

/// An input of an [`Applier`].
#[derive(Clone, Debug)]
pub enum ApplierInput {
    /// Apply a committed entry.
    Entry(order::Committed),
    /// Everything up to this position is committed.
    Through(Position),
    /// Another member needs a snapshot that contains this entry.
    SnapshotWanted {
        /// The entry.
        at_least: u64,
    },
    /// Replace the state with a snapshot from the leader, which is on disk.
    Install {
        /// The snapshot.
        file: PathBuf,
        /// Its last entry.
        at: Position,
        /// Raft's members at that position.
        members: Members,
    },
    /// A member has sent its state, because this one is wrong.
    State {
        /// The snapshot.
        file: PathBuf,
        /// Its last entry.
        at: Position,
        /// Raft's members at that position.
        members: Members,
    },
}

/// When to take marks of the state.
#[derive(Clone, Copy, Debug)]
pub struct MarkSchedule {
    /// The number of commands between two marks. No marks are taken if it is 0.
    pub every: u64,
    /// How long no command was applied when a mark is taken, if at all.
    pub idle: Option<Duration>,
}

impl Default for MarkSchedule {
    fn default() -> Self {
        Self { every: MARK_EVERY, idle: Some(IDLE) }
    }
}

impl MarkSchedule {
    /// For a space with a single voter, whose state cannot be compared with others.
    pub fn never() -> Self {
        Self { every: 0, idle: None }
    }
}

/// The identity of a replica.
#[derive(Clone, Copy, Debug)]
pub struct ReplicaId {
    /// The space's id.
    pub space: [u8; 32],
    /// The Raft id of the member.
    pub member: u64,
    /// Identifies this process of the node.
    pub boot: u64,
    /// When to take marks.
    pub schedule: MarkSchedule,
}

/// The state machine. The module describes how to drive it.
#[derive(Debug)]
pub struct Applier {
    me: ReplicaId,
    state: State,
    /// The last entry that was applied, and Raft's members at that position.
    through: Position,
    members: Members,
    /// This replica's own marks.
    marks: Marks,
    /// When commands other than checkpoints were last applied, if no mark was taken since.
    unmarked_since: Option<Time>,
    /// The index of the last checkpoint, and of the last one that the state agreed with.
    checked: u64,
    agreed: u64,
    /// Set while the state is wrong.
    repair: Option<Repair>,
    /// The size of the commands since the last snapshot was begun, in bytes.
    since_snapshot: usize,
    /// The last change of the membership that was published, and the last for which the sequencer was woken.
    reported_membership: u64,
    woken_membership: u64,
    /// The size of the commands since the sequencer was last woken, in bytes.
    unreported: usize,
}

impl Applier {
    /// Creates the applier of a state that contains the log up to `through`.
    pub fn new(me: ReplicaId, state: State, through: Position, members: Members) -> Self {
        let changed = state.membership().changed_at();
        let mut applier = Self {
            me,
            state,
            through,
            members,
            marks: Marks::default(),
            unmarked_since: None,
            checked: 0,
            agreed: 0,
            repair: None,
            since_snapshot: 0,
            reported_membership: changed,
            woken_membership: changed,
            unreported: 0,
        };
        applier.reset_marks();
        applier
    }

    /// The state.
    pub fn state(&self) -> &State {
        &self.state
    }

    /// The state, for writing a snapshot or building an index.
    pub fn state_mut(&mut self) -> &mut State {
        &mut self.state
    }

    /// The last entry that was applied.
    pub fn through(&self) -> Position {
        self.through
    }

    /// Raft's members at that entry.
    pub fn members(&self) -> &Members {
        &self.members
    }

    /// Counts commands that were applied after the last snapshot and before this applier was created.
    pub fn add_since_snapshot(&mut self, bytes: usize) {
        self.since_snapshot += bytes;
    }

    /// The log position of the state.
    pub fn place(&self) -> Place {
        let Position { index, term } = self.through;
        Place { at: log::Position { term, index }, chain: self.state.place() }
    }

    /// The size of the commands since the last snapshot was begun, in bytes.
    pub fn since_snapshot(&self) -> usize {
        self.since_snapshot
    }

    /// The last index at which a majority of the voters agreed with the state; `u64::MAX` if no marks are taken.
    pub fn agreed(&self) -> u64 {
        if self.me.schedule.every == 0 { u64::MAX } else { self.agreed }
    }

    /// Whether the state is known to be wrong, and must not be read.
    pub fn is_wrong(&self) -> bool {
        self.repair.is_some()
    }

    /// Handles an input.
    pub fn handle<D: ApplierDriver>(&mut self, driver: &mut D, input: ApplierInput) {
        let Some(input) = self.hold(driver, input) else { return };
        match input {
            // A state from another member contained it.
            ApplierInput::Entry(entry) if entry.index <= self.through.index => {}
            ApplierInput::Entry(order::Committed { index, term, data, members }) => {
                let before = self.state.place();
                if !data.is_empty() && catch_damage(|| self.apply(driver, &data)).is_err() {
                    // A part of the entry may be applied. The rebuilt state gets all of it.
                    self.begin_repair(driver, Target::Undamaged(before));
                    let entry = order::Committed { index, term, data, members };
                    return self.handle(driver, ApplierInput::Entry(entry));
                }
                if let Some(members) = members {
                    self.members = members;
                }
                self.through = Position { index, term };
                self.compare_marks(driver);
            }
            ApplierInput::Through(through) if through.index <= self.through.index => {}
            ApplierInput::Through(through) => self.through = through,
            ApplierInput::SnapshotWanted { at_least } => {
                if !driver.is_writing() && self.through.index >= at_least {
                    self.begin_snapshot(driver);
                }
            }
            ApplierInput::Install { file, at, members } => match driver.install(&file) {
                Ok(state) => {
                    (self.state, self.through, self.members) = (state, at, members);
                    self.state_replaced(driver);
                }
                // The log continues after the snapshot, and the state here is older.
                Err(e) => {
                    let why = format!("a snapshot that was installed is gone: {e}");
                    driver.report(ApplierEvent::Fatal(why));
                }
            },
            // The state is right again.
            ApplierInput::State { file, .. } => driver.remove_snapshot(&file),
        }
    }

    /// Publishes the progress after a series of inputs. `before` is the last entry that was applied before them, and
    /// `is_urgent` wakes the sequencer in any case.
    pub fn applied<D: ApplierDriver>(&mut self, driver: &mut D, before: Position, is_urgent: bool) {
        if self.through.index <= before.index {
            return;
        }
        driver.set_applied(self.through.index, self.state.index());
        // The sequencer checks the progress whenever it runs, and is woken only for what cannot wait until then.
        let changed = self.state.membership().changed_at();
        if is_urgent || self.unreported >= MAX_UNREPORTED || changed != self.woken_membership {
            (self.unreported, self.woken_membership) = (0, changed);
            driver.report(ApplierEvent::Applied);
        }
    }

    /// Returns when to call [`Applier::tick`].
    pub fn poll_timeout(&self) -> Option<Time> {
        match &self.repair {
            Some(repair) => repair.timeout(),
            None => {
                self.unmarked_since.zip(self.me.schedule.idle).map(|(since, idle)| since + idle)
            }
        }
    }

    /// Does what is due at [`Applier::poll_timeout`].
    pub fn tick<D: ApplierDriver>(&mut self, driver: &mut D) {
        if self.poll_timeout().is_none_or(|at| driver.now() < at) {
            return;
        }
        match self.repair {
            Some(_) => self.request_state(driver),
            None => self.take_mark(driver),
        }
    }

    /// Begins to write a snapshot of the state.
    pub fn begin_snapshot<D: ApplierDriver>(&mut self, driver: &mut D) {
        self.since_snapshot = 0;
        driver.begin_snapshot(&mut self.state, self.through, &self.members);
    }

    fn apply<D: ApplierDriver>(&mut self, driver: &mut D, data: &Bytes) {
        self.since_snapshot += data.len();
        self.unreported += data.len();
        let batch = match Batch::decode(data) {
            Ok(batch) => batch,
            Err(e) => return driver.report(ApplierEvent::Unreadable(e.to_string())),
        };
        if let Err(why) = batch.check_supported() {
            return driver.report(ApplierEvent::TooNew(why));
        }
        self.note_batch(driver.now(), &batch);
        let mut applied = Vec::with_capacity(batch.commands.len());
        for command in &batch.commands {
            applied.push(self.state.apply(batch.time, command));
            if self.is_mark_due(command.len()) {
                self.take_mark(driver);
            }
        }
        // Before the batch is reported, because those that wait for an index read the membership then.
        let membership = self.state.membership();
        if membership.changed_at() != self.reported_membership {
            self.reported_membership = membership.changed_at();
            driver.set_membership(membership);
        }
        // Before the proposals end, so that a client finds its write.
        driver.batch_applied(&batch, &mut applied, &self.state);
        let is_own = |tag: &&Tag| (tag.member, tag.boot) == (self.me.member, self.me.boot);
        for tag in batch.tags.iter().filter(is_own) {
            let outcome = |place: usize| {
                applied.get(tag.place as usize + place).map(|it| (it.index, it.outcome.clone()))
            };
            driver.end(tag.first, tag.count, outcome);
        }
    }

    /// Takes a mark if the batch is a checkpoint of this index, and remembers when a mark is due.
    fn note_batch(&mut self, now: Time, batch: &Batch) {
        if self.me.schedule.every == 0 {
            return;
        }
        if self.marks.wants(self.state.index(), batch) {
            self.marks.keep(Mark::of(&self.state));
        }
        if !batch.commands.iter().all(|command| Checkpoint::may_be_checkpoint(command)) {
            self.unmarked_since = Some(now);
        }
    }

    /// Whether to take a mark after a command of this length.
    fn is_mark_due(&self, bytes: usize) -> bool {
        let every = self.me.schedule.every;
        every > 0
            && (self.state.index().is_multiple_of(every) || is_mark_due(&self.state.chain(), bytes))
    }

    fn take_mark<D: ApplierDriver>(&mut self, driver: &mut D) {
        self.unmarked_since = None;
        let mark = Mark::of(&self.state);
        if self.marks.newest() != Some(&mark) {
            self.marks.keep(mark);
            driver.report(ApplierEvent::Marked(mark));
        }
    }

    /// Compares this replica's marks with the last checkpoint, if it is new.
    fn compare_marks<D: ApplierDriver>(&mut self, driver: &mut D) {
        let Some(checkpoint) = self.state.membership().checkpoint() else { return };
        let index = checkpoint.mark.index;
        if index == self.checked {
            return;
        }
        self.checked = index;
        match self.marks.judge(checkpoint) {
            Verdict::Agrees => {
                self.agreed = index;
                driver.report(ApplierEvent::Agreed(index));
            }
            Verdict::Unknown => {}
            Verdict::Diverged => {
                driver.report(ApplierEvent::Diverged(Box::new(checkpoint.clone())))
            }
            Verdict::Differs => {
                let checkpoint = Box::new(checkpoint.clone());
                self.begin_repair(driver, Target::Signed(checkpoint));
            }
        }
    }

    /// Publishes a state that was not reached by applying commands.
    fn state_replaced<D: ApplierDriver>(&mut self, driver: &mut D) {
        self.since_snapshot = 0;
        self.reset_marks();
        let membership = self.state.membership();
        self.reported_membership = membership.changed_at();
        driver.set_membership(membership);
        driver.replaced(&self.state, self.agreed());
    }

    fn reset_marks(&mut self) {
        self.marks.forget();
        let checkpoint = self.state.membership().checkpoint();
        self.checked = checkpoint.map_or(0, |checkpoint| checkpoint.mark.index);
        self.agreed = self.checked;
    }
}
