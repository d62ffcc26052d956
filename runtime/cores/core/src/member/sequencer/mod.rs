//! Orders the commands of a space together with the other members.
//!
//! # How to drive it
//!
//! 1. Pass all inputs that have arrived to [`Sequencer::handle`], then call [`Sequencer::flush`]. Commands that arrived
//!    together go into one batch. Call [`Sequencer::tick`] at the time that [`Sequencer::poll_timeout`] returns.
//! 2. Call [`Sequencer::step`] until it returns [`Step::Idle`]. At [`Step::Sync`], sync the log to disk and call
//!    [`Sequencer::synced`].

mod census;
mod divergence;
mod driver;
mod frames;
mod marks;
mod recovery;
mod snapshots;

use super::ApplierInput;
use crate::command::{Batch, Checkpoint, Command};
use crate::group::{
    self, Action, Census, Collector, Context, Coordinator, Identity, LeaderRequest, Mark,
    ProposalError, token,
};
use crate::level::Level;
use crate::order::{
    self, Config, Entry, Order, Output, Position, Recovered, Role, SnapshotMeta, StartError,
};
use crate::retention::KeptSnapshot;
use crate::time::Time;
use bytes::Bytes;
use divergence::Divergence;
pub use driver::SequencerDriver;
use snapshots::Snapshots;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// An input of a [`Sequencer`].
pub enum Input<D: SequencerDriver> {
    /// Propose a command.
    Propose(Bytes, D::Pending),
    /// Find a Raft index at or after everything that was acknowledged.
    ReadIndex(D::Read),
    /// Serve a request that only the leader can serve, or forward it.
    LeaderRequest(LeaderRequest, D::Reply),
    /// A frame has arrived.
    Frame {
        /// The sender, as authenticated by the transport.
        peer: Bytes,
        /// The frame.
        bytes: Bytes,
    },
    /// A snapshot has arrived from a peer and is on disk.
    Snapshot {
        /// The sender, as authenticated by the transport.
        peer: Bytes,
        /// The snapshot.
        file: PathBuf,
        /// Its log position.
        meta: SnapshotMeta,
        /// The frame that followed it.
        frame: Bytes,
    },
    /// A peer is connected.
    Connected(Bytes),
    /// A peer is disconnected. What was on its way may be lost.
    Disconnected(Bytes),
    /// Old entries for a member that lags behind. There are none if they could not be read.
    Fetched {
        /// The first index that was requested.
        first: u64,
        /// The entries.
        entries: Vec<Entry>,
    },
    /// The transfer of a snapshot to a lagging member has ended.
    SnapshotSent {
        /// The member.
        to: u64,
        /// Whether it has arrived.
        ok: bool,
    },
    /// The transfer of a snapshot to a member with a wrong state has ended.
    StateSent,
    /// A snapshot of this node's state is on disk.
    SnapshotSaved {
        /// Its log position.
        meta: SnapshotMeta,
        /// Its file.
        file: PathBuf,
        /// All snapshots on disk, newest first.
        kept: Vec<KeptSnapshot>,
    },
    /// A mark of the state was taken, to be signed.
    Marked(Mark),
    /// A majority of the voters has another history than this log.
    Diverged(Box<Checkpoint>),
    /// The state is wrong and is being rebuilt, or is right again.
    Repairing(bool),
    /// Request the state of this member, because the right one cannot be rebuilt from this node's log.
    RequestState(u64),
    /// Entries were applied.
    Applied,
    /// Remove snapshots and entries that need not be kept.
    Retain,
    /// Stop voting for good, because another node has taken over this member's identity.
    StopVoting,
    /// Whether this node has committed writes that the space has lost. The other members are told.
    LostWrites(bool),
}

/// Something that a [`Sequencer`] reports.
pub enum Event<D: SequencerDriver> {
    /// A proposal has ended without having been applied.
    Ended(D::Pending, ProposalError),
    /// A read has to see this Raft index. `None` if no leader has confirmed one.
    ReadIndex(D::Read, Option<u64>),
    /// The answer to a request.
    Replied(D::Reply, Result<(), String>),
    /// This node's role, the term, or the leader has changed.
    RoleChanged(Role, u64, Option<u64>),
    /// This node was removed from the space at this index, or earlier.
    Removed(u64),
    /// The space was recovered without this node and is in this generation now.
    Superseded(u64),
    /// A message was refused, for this reason.
    Refused(String),
    /// The voters disagree about the state at this index, and there is no majority.
    Disputed(u64),
    /// The log has lost entries that this node had acknowledged, as this text explains. The node votes no more.
    LogLost(String),
    /// This member, with this peer id, has proved that. It can let this node in again, even if the log lacks it.
    Witness(u64, Bytes),
    /// An error after which the node continues.
    Warning(String),
    /// An error after which the node has to stop.
    Fatal(String),
}

/// Why a snapshot is sent to a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// This member lags behind the log.
    Raft(u64),
    /// The member's state is wrong.
    State,
}

impl Delivery {
    /// Returns the input to pass to the [`Sequencer`] when the transfer has ended.
    pub fn ended<D: SequencerDriver>(self, ok: bool) -> Input<D> {
        match self {
            Self::Raft(to) => Input::SnapshotSent { to, ok },
            Self::State => Input::StateSent,
        }
    }
}

/// What the driver has to do next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Wait for inputs.
    Idle,
    /// Sync the log to disk, then pass this number to [`Sequencer::synced`].
    Sync(u64),
    /// Stop, because the space is being closed.
    Closed,
}

/// The arguments of [`Sequencer::new`].
pub struct Start {
    /// The space's id.
    pub space: [u8; 32],
    /// The secret that the space's members share.
    pub key: [u8; 32],
    /// The identity of this node.
    pub identity: Identity,
    /// Raft's settings.
    pub config: Config,
    /// What was on disk.
    pub recovered: Recovered,
    /// The newest snapshot.
    pub snapshot: Option<(SnapshotMeta, PathBuf)>,
    /// The maximum size of other members' proposals that wait for a batch, in bytes.
    pub max_forwarded_bytes: usize,
    /// The feature level up to which this member lets the space rise.
    pub supports: Level,
}

/// The state machine. The module describes how to drive it.
pub struct Sequencer<D: SequencerDriver> {
    space: [u8; 32],
    key: [u8; 32],
    order: Order,
    config: Config,
    coordinator: Coordinator<D::Pending, D::Reply>,
    /// The voters' marks, if this node is the leader.
    marks: Collector,
    /// This node's newest mark, and its signature.
    mark: Option<(Mark, Bytes)>,
    reads: BTreeMap<u64, D::Read>,
    /// Messages that wait for the disk.
    held: Vec<Message>,
    snapshots: Snapshots,
    divergence: Divergence,
    census: Census,
    /// The last entry that is known to be applied, and the last change of the membership.
    seen_applied: u64,
    seen_membership: u64,
    /// The last entry that was passed to the applier.
    through: Position,
}

/// A message of Raft.
struct Message {
    to: u64,
    bytes: Bytes,
    urgent: bool,
    snapshot: Option<SnapshotMeta>,
}

impl<D: SequencerDriver> Sequencer<D> {
    /// Creates the sequencer of a member that has just started. `through` is the last entry that was applied.
    pub fn new(start: Start, through: Position, now: Time) -> Result<Self, StartError> {
        let Start {
            space,
            key,
            identity,
            config,
            recovered,
            snapshot,
            max_forwarded_bytes,
            supports,
        } = start;
        Ok(Self {
            space,
            key,
            order: Order::new(config.clone(), recovered, now)?,
            config,
            census: Census::new(identity.member, supports),
            coordinator: Coordinator::new(identity, max_forwarded_bytes),
            marks: Collector::default(),
            mark: None,
            reads: BTreeMap::new(),
            held: Vec::new(),
            snapshots: Snapshots::new(snapshot),
            divergence: Divergence::default(),
            seen_applied: 0,
            seen_membership: 0,
            through,
        })
    }

    /// Raft.
    pub fn order(&self) -> &Order {
        &self.order
    }

    /// The identity of this node.
    pub fn me(&self) -> &Identity {
        self.coordinator.me()
    }

    /// The generation of the space.
    pub fn generation(&self) -> u64 {
        self.me().generation
    }

    /// The last entry that was passed to the applier.
    pub fn through(&self) -> Position {
        self.through
    }

    /// Returns when to call [`Sequencer::tick`], and why.
    pub fn poll_timeout(&self) -> Option<(Time, &'static str)> {
        self.order.poll_timeout()
    }

    /// Handles an input.
    pub fn handle(&mut self, driver: &mut D, input: Input<D>) {
        let input = match input {
            Input::Propose(command, pending) => {
                return self.notify(driver, group::Input::Propose(command, pending));
            }
            Input::LeaderRequest(request, reply) => {
                return self.notify(driver, group::Input::LeaderRequest(request, reply));
            }
            Input::Frame { peer, bytes } => return self.receive(driver, peer, &bytes),
            Input::Snapshot { peer, file, meta, frame } => {
                return self.receive_snapshot(driver, peer, file, meta, &frame);
            }
            Input::Connected(peer) => {
                self.send_sample_again(driver, &peer);
                return self.notify(driver, group::Input::Connected(peer));
            }
            Input::Disconnected(peer) => {
                return self.notify(driver, group::Input::Disconnected(peer));
            }
            Input::Marked(mark) => return self.sign(driver, mark),
            Input::Diverged(checkpoint) => return self.check_divergence(driver, &checkpoint),
            Input::RequestState(member) => return self.request_state(driver, member),
            Input::LostWrites(has_lost) => {
                return self.census.set_lost_writes(has_lost || self.divergence.has_diverged());
            }
            Input::Retain => return self.snapshots.retain(driver, &mut self.order),
            Input::SnapshotSaved { meta, file, kept } => {
                return self.snapshots.saved(driver, &mut self.order, (meta, file), kept);
            }
            Input::StateSent => return self.snapshots.state_sent(),
            // [`Sequencer::flush`] checks the progress after every input.
            Input::Applied => return,
            Input::ReadIndex(read) => {
                let request_id = self.coordinator.next_request_id();
                self.reads.insert(request_id, read);
                order::Input::ReadIndex { request_id }
            }
            Input::Repairing(is_repairing) => {
                self.snapshots.set_repairing(is_repairing);
                order::Input::DeclineLeadership(is_repairing)
            }
            Input::StopVoting => {
                self.divergence.mute();
                order::Input::StopVoting
            }
            Input::SnapshotSent { to, ok } => order::Input::SnapshotSent { to, ok },
            Input::Fetched { first, entries } => order::Input::Fetched { first, entries },
        };
        self.order.handle(driver.now(), input);
    }

    /// Proposes or forwards what has arrived since the last call.
    pub fn flush(&mut self, driver: &mut D) {
        self.check_applied(driver);
        self.raise_level(driver);
        self.notify(driver, group::Input::Flush);
    }

    /// Does what is due at [`Sequencer::poll_timeout`].
    pub fn tick(&mut self, driver: &mut D) {
        self.check_applied(driver);
        self.report_round_trips(driver);
        self.order.handle(driver.now(), order::Input::Timeout);
        self.notify(driver, group::Input::Tick);
        self.take_census(driver);
        self.show_progress(driver);
    }

    /// Carries out the outputs of Raft, until there are no more or a sync is needed.
    pub fn step(&mut self, driver: &mut D) -> Step {
        let (mut written, mut bytes) = (None, 0);
        while let Some(output) = self.order.poll_output() {
            match output {
                Output::Persist(persist) => {
                    written = Some(persist.number);
                    bytes += persist.entries.iter().map(|entry| entry.data.len()).sum::<usize>();
                    if let Some(snapshot) = &persist.snapshot {
                        driver.flush_applied();
                        if self.snapshots.install(driver, snapshot) {
                            self.through = snapshot.position;
                        }
                    }
                    if !driver.append(persist) {
                        return Step::Closed;
                    }
                }
                output => self.handle_output(driver, output, written.is_some()),
            }
        }
        match written {
            Some(number) => {
                driver.expect(bytes);
                Step::Sync(number)
            }
            None => {
                driver.flush_applied();
                Step::Idle
            }
        }
    }

    /// Continues after a sync: sends the messages that have waited for it.
    pub fn synced(&mut self, driver: &mut D, number: u64) {
        for message in std::mem::take(&mut self.held) {
            self.send_message(driver, message);
        }
        driver.flush_applied();
        self.order.handle(driver.now(), order::Input::Persisted { number });
    }

    /// Reads the list of snapshots again, after it has changed.
    pub fn refresh_snapshots(&mut self, driver: &mut D) {
        self.snapshots.refresh(driver);
    }

    fn handle_output(&mut self, driver: &mut D, output: Output, is_writing: bool) {
        match output {
            Output::Appended { request_id, term, index } => {
                self.notify(driver, group::Input::Appended { request_id, term, index });
            }
            Output::Commit { entries, through } => self.commit(driver, entries, through),
            Output::Dropped { request_id, why } => match self.reads.remove(&request_id) {
                Some(read) => driver.report(Event::ReadIndex(read, None)),
                None => self.notify(driver, group::Input::Rejected(request_id, why)),
            },
            Output::Fetch { first, last, max_bytes } => driver.fetch(first, last, max_bytes),
            Output::ReadReady { request_id, index } => {
                if let Some(read) = self.reads.remove(&request_id) {
                    // The index may be one of another history.
                    driver.report(Event::ReadIndex(
                        read,
                        (!self.divergence.is_muted()).then_some(index),
                    ));
                }
            }
            Output::Refused { from, why } => {
                self.check_log_loss(driver, from, &why);
                driver.report(Event::Refused(format!("of member {from}: {why}")));
            }
            Output::Role { role, term, leader } => {
                self.send_sample(driver, leader);
                driver.report(Event::RoleChanged(role, term, leader));
                self.notify(driver, group::Input::Role { role, term, leader });
                if role != Role::Leader {
                    self.marks.forget();
                }
                self.send_mark(driver, leader);
                self.raise_level(driver);
            }
            Output::Send { to, message: bytes, after, snapshot, urgent } => {
                let message = Message { to, bytes, urgent, snapshot };
                // A message that waits for any write is sent after the next sync.
                if after.is_some() && is_writing {
                    self.held.push(message);
                } else {
                    self.send_message(driver, message);
                }
            }
            Output::SnapshotWanted { index } => {
                driver.apply(ApplierInput::SnapshotWanted { at_least: index });
            }
            Output::Persist(_) => {}
        }
    }

    fn check_divergence(&mut self, driver: &mut D, checkpoint: &Checkpoint) {
        let signed = group::statement(&self.space, self.generation(), &checkpoint.mark);
        if let Some(loss) = self.divergence.check_checkpoint(driver, checkpoint, &signed) {
            self.stop_voting(driver, loss);
        }
    }

    fn check_log_loss(&mut self, driver: &mut D, from: u64, refusal: &order::MessageError) {
        let me = self.me().member;
        if let Some(loss) = self.divergence.check_refusal(driver, &self.order, me, from, refusal) {
            if let Some(peer) = self.coordinator.peer_of(&driver.membership(), from) {
                driver.report(Event::Witness(from, peer));
            }
            self.stop_voting(driver, loss);
        }
    }

    /// Stops voting for good, also after a restart. The node will join the space again as a new member.
    fn stop_voting(&mut self, driver: &mut D, loss: group::Loss) {
        if loss.has_diverged {
            self.census.set_lost_writes(true);
        }
        self.order.handle(driver.now(), order::Input::StopVoting);
        driver.report(Event::LogLost(loss.proof));
    }

    /// Proposes a command of the leader itself, which is not sent again if it is lost.
    fn propose_once(&mut self, driver: &mut D, command: &Command) {
        let batch =
            Batch { time: driver.wall_clock(), tags: Vec::new(), commands: vec![command.encode()] };
        let (request_id, data) = (self.coordinator.next_request_id(), batch.encode());
        self.order.handle(driver.now(), order::Input::Propose { request_id, data });
    }

    /// Passes committed entries to the applier.
    fn commit(&mut self, driver: &mut D, entries: Vec<order::Committed>, through: Position) {
        driver.expect(entries.iter().map(|entry| entry.data.len()).sum());
        let last = entries.last().map(|last| Position { index: last.index, term: last.term });
        for entry in entries {
            let (index, term) = (entry.index, entry.term);
            self.notify(driver, group::Input::Committed { index, term });
            driver.apply(ApplierInput::Entry(entry));
        }
        if last != Some(through) {
            driver.apply(ApplierInput::Through(through));
        }
        self.through = through;
        // On a leader, clients wait for the applier. Elsewhere, the leader waits for the sync, which comes first.
        if self.order.role() == Role::Leader {
            driver.flush_applied();
        }
    }

    /// Notifies Raft of what has been applied, and the coordinator of changes of the membership.
    fn check_applied(&mut self, driver: &mut D) {
        let raft_index = driver.applied();
        if raft_index <= self.seen_applied {
            return;
        }
        self.seen_applied = raft_index;
        self.order.handle(driver.now(), order::Input::Applied { raft_index });
        let changed = driver.membership().changed_at();
        if changed != self.seen_membership {
            self.seen_membership = changed;
            self.notify(driver, group::Input::MembersApplied);
            self.show_progress(driver);
        }
    }

    /// Passes an input to the coordinator, and carries out its actions.
    fn notify(&mut self, driver: &mut D, input: group::Input<D::Pending, D::Reply>) {
        self.pass_to_coordinator(driver, input);
        while let Some(action) = self.coordinator.poll_action() {
            match action {
                Action::Raft(input) => self.order.handle(driver.now(), input),
                Action::Send { peer, urgent, frame } => {
                    if !self.send(driver, &peer, urgent, &frame) {
                        self.pass_to_coordinator(driver, group::Input::NotSent(frame));
                    }
                }
                Action::Ended(pending, why) => driver.report(Event::Ended(pending, why)),
                Action::Answer(reply, result) => driver.report(Event::Replied(reply, result)),
                Action::Removed(at) => driver.report(Event::Removed(at)),
                Action::Superseded(generation) => driver.report(Event::Superseded(generation)),
                Action::Refused(why) => driver.report(Event::Refused(why.to_owned())),
            }
        }
    }

    fn pass_to_coordinator(&mut self, driver: &mut D, input: group::Input<D::Pending, D::Reply>) {
        let (now, wall, membership) = (driver.now(), driver.wall_clock(), driver.membership());
        let (raft, coordinator) = (&self.order, &mut self.coordinator);
        let (membership, target_voters) = (&*membership, driver.target_voters());
        let listed = driver.listed();
        driver.proposals(|own| {
            let listed = listed.as_deref();
            let mut context = Context { now, wall, raft, membership, target_voters, listed, own };
            coordinator.handle(&mut context, input);
        });
    }

    fn show_progress(&self, driver: &mut D) {
        let (now, membership) = (driver.now(), driver.membership());
        let (raft, coordinator) = (&self.order, &self.coordinator);
        let (membership, target_voters) = (&*membership, driver.target_voters());
        let progress = driver.proposals(|own| {
            coordinator.progress(&Context {
                now,
                wall: 0,
                raft,
                membership,
                target_voters,
                listed: None,
                own,
            })
        });
        let silence = |member| coordinator.silence(member, now);
        driver.show_progress(&progress, raft.last().index, silence);
    }
}
