//! Rebuilds a state that differs from the majority's, or whose tables are damaged: from an earlier snapshot and the log,
//! or, if these do not lead to the right state, from the snapshot of another member.

use super::{Applier, ApplierDriver, ApplierEvent, ApplierInput};
use crate::apply::{Chain, State};
use crate::command::{Batch, Checkpoint};
use crate::group::{ReceivedState, Signers, replay};
use crate::log::Reader;
use crate::log::disk::Disk;
use crate::member::from_log;
use crate::order::{Committed, Entry, Members, Position};
use crate::time::Time;
use std::collections::VecDeque;
use std::path::Path;
use std::time::Duration;

/// How long a member has to send its state before the next one is asked.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

/// How the right state is recognised.
#[derive(Debug)]
pub(super) enum Target {
    /// It passes through this checkpoint.
    Signed(Box<Checkpoint>),
    /// It is at this place. Damaged facts were never read, so all snapshots are right.
    Undamaged(Chain),
}

/// A repair that is under way.
#[derive(Debug)]
pub(super) struct Repair {
    target: Target,
    /// The members that have the right state, and when to ask the next one. `None` until the log was tried.
    wanted: Option<(Signers, Time)>,
    /// What was committed meanwhile. Raft limits its size.
    held: VecDeque<ApplierInput>,
}

impl Repair {
    pub(super) fn timeout(&self) -> Option<Time> {
        self.wanted.as_ref().map(|(_, next)| *next)
    }
}

impl Applier {
    /// Marks the state as wrong. [`Applier::repair`] rebuilds it.
    pub(super) fn begin_repair<D: ApplierDriver>(&mut self, driver: &mut D, target: Target) {
        driver.abandon_snapshot(&mut self.state);
        driver.report(match &target {
            Target::Signed(checkpoint) => ApplierEvent::Wrong(checkpoint.clone()),
            Target::Undamaged(_) => ApplierEvent::Damaged,
        });
        self.repair = Some(Repair { target, wanted: None, held: VecDeque::new() });
    }

    /// Gives up the state because one of its files is damaged or missing. [`Applier::repair`] rebuilds it.
    pub fn note_damage<D: ApplierDriver>(&mut self, driver: &mut D) {
        if self.repair.is_none() {
            self.begin_repair(driver, Target::Undamaged(self.state.place()));
        }
    }

    /// Whether damage has stopped an entry halfway, so that the state is none that the space ever had.
    pub fn is_torn(&self) -> bool {
        let target = self.repair.as_ref().map(|repair| &repair.target);
        matches!(target, Some(Target::Undamaged(place)) if *place != self.state.place())
    }

    /// Whether [`Applier::repair`] is to be called.
    pub fn needs_repair(&self) -> bool {
        self.repair.as_ref().is_some_and(|repair| repair.wanted.is_none())
    }

    /// Rebuilds the state from the log. This takes as long as a replay.
    pub fn repair<D: ApplierDriver>(&mut self, driver: &mut D) {
        let Some(repair) = self.repair.take() else { return };
        let rebuilt = match &repair.target {
            Target::Signed(checkpoint) => self.rebuild(driver, checkpoint),
            Target::Undamaged(place) => self.reload(driver, place),
        };
        match rebuilt {
            Ok(state) => {
                self.state = state;
                self.end_repair(driver, repair.held);
            }
            Err(why) => self.want_state(driver, repair, why),
        }
    }

    /// Prepares to ask other members for the state, because the log does not lead to it.
    fn want_state<D: ApplierDriver>(&mut self, driver: &mut D, repair: Repair, why: String) {
        let signers = match &repair.target {
            Target::Signed(checkpoint) => Signers::of(checkpoint, self.me.member),
            Target::Undamaged(_) => {
                Signers::among(self.members.voters.iter().copied(), self.me.member)
            }
        };
        driver.report(match signers {
            Some(_) => ApplierEvent::StateWanted(why),
            // There is no other state, and this one must not be used.
            None => ApplierEvent::Fatal(format!(
                "the state is wrong, and cannot be rebuilt ({why}): leave the space and join it \
                 again, or restore a backup"
            )),
        });
        let wanted = Some((signers.unwrap_or_default(), driver.now()));
        self.repair = Some(Repair { wanted, ..repair });
    }

    /// Asks the next member for its state.
    pub(super) fn request_state<D: ApplierDriver>(&mut self, driver: &mut D) {
        let wanted = self.repair.as_mut().and_then(|repair| repair.wanted.as_mut());
        let Some((signers, next)) = wanted else { return };
        *next = driver.now() + REQUEST_TIMEOUT;
        if let Some(member) = signers.next_member() {
            driver.report(ApplierEvent::RequestState(member));
        }
    }

    /// Holds an input back while the state is wrong. Returns it if it is to be handled now.
    pub(super) fn hold<D: ApplierDriver>(
        &mut self,
        driver: &mut D,
        input: ApplierInput,
    ) -> Option<ApplierInput> {
        let Some(repair) = &mut self.repair else { return Some(input) };
        match input {
            ApplierInput::Entry(_) | ApplierInput::Through(_) => repair.held.push_back(input),
            ApplierInput::State { file, at, members } => self.try_state(driver, &file, at, members),
            ApplierInput::SnapshotWanted { .. } => {}
            // A snapshot from the leader contains everything that was held back.
            ApplierInput::Install { .. } => {
                self.repair = None;
                let (through, agreed) = (self.through.index, self.agreed);
                self.handle(driver, input);
                driver.remove_snapshots(through, &|index| index > agreed);
                self.end_repair(driver, VecDeque::new());
            }
        }
        None
    }

    /// Uses a member's state, unless it is wrong, too.
    fn try_state<D: ApplierDriver>(
        &mut self,
        driver: &mut D,
        file: &Path,
        at: Position,
        members: Members,
    ) {
        let Some(repair) = self.repair.take() else { return };
        let state = match repair.wanted {
            Some(_) => self.replay_received(driver, file, at, &repair.target),
            None => Err("the log was not tried yet".to_owned()),
        };
        match state {
            Ok((state, index)) => {
                driver.report(ApplierEvent::StateTaken(state.index()));
                // This node's own snapshots do not lead to the right state.
                driver.remove_snapshots(self.through.index, &|own| own != index);
                self.state = state;
            }
            Err(why) => {
                driver.report(ApplierEvent::StateRefused(why));
                driver.remove_snapshot(file);
                self.repair = Some(repair);
                return;
            }
        }
        if at.index > self.through.index {
            (self.through, self.members) = (at, members);
        }
        self.end_repair(driver, repair.held);
    }

    /// Continues with the right state, and handles what was held back.
    fn end_repair<D: ApplierDriver>(&mut self, driver: &mut D, held: VecDeque<ApplierInput>) {
        self.state_replaced(driver);
        self.begin_snapshot(driver);
        driver.report(ApplierEvent::Repaired);
        for input in held {
            let index = match &input {
                ApplierInput::Entry(Committed { index, .. }) => *index,
                ApplierInput::Through(through) => through.index,
                _ => u64::MAX,
            };
            if index > self.through.index {
                self.handle(driver, input);
            }
        }
    }

    /// Reads a member's state and replays the log from there. Returns the result, and the index of the member's state.
    fn replay_received<D: ApplierDriver>(
        &self,
        driver: &mut D,
        file: &Path,
        at: Position,
        target: &Target,
    ) -> Result<(State, u64), String> {
        let (state, at_file) = driver.read_snapshot(file)?;
        let index = state.index();
        if at_file != at {
            return Err("it is not at the position that was announced".to_owned());
        }
        let checkpoint = match target {
            Target::Signed(checkpoint) => checkpoint,
            Target::Undamaged(_) if at.index >= self.through.index => return Ok((state, index)),
            Target::Undamaged(place) => {
                return Ok((self.replay_to(&driver.reader()?, state, at, place)?, index));
            }
        };
        let is_newer = match ReceivedState::new(&state, at, self.through, checkpoint) {
            ReceivedState::Current => return Ok((state, index)),
            ReceivedState::Replay { is_newer } => is_newer,
        };
        let reader = driver.reader()?;
        let state = replay_log(state, at, &reader, self.through, checkpoint, is_newer)?;
        Ok((state.ok_or("it leads to another state, too")?, index))
    }

    /// Rebuilds the state at a place from the newest snapshot that can be read.
    fn reload<D: ApplierDriver>(&self, driver: &mut D, place: &Chain) -> Result<State, String> {
        let reader = driver.reader()?;
        let found = driver.snapshot_before(place.index + 1)?;
        let (state, at) = found.unwrap_or_else(|| (State::new(self.me.space), Position::default()));
        self.replay_to(&reader, state, at, place)
    }

    /// Applies the log after a state, which has to lead to a place.
    fn replay_to<D: Disk>(
        &self,
        reader: &Reader<D>,
        mut state: State,
        at: Position,
        place: &Chain,
    ) -> Result<State, String> {
        for batch in batches(reader, at, self.through)? {
            let Batch { time, commands, .. } = batch?;
            commands.iter().for_each(|command| drop(state.apply(time, command)));
        }
        // A leader may have applied more than it has written.
        let is_there = state.place() == *place;
        is_there
            .then_some(state)
            .ok_or_else(|| format!("the log ends before index {}", place.index))
    }

    /// Rebuilds the state from the newest snapshot that leads to the right one.
    ///
    /// Those that were taken since the voters last agreed may be as wrong as the state. They are removed at once, so that
    /// a node that stops meanwhile does not start from one; but only if the log continues after an earlier one, so that it
    /// can start at all.
    fn rebuild<D: ApplierDriver>(
        &self,
        driver: &mut D,
        checkpoint: &Checkpoint,
    ) -> Result<State, String> {
        let (reader, through, agreed) = (driver.reader()?, self.through.index, self.agreed);
        let mut below = agreed + 1;
        let mut found = driver.snapshot_before(below)?;
        let last = found.as_ref().map_or(0, |(_, at)| at.index);
        if last + 1 >= reader.first_index() {
            driver.remove_snapshots(through, &|index| index > agreed);
        } else {
            below = checkpoint.mark.index + 1;
            found = driver.snapshot_before(below)?;
        }
        loop {
            let (state, at) = match found {
                Some(found) => found,
                None if below == 0 => return Err("nothing leads to what they agree on".to_owned()),
                None => (State::new(self.me.space), Position::default()),
            };
            below = state.index();
            if let Some(state) = replay_log(state, at, &reader, self.through, checkpoint, false)? {
                driver.remove_snapshots(through, &|index| index > below);
                return Ok(state);
            }
            found = driver.snapshot_before(below)?;
        }
    }
}

/// Applies the log after a state, up to `through`. See [`replay`].
fn replay_log<D: Disk>(
    state: State,
    at: Position,
    reader: &Reader<D>,
    through: Position,
    checkpoint: &Checkpoint,
    is_right: bool,
) -> Result<Option<State>, String> {
    replay(state, batches(reader, at, through)?, checkpoint, is_right)
}

/// The batches after the entry `at`, up to `through`.
fn batches<D: Disk>(
    reader: &Reader<D>,
    at: Position,
    through: Position,
) -> Result<impl Iterator<Item = Result<Batch, String>>, String> {
    let entries = reader.entries(at.index + 1, through.index + 1).map_err(|e| e.to_string())?;
    Ok(entries.filter_map(|entry| match entry.map(from_log) {
        // An entry that cannot be decoded is skipped, as when it was applied first.
        Ok(entry) => Batch::decode(&Entry::batch(entry.kind, &entry.data)).ok().map(Ok),
        Err(e) => Some(Err(e.to_string())),
    }))
}
