//! Opening a space: reads the newest stored state and the log after it, and starts the threads.

mod error;
mod stored;

use super::apply_thread::{ApplyDriver, ApplyInput, ApplyThread, Replica};
use super::clock;
use super::confirming::Confirmer;
use super::fatal::exit_on_panic;
use super::high_water::{HighWater, end_of};
use super::links::Links;
use super::mailbox::{Receiver, mailbox};
use super::observing::{ObserverShared, ObserverThread};
use super::order_thread::{Entrance, NOTICE_DELAY, OrderDriver, OrderInput, OrderThread};
use super::order_thread::{LogWriter, closed_index};
use super::polling::Polling;
use super::scrub::Scrubber;
use super::session::NodeSession;
use super::sharing::Sharing;
use super::subjects::SpaceSubjects;
use super::{Bases, Levels, LogServer, Proposer, Reservations, Retainer, Voters};
use super::{Feed, Inner, Leader, MarkSchedule, Shared, Space};
use crate::order_thread::reporter;
use bytes::Bytes;
pub use error::OpenSpaceError;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};
use stored::Stored;
use synod_core::agenda::SENDER;
use synod_core::apply::State;
use synod_core::command::Batch;
use synod_core::group::observer::{Anchor, Observer};
use synod_core::group::{Identity, MAX_FORWARDED_BYTES, Place};
use synod_core::level::{Level, TooNew};
use synod_core::log::disk::Disk;
use synod_core::log::{self, Limits, Log, OpenError};
use synod_core::member::{Applier, ReplicaId, Resumed, Sequencer, Start, resume};
use synod_core::order::{self, Config, Members, Recovered};
use synod_core::retention::{Retention, Settings, of_space};
use synod_store::files::{BEGUN, RESTORED, SHORTENED, SYNCED};
use synod_store::folder::{is_copied, require_level};
use synod_store::fs_disk::FsDisk;
use synod_store::snapshots::Snapshots;

/// The Raft id of the founder of a space, which is the first one.
pub const FOUNDER: u64 = 1;
/// The default of [`OpenSpace::election_timeout`].
pub const ELECTION_TIMEOUT: Duration = Duration::from_millis(600);
/// The length of Raft's ticks.
const TICK_MILLIS: u32 = 100;
/// The number of ticks between a leader's heartbeats. Two in a row can be lost without an election.
const HEARTBEAT_TICKS: u32 = 2;

/// The arguments for opening a space.
#[derive(Clone, Debug)]
pub struct OpenSpace {
    /// The space's name on this node.
    pub name: String,
    /// The hash of its genesis.
    pub id: [u8; 32],
    /// Its folder, which exists.
    pub folder: PathBuf,
    /// The free space on the disk, in bytes, below which nothing is written.
    pub min_free: u64,
    /// The retention unless the node or the space has a setting for it.
    pub default_retention: Option<Retention>,
    /// How long a thread polls for the next step of a small write before it sleeps; never, if zero.
    pub busy_poll: Duration,
    /// A voter starts an election after once to twice this time without a message of the leader.
    pub election_timeout: Duration,
    /// The node's name.
    pub node: String,
    /// Random bytes that are unique to this process.
    pub seed: [u8; 16],
    /// The identity of this node in the space.
    pub me: LocalMember,
    /// The position at which this node was admitted, if it is an observer.
    pub observes: Option<Anchor>,
    /// When to take marks of the state, which the voters compare.
    pub mark_schedule: MarkSchedule,
    /// The transport to other nodes.
    pub links: Arc<dyn Links>,
}

/// The identity of this node in a space.
#[derive(Clone, Debug)]
pub struct LocalMember {
    /// Its Raft id.
    pub member: u64,
    /// Its peer id.
    pub peer: Bytes,
    /// The secret that the space's members share.
    pub key: [u8; 32],
    /// How often the space was recovered by hand.
    pub generation: u64,
    /// Peer ids by Raft id, which the node has received when it joined, for members that are not in its log yet.
    pub contacts: BTreeMap<u64, Bytes>,
}

impl LocalMember {
    /// The identity of the only member of a space that nobody can join.
    pub fn alone() -> Self {
        let (peer, contacts) = (Bytes::new(), BTreeMap::new());
        Self { member: FOUNDER, peer, key: [0; 32], generation: 0, contacts }
    }
}

impl OpenSpace {
    /// Opens the space. Creates it if its folder is empty.
    pub fn open(self) -> Result<Space, OpenSpaceError> {
        let disk = FsDisk::new(&self.folder);
        if let Ok(why) = std::fs::read_to_string(self.folder.join(SHORTENED)) {
            return Err(OpenSpaceError::Shortened(why));
        }
        let snapshots = Snapshots::open(disk.clone(), self.id)?;
        let mut stored = Stored::read(&snapshots, self.id)?;
        super::received_snapshot::remove_temporary(&disk)?;
        let retention = super::retention::read(&disk)?;
        let target_voters = super::voters::read(&disk)?;
        let log = self.open_log(&disk, stored.snapshot_end())?;
        if !stored.is_in(&log) {
            stored = Stored::of_snapshot(&snapshots, self.id)?;
        }
        let applied = stored.snapshot_end();
        let (last, closed) = (log.last().index, closed_index(&self.folder));
        if last < closed {
            let (log, mark) = (self.folder.join("log"), self.folder.join("closed"));
            return Err(OpenSpaceError::LogShort { log, last, closed, mark });
        }
        if log.before().index > applied.index {
            let (folder, first) = (self.folder.join("snapshots"), log.before().index + 1);
            return Err(OpenSpaceError::SnapshotMissing { folder, first });
        }
        let Stored { mut state, through, changes, snapshot } = stored;
        let snapshot_time = snapshot.as_ref().map(|(.., time)| *time);
        // Otherwise a large space that is often restarted would never have another snapshot.
        let since_snapshot = changes.as_ref().map_or(0, |_| log.bytes_after(applied.index));
        let subjects =
            SpaceSubjects::open(&self.folder, &state).map_err(OpenSpaceError::SubjectKeys)?;
        let feed =
            Feed::restored(state.index(), &changes.unwrap_or_default(), |it| subjects.publish(it));
        // An observer writes only committed entries. In a copied folder, it will never be known which are.
        let is_all_committed = self.observes.is_some() || self.folder.join(RESTORED).exists();
        let mut replayed = Ok(());
        let apply = |_, _, batch| {
            replayed = replayed.and_then(|()| replay(&mut state, &feed, &subjects, &batch));
        };
        let resumed = resume(&log, self.me.member, &through, is_all_committed, apply)?;
        replayed?;
        require_level(&self.folder, state.level()).map_err(OpenSpaceError::Version)?;
        let Resumed { mut recovered, through, members } = resumed;
        recovered.snapshot = snapshot.as_ref().filter(|_| applied.index > 0).map(|it| it.0.clone());
        let opened = Opened {
            disk,
            log,
            state,
            feed,
            subjects,
            snapshots,
            through,
            members,
            snapshot_time,
            since_snapshot,
            retention,
            target_voters,
        };
        if let Some(anchor) = self.observes.clone() {
            return self.start_observer(opened, applied.index, anchor);
        }
        let generation = self.me.generation.max(opened.state.membership().generation());
        let config = Config {
            generation,
            election_ticks: (self.election_timeout.as_millis() as u32).div_ceil(TICK_MILLIS),
            heartbeat_ticks: HEARTBEAT_TICKS,
            commit_broadcast_delay: NOTICE_DELAY,
            is_copy: !self.folder.join(RESTORED).exists() && is_copied(&self.folder),
            ..Config::new(self.me.member, self.id, self.boot())
        };
        let snapshot = snapshot.map(|(meta, file, _)| (meta, file));
        self.start_member(opened, config, recovered, snapshot)
    }

    fn open_log(
        &self,
        disk: &FsDisk,
        applied: order::Position,
    ) -> Result<Log<FsDisk>, OpenSpaceError> {
        let dir = Path::new("log");
        match Log::open(disk.clone(), dir, self.id, Limits::default()) {
            Ok((mut log, recovered)) => {
                let mark = self.folder.join(SYNCED);
                let Ok(synced) = HighWater::read(&self.folder) else {
                    return Err(OpenSpaceError::EndUnknown(mark));
                };
                if let Some((name, bytes)) = synced.filter(|synced| *synced > end_of(&log)) {
                    let segment = self.folder.join(dir).join(name);
                    return Err(OpenSpaceError::EndLost { segment, bytes, mark });
                }
                if let Some(cut) = &recovered.cut {
                    tracing::warn!(
                        "{cut}; they are cut off: the write was not finished, and nothing of it was acknowledged, \
                         unless the disk has lost data that it had synced"
                    );
                }
                for name in &recovered.ignored {
                    tracing::warn!("{name} in the log's folder is not a log file, and is ignored");
                }
                log.install(log::Position { term: applied.term, index: applied.index })?;
                Ok(log)
            }
            // Do not replace a lost log with an empty one, because the node would forget what it has acknowledged.
            Err(OpenError::Empty(_)) if disk.list(Path::new(""))?.iter().any(|n| n == BEGUN) => {
                Err(OpenSpaceError::LogMissing(self.folder.join(dir)))
            }
            Err(OpenError::Empty(_)) => {
                disk.create_dir(dir)?;
                let start = log::Position::default();
                let log = Log::create(disk.clone(), dir, self.id, start, Limits::default())?;
                disk.create(Path::new(BEGUN))?;
                disk.sync_dir(Path::new(""))?;
                Ok(log)
            }
            Err(e) => Err(e.into()),
        }
    }

    fn start_member(
        mut self,
        opened: Opened,
        config: Config,
        recovered: Recovered,
        snapshot: Option<(order::SnapshotMeta, PathBuf)>,
    ) -> Result<Space, OpenSpaceError> {
        self.me.generation = config.generation;
        let (last, through) = (opened.log.last().index, opened.through);
        let was_sole_voter = opened.members.is_sole_voter(self.me.member);
        let Parts { mut inner, inputs, disk, writer, apply_thread } = self.build(opened, None);
        inner.was_sole_voter = was_sole_voter;
        let boot = self.boot();
        let LocalMember { member, peer, contacts, key, generation } = self.me;
        let is_member = !peer.is_empty() && !self.folder.join(RESTORED).exists();
        let start = Start {
            space: self.id,
            key,
            identity: Identity { member, peer, boot, generation, contacts },
            config,
            recovered,
            snapshot,
            max_forwarded_bytes: MAX_FORWARDED_BYTES,
            supports: if is_member { Level::SUPPORTED } else { Level::FIRST },
        };
        let order_thread = OrderThread::new(
            Sequencer::new(start, through, clock::now())?,
            OrderDriver {
                space: self.id,
                name: inner.name.clone(),
                inputs,
                to_self: inner.order.mailbox.clone(),
                writer,
                disk,
                to_apply: inner.apply.clone(),
                replica: Arc::clone(&apply_thread.replica),
                snapshots: Arc::clone(&inner.snapshots),
                scrubber: Arc::clone(&inner.scrubber),
                shared: Arc::clone(&inner.shared),
                links: self.links,
                polling: Polling::new(self.busy_poll),
                committed: Vec::new(),
                sent_to_apply: 0,
            },
        );
        let entrance = inner.order.clone();
        inner.spawn("order", move || order_thread.run(&entrance))?;
        inner.spawn("apply", move || apply_thread.run())?;
        if was_sole_voter {
            // A sole voter elects itself and commits its whole log. Wait until everything that was acknowledged before
            // can be read again.
            let (applied, waiting) = mpsc::sync_channel(1);
            let notify = Box::new(move |_| {
                let _ = applied.send(());
            });
            drop(inner.apply.send(ApplyInput::NotifyApplied { entry: last, notify }));
            let _ = waiting.recv();
        }
        Ok(Space { inner: Arc::new(inner) })
    }

    /// `snapshot` is the last entry in the newest snapshot.
    fn start_observer(
        mut self,
        opened: Opened,
        snapshot: u64,
        anchor: Anchor,
    ) -> Result<Space, OpenSpaceError> {
        let through = opened.through;
        let at = log::Position { term: through.term, index: through.index };
        let place = Place { at, chain: opened.state.place() };
        let members = opened.members.clone();
        self.me.generation = opened.state.membership().generation();
        let observer_shared = Arc::new(ObserverShared::new(Arc::clone(&self.links), &anchor));
        let Parts { mut inner, inputs, disk, writer, apply_thread } =
            self.build(opened, Some(Arc::clone(&observer_shared)));
        inner.shared.set_observed();
        inner.shared.set_applied(at.index, place.chain.index);
        inner.shared.set_leader(Leader { role: "observer", term: at.term, leader: None });
        let boot = self.boot();
        let memory = super::observing::memory::read(&disk);
        let observer_thread = ObserverThread {
            id: self.id,
            observer: Observer::new(self.id, anchor, place, memory, boot, clock::now()),
            inputs,
            to_self: inner.order.mailbox.clone(),
            writer,
            disk,
            apply: inner.apply.clone(),
            snapshots: Arc::clone(&inner.snapshots),
            shared: Arc::clone(&inner.shared),
            observer_shared,
            members,
            snapshot,
            kept: Vec::new(),
            peers_checked: None,
        };
        inner.spawn("observe", move || observer_thread.run())?;
        inner.spawn("apply", move || apply_thread.run())?;
        Ok(Space { inner: Arc::new(inner) })
    }

    /// Connects what members and observers have in common.
    fn build(&self, opened: Opened, observer: Option<Arc<ObserverShared>>) -> Parts {
        let Opened { disk, log, state, feed, subjects, snapshots, through, members, .. } = opened;
        let LocalMember { member, generation, .. } = self.me;
        let membership = state.membership().clone();
        let (ids, is_alone) = ((member, generation), self.me.peer.is_empty());
        let shared = Arc::new(Shared::new(disk.clone(), self.min_free, membership, ids, is_alone));
        shared.clock.set_log_time(state.time());
        shared.queue.follow(&state);
        shared.agenda.replace(&state);
        shared.spellings.follow(&state);
        shared.roll.replace(&state);
        let (own, space, flag) = (opened.retention, of_space(&state), self.default_retention);
        shared.retention.change(|it| *it = Settings { own, space, flag });
        shared.set_target_voters(opened.target_voters);
        let (feed, snapshots) = (Arc::new(feed), Arc::new(snapshots));
        let subjects = Arc::new(subjects);
        let (order, inputs) = mailbox();
        let (apply, apply_inputs) = mailbox();
        let (space, boot, schedule) = (self.id, self.boot(), self.mark_schedule);
        let mut applier =
            Applier::new(ReplicaId { space, member, boot, schedule }, state, through, members);
        applier.add_since_snapshot(opened.since_snapshot as usize);
        let (sharing, orders) = Sharing::new();
        shared.set_agreed(applier.agreed());
        let driver = ApplyDriver {
            to_order: reporter(order.clone()),
            feed: Arc::clone(&feed),
            subjects: Arc::clone(&subjects),
            snapshots: Arc::clone(&snapshots),
            shared: Arc::clone(&shared),
            writing: None,
            snapshot_time: opened.snapshot_time,
            snapshot_index: snapshots.newest().map_or(0, |it| it.index),
            rebuilding: None,
            sharing: Arc::clone(&sharing),
            since_image: 0,
            since_packing: 0,
            declared_keys: 0,
            snapshot_size: applier.state().kb().snapshot_bytes(),
        };
        let to_apply = apply.clone();
        snapshots.images().set_alarm(Box::new(move || drop(to_apply.send(ApplyInput::Wake))));
        let replica = Replica { applier, driver, to_self: apply.clone(), waiting: Vec::new() };
        let apply_thread = ApplyThread {
            replica: Arc::new(crate::apply_thread::LockedReplica::new(replica)),
            inputs: apply_inputs,
            orders: Some(orders),
        };
        let writer = LogWriter::new(log, Arc::clone(&shared));
        let replica = Arc::downgrade(&apply_thread.replica);
        let levels = Levels::new(shared.clone(), feed.clone());
        let scrubber =
            Scrubber::new(self.name.clone(), shared.clone(), snapshots.clone(), apply.clone());
        let entrance = Entrance::new(order.clone());
        let proposer =
            Proposer::new(shared.clone(), feed.clone(), subjects.clone(), entrance.clone());
        let (scrubber, proposer) = (Arc::new(scrubber), Arc::new(proposer));
        let node_session = NodeSession::new(self.node.clone(), self.seed);
        let inner = Inner {
            reservations: Arc::new(Reservations::new(
                node_session.label().to_owned(),
                shared.clone(),
                proposer.clone(),
                observer.clone(),
            )),
            log_server: Arc::new(LogServer::new(
                (self.name.clone(), self.id),
                shared.clone(),
                snapshots.clone(),
                scrubber.clone(),
                (order.clone(), apply.clone()),
                observer.clone(),
            )),
            bases: Bases::new(
                feed.clone(),
                sharing.clone(),
                snapshots.clone(),
                scrubber.clone(),
                apply.clone(),
            ),
            retention: Retainer::new(shared.clone(), feed.clone(), order.clone(), apply.clone()),
            voters: Voters::new(shared.clone(), order.clone()),
            confirmer: Arc::new(Confirmer::new(order.clone(), apply.clone(), replica.clone())),
            levels,
            proposer,
            name: self.name.clone(),
            id: self.id,
            order: entrance,
            sharing,
            scrubber,
            apply,
            replica,
            opened: (Instant::now(), feed.applied()),
            feed,
            subjects,
            shared,
            snapshots,
            freshness: super::freshness::Freshness::new(Instant::now()),
            hearsay: Default::default(),
            unused_ids: Default::default(),
            node_session,
            schedule_session: NodeSession::new(SENDER.to_owned(), self.seed.map(|byte| !byte)),
            observer,
            threads: Default::default(),
            meter: Default::default(),
            was_sole_voter: false,
        };
        Parts { inner, inputs, disk, writer, apply_thread }
    }

    /// Identifies this process of the node.
    fn boot(&self) -> u64 {
        let [a, b, c, d, e, f, g, h, ..] = self.seed;
        u64::from_le_bytes([a, b, c, d, e, f, g, h])
    }
}

impl Inner {
    fn spawn(
        &mut self,
        role: &str,
        run: impl FnOnce() + Send + 'static,
    ) -> Result<(), OpenSpaceError> {
        let name = format!("{role} {}", self.name);
        let thread = thread::Builder::new().name(name.clone());
        let thread = thread.spawn(move || exit_on_panic(&name, run))?;
        self.threads.get_mut().push(thread);
        Ok(())
    }
}

/// The parts of an open space before its threads have started.
struct Parts {
    inner: Inner,
    /// The inputs of the order thread or the observer's.
    inputs: Receiver<OrderInput>,
    disk: FsDisk,
    writer: LogWriter,
    apply_thread: ApplyThread,
}

/// What was read from disk.
struct Opened {
    disk: FsDisk,
    log: Log<FsDisk>,
    state: State,
    feed: Feed,
    subjects: SpaceSubjects,
    snapshots: Snapshots,
    /// The last entry that was applied, and Raft's members there.
    through: order::Position,
    members: Members,
    snapshot_time: Option<u64>,
    since_snapshot: u64,
    retention: Option<Retention>,
    target_voters: synod_core::group::VoterTarget,
}

/// Applies a batch of the log.
fn replay(
    state: &mut State,
    feed: &Feed,
    subjects: &SpaceSubjects,
    data: &Bytes,
) -> Result<(), TooNew> {
    match Batch::decode(data) {
        Ok(batch) => {
            batch.check_supported()?;
            let applied = batch.commands.iter().map(|command| state.apply(batch.time, command));
            let mut applied: Vec<_> = applied.collect();
            feed.push_applied(state.index(), &mut applied, |change| subjects.publish(change));
        }
        Err(e) => tracing::error!("a log entry is not a batch of commands: {e}"),
    }
    Ok(())
}
