//! The start of a simulated node from its disk, as in `runtime/spaces/space/src/open.rs`.

use super::data_loss::SHORTENED;
use super::node::{MARK_INTERVAL, Running};
use super::shell::{Effect, Me, Shell};
use super::snapshots::{SPACE, folder, load};
use bytes::Bytes;
use std::collections::{BTreeSet, VecDeque};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use synod_core::apply::State;
use synod_core::command::Batch;
use synod_core::group::{Identity, Proposals};
use synod_core::level::Level;
use synod_core::log::disk::Disk as _;
use synod_core::log::{self, Limits, Log, OpenError};
use synod_core::member::{Applier, MarkSchedule, ReplicaId, Resumed, Sequencer, Start, resume};
use synod_core::order::{Config, EntryKind, Members, Position, Role, SnapshotMeta};
use synod_core::retention::Retention;
use synod_core::snapshot;
use synod_core::time::Time;
use synod_sim::disk::SimDisk;

/// The space's secret key, which only members know.
pub(crate) const KEY: [u8; 32] = [9; 32];
/// The founder's Raft id.
pub(crate) const FOUNDER: u64 = 1;
const ELECTION_TICKS: u32 = 6;
/// Ticks between a leader's heartbeats. Two in a row may be lost before there is an election.
const HEARTBEAT_TICKS: u32 = 2;
/// How long after a commit the leader notifies followers if there are no new entries to send.
const NOTICE_AFTER: Duration = Duration::from_millis(3);
/// Short segments, so that logs get compacted.
pub(crate) const LIMITS: Limits =
    Limits { segment_bytes: 4096, pending_bytes: 1 << 20, ahead_bytes: 500 };
/// The file that marks a disk on which a log was created.
const BEGUN: &str = "begun";
/// The limit for pending proposals of other members, so small that it is sometimes exceeded.
const MAX_FORWARDED_BYTES: usize = 2_000;

/// The first processes are of the last release, so that the level rises amid faults.
pub(crate) fn supported(boot: u64) -> Level {
    if boot > 2 { Level::SUPPORTED } else { Level::WRITABLE }
}

/// Starts a node. This must never fail after a mere crash. The checker does not see the states of a node whose state
/// may be wrong.
pub(crate) fn open(disk: SimDisk, me: Me, boot: u64, is_wrong: bool) -> Result<Running, String> {
    let text = |e: log::disk::DiskError| e.to_string();
    if disk.contents(SHORTENED).is_some() {
        return Err("the log is short".to_owned());
    }
    disk.create_dir(folder()).map_err(text)?;
    disk.sync_dir(folder()).map_err(text)?;
    let found = snapshot::newest(&disk, folder(), SPACE).map_err(|e| e.to_string())?;
    for name in disk.list(folder()).map_err(text)? {
        if name.starts_with("incoming-") {
            disk.remove(&folder().join(name)).map_err(text)?;
        }
    }
    let (mut state, position, members, file) = match found.whole {
        Some((path, _)) => {
            let (state, at, members) = load(&disk, &path)?;
            (state, at, members, Some(path))
        }
        None => {
            let founders = Members::of_voters([FOUNDER]);
            (State::new(SPACE), Position::default(), founders, None)
        }
    };
    let log = open_log(&disk, position)?;
    let mut effects = Vec::new();
    let digests = |state: &State| (state.chain(), state.digest());
    if state.index() > 0 && !is_wrong {
        effects.push(Effect::Committed(position));
        effects.push(Effect::Replaced(state.index(), digests(&state)));
    }
    let snapshot = SnapshotMeta { position, members };
    let apply = |at, kind, data: Bytes| {
        if kind == EntryKind::Normal {
            effects.push(Effect::Chosen(at, data.clone()));
        }
        let batch = Batch::decode(&data).expect("a batch that was committed");
        let (first, mut commands, mut changes) = (state.index() + 1, Vec::new(), Vec::new());
        for command in &batch.commands {
            let applied = state.apply(batch.time, command);
            commands.push((command.clone(), applied.outcome));
            changes.extend(applied.change);
        }
        let state = (!is_wrong).then(|| digests(&state));
        effects.push(Effect::Applied { first, commands, changes, state });
    };
    let resumed = resume(&log, me.member, &snapshot, false, apply).map_err(|e| e.to_string())?;
    let Resumed { recovered, through, members } = resumed;
    let last = log.last().index;
    let begins_at = if members.is_sole_voter(me.member) { last } else { 0 };
    let generation = me.generation.max(state.membership().generation());
    let config = Config {
        generation,
        election_ticks: ELECTION_TICKS,
        heartbeat_ticks: HEARTBEAT_TICKS,
        commit_broadcast_delay: NOTICE_AFTER,
        cache_bytes: 4096,
        ..Config::new(me.member, SPACE, boot)
    };
    let Me { member, peer, contacts, .. } = me.clone();
    let start = Start {
        space: SPACE,
        key: KEY,
        identity: Identity { member, peer, boot, generation, contacts },
        config,
        recovered,
        snapshot: file.map(|file| (snapshot, file)),
        // With a limit of 0 there is room for one batch at a time, and the next one is refused.
        max_forwarded_bytes: if boot.is_multiple_of(2) { MAX_FORWARDED_BYTES } else { 0 },
        supports: supported(boot),
    };
    let sequencer = Sequencer::new(start, through, Time::ZERO).map_err(|e| e.to_string())?;
    let (membership, corrupt_since) = (Arc::new(state.membership().clone()), state.index());
    let schedule = MarkSchedule { every: MARK_INTERVAL, idle: None };
    let replica = ReplicaId { space: SPACE, member, boot, schedule };
    let applier = Applier::new(replica, state, through, members);
    let shell = Shell {
        me,
        boot,
        disk,
        log_begins: log.first_index(),
        log,
        now: Time::ZERO,
        wall: 0,
        inputs: VecDeque::new(),
        to_apply: VecDeque::new(),
        own: Proposals::default(),
        membership,
        applied: 0,
        agreed: applier.agreed(),
        reading: Vec::new(),
        begins_at,
        leader: (Role::Follower, 0, None),
        retention: Retention::Everything,
        writing: None,
        unconnected: BTreeSet::new(),
        is_full: false,
        removed: None,
        superseded_by: None,
        shortened: None,
        is_corrupt: false,
        corrupt_since,
        repaired_at: None,
        effects,
    };
    Ok(Running { sequencer, applier, shell, syncing: None, was_wrong: false })
}

fn open_log(disk: &SimDisk, applied: Position) -> Result<Log<SimDisk>, String> {
    let dir = Path::new("log");
    match Log::open(disk.clone(), dir, SPACE, LIMITS) {
        Ok((mut log, _)) => {
            let at = log::Position { term: applied.term, index: applied.index };
            log.install(at).map_err(|e| e.to_string())?;
            Ok(log)
        }
        Err(OpenError::Empty(_)) => {
            let names = disk.list(Path::new("")).map_err(|e| e.to_string())?;
            if names.iter().any(|name| name == BEGUN) {
                return Err("the log is gone".to_owned());
            }
            let failed = |e: log::disk::DiskError| e.to_string();
            disk.create_dir(dir).map_err(failed)?;
            let start = log::Position::default();
            let log =
                Log::create(disk.clone(), dir, SPACE, start, LIMITS).map_err(|e| e.to_string())?;
            disk.create(Path::new(BEGUN)).map_err(failed)?;
            disk.sync_dir(Path::new("")).map_err(failed)?;
            Ok(log)
        }
        Err(e) => Err(e.to_string()),
    }
}
