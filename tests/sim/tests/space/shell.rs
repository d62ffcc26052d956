//! The driver of a simulated member's state machines: its disk, clocks and queues.

use super::data_loss::SHORTENED;
use super::snapshots::{self, SPACE, Writing};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;
use std::sync::Arc;
use synod_core::apply::{Applied, Change, Membership, Outcome, State, link};
use synod_core::command::{Batch, Tag};
use synod_core::group::{ProposalError, Proposals};
use synod_core::level::Level;
use synod_core::log::{AppendError, Log, Reader};
use synod_core::member::{
    ApplierDriver, ApplierEvent, ApplierInput, Delivery, Event, Input, SequencerDriver,
    state_to_log, to_log,
};
use synod_core::order::{Committed, Members, Persist, Position, Role};
use synod_core::retention::{KeptSnapshot, Retention};
use synod_core::time::Time;
use synod_sim::disk::SimDisk;

/// A node's identity in the space.
#[derive(Clone, Debug)]
pub(crate) struct Me {
    pub(crate) member: u64,
    pub(crate) peer: Bytes,
    /// How often the space had been recovered by hand when it joined.
    pub(crate) generation: u64,
    /// The members that it learned of when it joined, by Raft id.
    pub(crate) contacts: BTreeMap<u64, Bytes>,
}

/// The result of a request, as far as the node knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Completion {
    Applied(Outcome),
    /// It is certainly not in the log.
    NotProposed(&'static str),
    /// It may or may not be in the log.
    Unknown,
    /// The state can be read, which includes at least this Raft index.
    Readable(u64),
}

/// What a node does to others, or reports to the checker.
pub(crate) enum Effect {
    Send {
        peer: Bytes,
        bytes: Bytes,
        urgent: bool,
    },
    Offer {
        peer: Bytes,
        delivery: Delivery,
        file: Vec<u8>,
        frame: Bytes,
    },
    Fetch {
        reader: Box<Reader<SimDisk>>,
        first: u64,
        last: u64,
        max_bytes: u64,
    },
    Completed(u64, Completion),
    Role(Role, u64),
    /// Raft's log is committed up to here.
    Committed(Position),
    /// Raft has returned this committed entry.
    Chosen(Position, Bytes),
    /// A batch was applied.
    Applied {
        first: u64,
        commands: Vec<(Bytes, Outcome)>,
        changes: Vec<Change>,
        /// The chain and the digest after it; `None` if the state was corrupted on purpose.
        state: Option<([u8; 32], [u8; 32])>,
    },
    /// The state was replaced by a snapshot: its index, and its chain and digest.
    Replaced(u64, ([u8; 32], [u8; 32])),
    /// The members of the Raft group have changed.
    MembersChanged,
    /// The space was recovered to this generation without the node.
    Superseded(u64),
    /// The voters cannot agree on the state at an index.
    Disputed(u64),
    /// Others have proved that the node's log lacks entries.
    Shortened(String),
    Note(&'static str, String),
    /// The process ends itself.
    Fatal(String),
}

pub(crate) struct Shell {
    pub(crate) me: Me,
    pub(crate) boot: u64,
    pub(crate) disk: SimDisk,
    pub(crate) log: Log<SimDisk>,
    /// The log's first entry.
    pub(crate) log_begins: u64,
    /// The node's clocks, set before each step.
    pub(crate) now: Time,
    pub(crate) wall: u64,
    pub(crate) inputs: VecDeque<Input<Self>>,
    pub(crate) to_apply: VecDeque<ApplierInput>,
    pub(crate) own: Proposals<u64>,
    pub(crate) membership: Arc<Membership>,
    pub(crate) applied: u64,
    pub(crate) agreed: u64,
    /// Reads that wait for a Raft index: the index and the request.
    pub(crate) reading: Vec<(u64, u64)>,
    /// The last entry that a sole voter had when it started.
    pub(crate) begins_at: u64,
    /// Role, term and leader, as reported.
    pub(crate) leader: (Role, u64, Option<u64>),
    pub(crate) retention: Retention,
    pub(crate) writing: Option<Writing>,
    /// Peers without a connection.
    pub(crate) unconnected: BTreeSet<Bytes>,
    /// Whether its last write found the disk full.
    pub(crate) is_full: bool,
    /// The index at which it was removed, once it knows.
    pub(crate) removed: Option<u64>,
    /// The generation to which the space was recovered without it, once it knows.
    pub(crate) superseded_by: Option<u64>,
    /// The proof that its log lacks entries.
    pub(crate) shortened: Option<String>,
    /// Whether its state was corrupted and not repaired since.
    pub(crate) is_corrupt: bool,
    /// The index at which it was corrupted, or at which the node started.
    pub(crate) corrupt_since: u64,
    /// When the rebuilding of the state will be done.
    pub(crate) repaired_at: Option<Time>,
    pub(crate) effects: Vec<Effect>,
}

/// Returns a stand-in for a signature: a hash that depends on the signer.
fn signature(peer: &[u8], statement: &[u8]) -> Bytes {
    Bytes::copy_from_slice(&link(&SPACE, 0, 0, &[peer, statement].concat()))
}

impl Shell {
    pub(crate) fn complete(&mut self, request: u64, completion: Completion) {
        self.effects.push(Effect::Completed(request, completion));
    }

    fn note(&mut self, what: &'static str, text: impl ToString) {
        self.effects.push(Effect::Note(what, text.to_string()));
    }

    /// Writes an item of the current snapshot. Reports a finished one to the sequencer.
    pub(crate) fn write_snapshot(&mut self, state: &mut State) {
        let Some(writing) = self.writing.take() else { return };
        match writing.step(&self.disk, state) {
            Ok(Ok(writing)) => self.writing = Some(writing),
            Ok(Err((meta, file))) => match snapshots::kept(&self.disk) {
                Ok(kept) => self.inputs.push_back(Input::SnapshotSaved { meta, file, kept }),
                Err(e) => self.note("no snapshot", e),
            },
            Err(e) => {
                state.abandon_snapshot();
                self.note("no snapshot", e);
            }
        }
    }
}

impl SequencerDriver for Shell {
    type Pending = u64;
    type Reply = ();
    type Read = u64;
    type Disk = SimDisk;

    fn now(&self) -> Time {
        self.now
    }

    fn wall_clock(&self) -> u64 {
        self.wall
    }

    fn promise(&mut self, _: Level) -> bool {
        !self.is_full
    }

    fn membership(&self) -> Arc<Membership> {
        Arc::clone(&self.membership)
    }

    fn applied(&self) -> u64 {
        self.applied
    }

    fn removable(&self) -> u64 {
        self.agreed
    }

    fn proposals<T>(&mut self, with: impl FnOnce(&mut Proposals<u64>) -> T) -> T {
        with(&mut self.own)
    }

    fn log(&mut self) -> &mut Log<SimDisk> {
        &mut self.log
    }

    fn append(&mut self, persist: Persist) -> bool {
        let entries: Vec<_> = persist.entries.into_iter().map(to_log).collect();
        let hard_state = persist.hard_state.map(state_to_log);
        let mut result = self.log.append(&entries, hard_state);
        if let Err(AppendError::PendingFull { .. }) = result {
            if !self.sync() {
                return false;
            }
            result = self.log.append(&entries, hard_state);
        }
        if let Err(e) = result {
            let why = format!("the log refuses entries of Raft: {e}");
            self.effects.push(Effect::Fatal(why));
        }
        true
    }

    /// Syncs at once. For the writes that take simulated time, see `Running::sync`.
    fn sync(&mut self) -> bool {
        self.log.sync().is_ok()
    }

    fn fetch(&mut self, first: u64, last: u64, max_bytes: u64) {
        let reader = Box::new(self.log.reader());
        self.effects.push(Effect::Fetch { reader, first, last, max_bytes });
    }

    fn target_voters(&self) -> synod_core::group::VoterTarget {
        Default::default()
    }

    fn retention(&self) -> Retention {
        self.retention
    }

    fn snapshots(&mut self) -> Option<Vec<KeptSnapshot>> {
        snapshots::kept(&self.disk).ok()
    }

    fn retain_later(&mut self) {
        self.inputs.push_back(Input::Retain);
    }

    fn remove_snapshots_before(&mut self, index: u64) -> Result<(), String> {
        snapshots::remove(&self.disk, |found| found < index)
    }

    fn retained(&mut self, first_entry: u64, _: &[KeptSnapshot]) {
        if std::mem::replace(&mut self.log_begins, first_entry) < first_entry {
            self.note("compacted", first_entry);
        }
    }

    fn send(&mut self, peer: &Bytes, urgent: bool, bytes: Bytes) -> bool {
        if self.unconnected.contains(peer) {
            return false;
        }
        self.effects.push(Effect::Send { peer: peer.clone(), bytes, urgent });
        true
    }

    fn send_snapshot(&mut self, peer: &Bytes, file: &Path, frame: Bytes, delivery: Delivery) {
        match self.disk.contents(file).filter(|_| !self.unconnected.contains(peer)) {
            Some(file) => {
                let peer = peer.clone();
                self.effects.push(Effect::Offer { peer, delivery, file, frame });
            }
            None => self.inputs.push_back(delivery.ended(false)),
        }
    }

    fn sign(&self, statement: &[u8]) -> Bytes {
        signature(&self.me.peer, statement)
    }

    fn is_signed_by(&self, peer: &[u8], statement: &[u8], signed: &[u8]) -> bool {
        signature(peer, statement) == signed
    }

    fn apply(&mut self, input: ApplierInput) {
        match &input {
            ApplierInput::Entry(Committed { index, term, data, members }) => {
                let at = Position { index: *index, term: *term };
                self.effects.push(Effect::Committed(at));
                self.effects.push(match members {
                    Some(_) => Effect::MembersChanged,
                    None => Effect::Chosen(at, data.clone()),
                });
            }
            ApplierInput::Through(through) => self.effects.push(Effect::Committed(*through)),
            _ => {}
        }
        self.to_apply.push_back(input);
    }

    fn report(&mut self, event: Event<Self>) {
        match event {
            Event::Ended(request, unseen) => self.complete(
                request,
                match unseen {
                    ProposalError::Busy => Completion::NotProposed("busy"),
                    ProposalError::TooLarge => Completion::NotProposed("too large"),
                    ProposalError::NoQuorum => Completion::NotProposed("no quorum"),
                    ProposalError::Removed => Completion::NotProposed("removed"),
                    ProposalError::Superseded(_) => Completion::NotProposed("gone on"),
                    ProposalError::Unknown => Completion::Unknown,
                },
            ),
            Event::ReadIndex(request, Some(index)) => self.reading.push((index, request)),
            Event::ReadIndex(request, None) => {
                self.complete(request, Completion::NotProposed("no leader"))
            }
            Event::Replied((), result) => {
                self.note("ask", result.err().unwrap_or_else(|| "done".to_owned()));
            }
            Event::RoleChanged(role, term, leader) => {
                self.leader = (role, term, leader);
                self.effects.push(Effect::Role(role, term));
            }
            Event::Removed(at) => {
                self.removed = Some(at);
                self.note("notified of removal", at);
            }
            Event::Superseded(generation) => {
                self.superseded_by = Some(generation);
                self.effects.push(Effect::Superseded(generation));
            }
            Event::Refused(why) => self.note("refused", why),
            Event::Disputed(index) => self.effects.push(Effect::Disputed(index)),
            Event::LogLost(proof) => {
                self.disk.put(SHORTENED, proof.as_bytes());
                self.shortened = Some(proof.clone());
                self.effects.push(Effect::Shortened(proof));
            }
            Event::Witness(..) => {}
            Event::Warning(why) => self.note("warnings", why),
            Event::Fatal(why) => self.effects.push(Effect::Fatal(why)),
        }
    }
}

impl ApplierDriver for Shell {
    type Disk = SimDisk;

    fn now(&self) -> Time {
        self.now
    }

    fn batch_applied(&mut self, batch: &Batch, applied: &mut [Applied], state: &State) {
        let Some(first) = applied.first().map(|applied| applied.index) else { return };
        let published = self.membership.changed_at();
        assert_eq!(published, state.membership().changed_at(), "a reader finds an old membership");
        if self.leader.0 == Role::Leader {
            let foreign = batch.tags.iter().filter(|tag| tag.member != self.me.member);
            let foreign: u32 = foreign.map(|tag: &Tag| tag.count).sum();
            (0..foreign).for_each(|_| self.note("forwarded", first));
        }
        let outcomes = applied.iter().map(|applied| applied.outcome.clone());
        let commands = batch.commands.iter().cloned().zip(outcomes).collect();
        let state = (!self.is_corrupt).then(|| (state.chain(), state.digest()));
        let changes = applied.iter_mut().filter_map(|applied| applied.change.take()).collect();
        self.effects.push(Effect::Applied { first, commands, changes, state });
    }

    fn end(
        &mut self,
        first: u64,
        count: u32,
        mut outcome: impl FnMut(usize) -> Option<(u64, Outcome)>,
    ) {
        let effects = &mut self.effects;
        self.own.end(first, count, |place, request| {
            let completion = outcome(place).map(|(_, outcome)| Completion::Applied(outcome));
            effects.extend(completion.map(|completion| Effect::Completed(request, completion)));
        });
    }

    fn set_membership(&mut self, membership: &Membership) {
        self.membership = Arc::new(membership.clone());
    }

    fn set_applied(&mut self, entry: u64, _: u64) {
        self.applied = entry;
    }

    fn replaced(&mut self, state: &State, agreed: u64) {
        (self.agreed, self.is_corrupt) = (agreed, false);
        self.effects.push(Effect::Replaced(state.index(), (state.chain(), state.digest())));
    }

    fn report(&mut self, event: ApplierEvent) {
        match &event {
            ApplierEvent::Agreed(index) => {
                // A checkpoint of an earlier index does not prove that the corruption is gone.
                self.is_corrupt &= *index <= self.corrupt_since;
                self.agreed = *index;
                self.note("checkpoints", index);
            }
            ApplierEvent::Wrong(checkpoint) if !self.is_corrupt => {
                let index = checkpoint.mark.index;
                let why = format!("its state is wrong at {index}, and was not corrupted");
                self.effects.push(Effect::Fatal(why));
            }
            ApplierEvent::Diverged(checkpoint) => {
                let why = format!("its log was another at {}", checkpoint.mark.index);
                self.effects.push(Effect::Fatal(why));
            }
            ApplierEvent::Damaged => self.note("damaged", self.applied),
            ApplierEvent::StateWanted(why) => self.note("states requested", why),
            ApplierEvent::StateTaken(index) => self.note("states received", index),
            ApplierEvent::StateRefused(why) => self.note("states refused", why),
            ApplierEvent::Repaired => self.note("rebuilt", self.applied),
            ApplierEvent::TooNew(why) => self.effects.push(Effect::Fatal(why.to_string())),
            ApplierEvent::Unreadable(why) | ApplierEvent::Fatal(why) => {
                self.effects.push(Effect::Fatal(why.clone()));
            }
            ApplierEvent::Applied
            | ApplierEvent::Marked(_)
            | ApplierEvent::Wrong(_)
            | ApplierEvent::RequestState(_) => {}
        }
        self.inputs.extend(event.for_sequencer());
    }

    fn begin_snapshot(&mut self, state: &mut State, at: Position, members: &Members) {
        match Writing::begin(&self.disk, state, at, members) {
            Ok(writing) => self.writing = Some(writing),
            Err(e) => {
                self.abandon_snapshot(state);
                self.note("no snapshot", e);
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
        let state = snapshots::load(&self.disk, file).map(|(state, ..)| state);
        self.note("snapshots installed", file.display());
        state
    }

    fn read_snapshot(&mut self, file: &Path) -> Result<(State, Position), String> {
        snapshots::load(&self.disk, file).map(|(state, at, _)| (state, at))
    }

    fn remove_snapshot(&mut self, file: &Path) {
        // A second copy of the state that is used has taken the place of the first.
        if self.snapshots().is_some_and(|kept| kept.len() == 1) {
            return;
        }
        // It fails only if the power is off.
        drop(synod_core::log::disk::Disk::remove(&self.disk, file));
    }

    fn remove_snapshots(&mut self, through: u64, is_wrong: &dyn Fn(u64) -> bool) {
        let kept = snapshots::kept(&self.disk).unwrap_or_default();
        let ends_by = |index| kept.iter().any(|k| k.index == index && k.raft_index <= through);
        // The power may be off.
        drop(snapshots::remove(&self.disk, |index| ends_by(index) && is_wrong(index)));
    }

    fn snapshot_before(&mut self, index: u64) -> Result<Option<(State, Position)>, String> {
        let all = synod_core::snapshot::list(&self.disk, snapshots::folder());
        let found = all.map_err(|e| e.to_string())?.into_iter().find(|(found, _)| *found < index);
        found.map(|(_, path)| self.read_snapshot(&path)).transpose()
    }

    fn reader(&mut self) -> Result<Reader<SimDisk>, String> {
        Ok(self.log.reader())
    }
}
