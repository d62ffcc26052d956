//! The state that a space's threads and its handle share.

use super::availability::{Restrictions, Unavailable};
use super::progress::{MemberProgress, Tracker};
use super::proposal::{Ended, Pending, PendingCounts};
use super::wall_clock::WallClock;
use parking_lot::{Mutex, MutexGuard, RwLock};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use synod_core::apply::{MemberRole, Membership};
use synod_core::group::VoterTarget;
use synod_core::group::{Findings, Listed, Proposals};
use synod_core::log::disk::Disk;
use synod_core::order::{Members, Progress};
use synod_core::retention::Retention;
use synod_store::FsDisk;
use tokio::sync::watch;

/// How often a full disk is checked while writes are requested.
const DISK_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// How long a write may take before the disk counts as hung. By then the other voters go on without this node.
pub(super) const HUNG_WRITE: Duration = Duration::from_secs(2);
/// A leader sends a snapshot again well within this time, if it is still needed.
const SNAPSHOT_RETRY: Duration = Duration::from_secs(15);
/// How long a leader may be silent before a member without a vote counts it as lost. Voters have done so by then.
const SILENT_LEADER: Duration = Duration::from_secs(2);
/// The maximum size of peers' frames that wait for the order thread, in bytes.
const MAX_INBOX_BYTES: usize = 64 << 20;

/// This node's role in a space, and the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leader {
    /// `leader`, `follower`, `candidate` or `observer`.
    pub role: &'static str,
    /// Raft's term.
    pub term: u64,
    /// The leader's Raft id, if it is known.
    pub leader: Option<u64>,
}

/// The shared state.
#[derive(Debug)]
pub(super) struct Shared {
    disk: FsDisk,
    /// The free space on the disk, in bytes, below which nothing is written.
    min_free: u64,
    is_full: AtomicBool,
    /// Whether a write waits for free space.
    is_blocked: AtomicBool,
    /// When the write began that is under way, if one is.
    writing_since: Mutex<Option<Instant>>,
    pub(super) syncs: super::syncs::Syncs,
    is_closing: AtomicBool,
    pub(super) queue: super::queue::Queue,
    pub(super) agenda: super::agenda::Published,
    pub(super) spellings: super::spellings::Wanted,
    pub(super) roll: super::roll::PublishedRoll,
    /// Why nothing can be written, if so, and when that was checked.
    full: Mutex<(Option<String>, Instant)>,
    /// The leader, and when it was heard last, or since when it is unknown.
    leader: Mutex<(Leader, Instant)>,
    log_bytes: AtomicU64,
    first_index: AtomicU64,
    pub(super) retention: super::retention_policy::Policy,
    target_voters: Mutex<VoterTarget>,
    /// The listed replicas, if this is the space of the node's cluster.
    pub(super) listed: Mutex<Option<Arc<Listed>>>,
    /// The pending proposals of this node.
    proposals: Mutex<Proposals<Pending>>,
    membership: RwLock<Arc<Membership>>,
    progress: Mutex<Tracker>,
    /// The new voters of a joint configuration.
    incoming: Mutex<BTreeSet<u64>>,
    /// This node's Raft id.
    pub(super) me: u64,
    /// Whether the space is this node's alone, whatever members its log names.
    pub(super) is_alone: bool,
    generation: AtomicU64,
    /// The highest generation that a peer has reported, or 0.
    reported_generation: AtomicU64,
    /// What restricts the use of the space, except what other fields say.
    restrictions: Mutex<Restrictions>,
    /// Whether the log has lost entries that this node had acknowledged.
    is_log_lost: watch::Sender<bool>,
    /// The member that has proved that, and its peer id.
    witness: Mutex<Option<(u64, bytes::Bytes)>>,
    /// Since when snapshots have not been stored, when the last was not, and the entry that has been the last applied since.
    missed_snapshots: Mutex<Option<(Instant, Instant, u64)>>,
    /// The first of the entries that could not be read for another member, and why.
    unreadable: Mutex<Option<(u64, String)>>,
    /// Why the state was rebuilt last, if it was.
    rebuild_reason: Mutex<Option<String>>,
    /// The number of times that the state was rebuilt.
    rebuilds: watch::Sender<u64>,
    agreed: AtomicU64,
    /// The first index that agents still need. It is 0 until the node has said.
    needed_from: AtomicU64,
    /// The number of messages from peers that were refused.
    refused: AtomicU64,
    /// The size of peers' frames that wait for the order thread, in bytes.
    inbox_bytes: AtomicUsize,
    applied_entry: AtomicU64,
    applied_index: AtomicU64,
    pub(super) pending: Arc<PendingCounts>,
    pub(super) clock: WallClock,
    findings: Mutex<Findings>,
    /// Whether the space's folder is a copy, and this node withholds its vote.
    pub(super) is_on_probation: AtomicBool,
}

impl Shared {
    pub(super) fn new(
        disk: FsDisk,
        min_free: u64,
        membership: Membership,
        (me, generation): (u64, u64),
        is_alone: bool,
    ) -> Self {
        let leader = Leader { role: "follower", term: 0, leader: None };
        Self {
            disk,
            min_free,
            is_full: AtomicBool::new(false),
            is_blocked: AtomicBool::new(false),
            writing_since: Mutex::default(),
            syncs: Default::default(),
            is_closing: AtomicBool::new(false),
            queue: Default::default(),
            agenda: Default::default(),
            spellings: Default::default(),
            roll: Default::default(),
            full: Mutex::new((None, Instant::now())),
            leader: Mutex::new((leader, Instant::now())),
            log_bytes: AtomicU64::new(0),
            first_index: AtomicU64::new(1),
            retention: Default::default(),
            target_voters: Mutex::default(),
            listed: Mutex::default(),
            needed_from: AtomicU64::new(0),
            proposals: Mutex::default(),
            membership: RwLock::new(Arc::new(membership)),
            progress: Mutex::default(),
            incoming: Mutex::default(),
            me,
            is_alone,
            generation: AtomicU64::new(generation),
            reported_generation: AtomicU64::new(0),
            restrictions: Mutex::default(),
            is_log_lost: watch::Sender::new(false),
            witness: Mutex::default(),
            missed_snapshots: Mutex::default(),
            unreadable: Mutex::default(),
            rebuild_reason: Mutex::default(),
            rebuilds: watch::Sender::new(0),
            agreed: AtomicU64::new(0),
            refused: AtomicU64::new(0),
            inbox_bytes: AtomicUsize::new(0),
            applied_entry: AtomicU64::new(0),
            applied_index: AtomicU64::new(0),
            pending: Arc::default(),
            clock: WallClock::new(),
            findings: Mutex::default(),
            is_on_probation: AtomicBool::new(false),
        }
    }

    /// Why nothing can be written to the disk, if so. Checks the disk again at intervals.
    fn why_full(&self) -> Option<String> {
        if !self.is_full() {
            return None;
        }
        let checked = self.full.lock().1;
        if checked.elapsed() >= DISK_CHECK_INTERVAL {
            self.recheck_disk();
        }
        self.full.lock().0.clone()
    }

    /// Checks the disk, which others fill and empty as well, unless a write waits for it.
    pub(super) fn recheck_disk(&self) {
        if !self.is_blocked.load(Ordering::Relaxed) {
            self.check_disk();
        }
    }

    pub(super) fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    fn set_full(&self, why: Option<String>) {
        self.is_full.store(why.is_some(), Ordering::Relaxed);
        *self.full.lock() = (why, Instant::now());
    }

    /// Called before a write.
    pub(super) fn begin_write(&self, now: Instant) {
        *self.writing_since.lock() = Some(now);
    }

    /// Called when a write has found the disk full and waits for free space.
    pub(super) fn block(&self, why: String) {
        self.writing_since.lock().get_or_insert_with(Instant::now);
        self.is_blocked.store(true, Ordering::Relaxed);
        self.set_full(Some(why));
    }

    /// Called after a write.
    pub(super) fn unblock(&self) {
        self.writing_since.lock().take().into_iter().for_each(|since| self.syncs.add(since));
        if self.is_blocked.swap(false, Ordering::Relaxed) {
            self.check_disk();
        }
    }

    pub(super) fn close(&self) {
        self.is_closing.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_closing(&self) -> bool {
        self.is_closing.load(Ordering::Relaxed)
    }

    /// Checks how much free space the disk has.
    pub(super) fn check_disk(&self) {
        let free = self.disk.free_space().unwrap_or(u64::MAX);
        self.retention.set_room(free.saturating_sub(self.min_free));
        let why = (free < self.min_free).then(|| {
            format!(
                "the disk has {} MiB left and {} MiB are kept free: make room, or lower --min-free; \
                 `synod space retain` deletes old history; reads go on",
                free >> 20,
                self.min_free >> 20
            )
        });
        self.set_full(why);
    }

    pub(super) fn disk(&self) -> &FsDisk {
        &self.disk
    }

    pub(super) fn min_free(&self) -> u64 {
        self.min_free
    }

    pub(super) fn free_bytes(&self) -> u64 {
        self.disk.free_space().unwrap_or(0)
    }

    pub(super) fn set_leader(&self, leader: Leader) {
        let mut known = self.leader.lock();
        // The time without a leader continues in a new term.
        if known.0.leader.is_some() || leader.leader.is_some() {
            known.1 = Instant::now();
        }
        known.0 = leader;
    }

    /// How long the write has taken that is under way, if one is.
    pub(super) fn writing_for(&self) -> Option<Duration> {
        self.writing_since.lock().map(|since| since.elapsed())
    }

    /// For how long the order thread has waited for a full or hung disk, if other voters can write meanwhile. It then
    /// neither leads nor hears of them.
    fn deaf_for(&self) -> Option<Duration> {
        let waited = self.writing_for()?;
        let may_lead = |(id, member): (&u64, &synod_core::apply::Member)| {
            *id != self.me && member.part == MemberRole::Voter
        };
        let is_stuck = self.is_blocked.load(Ordering::Relaxed) || waited >= HUNG_WRITE;
        (is_stuck && self.membership().members().iter().any(may_lead)).then_some(waited)
    }

    /// Called when a frame of a peer has arrived.
    pub(super) fn note_frame(&self, peer: &[u8]) {
        let membership = self.membership();
        let (known, heard) = &mut *self.leader.lock();
        // A node that catches up may not know its leader as a member yet.
        let is_sender =
            |id| membership.members().get(&id).is_none_or(|member| *member.peer == *peer);
        if known.leader.is_some_and(is_sender) {
            *heard = Instant::now();
        }
    }

    /// Whether the leader has been silent for too long. Raft forgets a leader only to begin an election, so a learner or a
    /// removed member would keep it for ever.
    fn is_silent(&self, known: Leader, heard: Instant) -> bool {
        known.role == "follower" && heard.elapsed() >= SILENT_LEADER && !self.is_voter()
    }

    pub(super) fn leaderless_for(&self) -> Option<Duration> {
        let (known, since) = *self.leader.lock();
        let is_lost = known.leader.is_none() || self.is_silent(known, since);
        is_lost.then(|| since.elapsed()).max(self.deaf_for()).max(self.stuck_for())
    }

    pub(super) fn note_missed_snapshot(&self) {
        let now = Instant::now();
        let since = self.stuck_for().and_then(|time| now.checked_sub(time)).unwrap_or(now);
        *self.missed_snapshots.lock() = Some((since, now, self.applied_entry()));
    }

    /// For how long this node has heard a leader without following it, since it cannot store the snapshot that it needs.
    fn stuck_for(&self) -> Option<Duration> {
        let (since, last, entry) = (*self.missed_snapshots.lock())?;
        (entry == self.applied_entry() && last.elapsed() < SNAPSHOT_RETRY).then(|| since.elapsed())
    }

    pub(super) fn leader(&self) -> Leader {
        let (known, since) = *self.leader.lock();
        if known.role == "leader" && self.deaf_for().is_some() || self.is_silent(known, since) {
            return Leader { role: "follower", leader: None, ..known };
        }
        known
    }

    pub(super) fn proposals(&self) -> MutexGuard<'_, Proposals<Pending>> {
        self.proposals.lock()
    }

    pub(super) fn findings(&self) -> MutexGuard<'_, Findings> {
        self.findings.lock()
    }

    pub(super) fn membership(&self) -> Arc<Membership> {
        Arc::clone(&self.membership.read())
    }

    /// The membership that counts on this node: an empty one if the space is its alone.
    pub(super) fn membership_in_force(&self) -> Arc<Membership> {
        if self.is_alone { Arc::default() } else { self.membership() }
    }

    pub(super) fn set_membership(&self, membership: Membership) {
        let membership = Arc::new(membership);
        *self.membership.write() = membership;
    }

    /// See [`Tracker::update`].
    pub(super) fn set_progress(
        &self,
        progress: &[Progress],
        last: u64,
        silent: impl Fn(u64) -> Duration,
    ) {
        self.progress.lock().update(Instant::now(), progress, last, silent);
    }

    /// Stores Raft's members, before the membership that has the same change.
    pub(super) fn set_members(&self, members: &Members) {
        let is_new = |id: &u64| members.is_joint() && !members.outgoing.contains(id);
        *self.incoming.lock() = members.voters.iter().copied().filter(is_new).collect();
    }

    pub(super) fn is_incoming(&self, member: u64) -> bool {
        self.incoming.lock().contains(&member)
    }

    pub(super) fn progress(&self) -> BTreeMap<u64, MemberProgress> {
        self.progress.lock().members()
    }

    /// Called when this node was removed from the space.
    pub(super) fn set_removed(&self, at: u64) {
        self.restrictions.lock().removed = Some(at);
        self.end_proposals(&Unavailable::Removed(at));
    }

    /// The index at which this node was removed, or a later one.
    pub(super) fn removed_at(&self) -> Option<u64> {
        self.restrictions.lock().removed
    }

    /// Overrides the restrictions, for tests.
    pub(super) fn set_restrictions(&self, restrictions: Restrictions) {
        self.report_generation(restrictions.superseded_by.unwrap_or(0));
        match restrictions.full.clone() {
            Some(why) => self.block(why),
            None => self.unblock(),
        }
        *self.restrictions.lock() = restrictions;
    }

    pub(super) fn set_observed(&self) {
        self.restrictions.lock().observed = true;
    }

    /// Everything that restricts the use of the space.
    pub(super) fn restrictions(&self) -> Restrictions {
        let (superseded_by, full) = (self.superseded_by(), self.why_full());
        Restrictions { superseded_by, full, ..self.restrictions.lock().clone() }
    }

    /// Stores the last entry that was applied, and the index of the space after it.
    pub(super) fn set_applied(&self, entry: u64, index: u64) {
        self.applied_index.store(index, Ordering::Relaxed);
        self.applied_entry.store(entry, Ordering::Release);
    }

    pub(super) fn applied_index(&self) -> u64 {
        self.applied_index.load(Ordering::Relaxed)
    }

    pub(super) fn applied_entry(&self) -> u64 {
        self.applied_entry.load(Ordering::Acquire)
    }

    pub(super) fn generation(&self) -> u64 {
        self.generation.load(Ordering::Relaxed)
    }

    pub(super) fn set_generation(&self, generation: u64) {
        self.generation.store(generation, Ordering::Relaxed);
    }

    /// The generation in which the space was recovered without this node, if a peer has reported one.
    pub(super) fn reported_generation(&self) -> Option<u64> {
        let generation = self.reported_generation.load(Ordering::Relaxed);
        (generation > self.generation()).then_some(generation)
    }

    /// As [`Shared::reported_generation`], unless this node still belongs to a quorum.
    pub(super) fn superseded_by(&self) -> Option<u64> {
        self.reported_generation().filter(|_| {
            // A learner belongs to no quorum, whomever it follows.
            self.leader().leader.is_none() || !self.is_voter()
        })
    }

    /// Whether this node is a voter, according to what it has applied.
    pub(super) fn is_voter(&self) -> bool {
        let membership = self.membership();
        let me = membership.members().get(&self.me);
        me.is_some_and(|member| member.part == MemberRole::Voter)
    }

    /// Called when a peer reports a generation. Returns whether it is the highest so far.
    pub(super) fn report_generation(&self, generation: u64) -> bool {
        self.reported_generation.fetch_max(generation, Ordering::Relaxed) < generation
    }

    pub(super) fn set_rebuilding(&self, why: Option<String>) {
        self.restrictions.lock().rebuilding = why;
    }

    pub(super) fn unconfirmed(&self) -> Option<String> {
        self.restrictions.lock().unconfirmed.clone()
    }

    pub(super) fn set_unconfirmed(&self, why: Option<String>) {
        self.restrictions.lock().unconfirmed = why;
    }

    pub(super) fn set_restored(&self, why: String) {
        self.restrictions.lock().restored = Some(why);
    }

    pub(super) fn set_witness(&self, member: u64, peer: bytes::Bytes) {
        *self.witness.lock() = Some((member, peer));
    }

    pub(super) fn witness(&self) -> Option<(u64, bytes::Bytes)> {
        self.witness.lock().clone()
    }

    /// Called when the log was found to have lost entries that this node had acknowledged.
    pub(super) fn set_shortened(&self, why: String) {
        self.restrictions.lock().shortened = Some(why.clone());
        self.end_proposals(&Unavailable::Shortened(why));
        self.is_log_lost.send_replace(true);
    }

    /// Ends all pending proposals, because this node will not see them applied. Those that may be in the log end as
    /// unknown, the others with this reason.
    pub(super) fn end_proposals(&self, why: &Unavailable) {
        self.proposals().end_all(|pending, is_certain| match is_certain {
            true => pending.end(Ended::NotProposed(why.clone().into())),
            false => drop(pending),
        });
    }

    /// Called when the entries from `first` on could not be read. Returns whether that is news.
    pub(super) fn set_unreadable(&self, first: u64, why: String) -> bool {
        self.unreadable.lock().replace((first, why)).is_none()
    }

    /// Called when the entries from `first` on were read, since a disk's error may pass.
    pub(super) fn set_readable(&self, first: u64) {
        self.unreadable.lock().take_if(|(failed, _)| *failed == first);
    }

    pub(super) fn unreadable(&self) -> Option<String> {
        self.unreadable.lock().as_ref().map(|(_, why)| why.clone())
    }

    /// Follows whether the log has lost entries.
    pub(super) fn is_log_lost(&self) -> watch::Receiver<bool> {
        self.is_log_lost.subscribe()
    }

    /// The last index at which a majority of the voters had the same state; `u64::MAX` if states are not compared.
    pub(super) fn agreed(&self) -> u64 {
        self.agreed.load(Ordering::Relaxed)
    }

    /// The last index that retention may remove.
    pub(super) fn removable(&self) -> u64 {
        self.agreed().min(self.needed_from.load(Ordering::Relaxed).saturating_sub(1))
    }

    /// Returns whether the index has changed.
    pub(super) fn set_needed_from(&self, index: u64) -> bool {
        self.needed_from.swap(index, Ordering::Relaxed) != index
    }

    pub(super) fn set_agreed(&self, index: u64) {
        self.agreed.store(index, Ordering::Relaxed);
    }

    /// Called when the state was rebuilt, with the reason.
    pub(super) fn set_rebuilt(&self, why: String) {
        *self.rebuild_reason.lock() = Some(why);
        self.set_rebuilding(None);
        self.rebuilds.send_modify(|count| *count += 1);
    }

    pub(super) fn rebuild_reason(&self) -> Option<String> {
        self.rebuild_reason.lock().clone()
    }

    pub(super) fn rebuilds(&self) -> watch::Receiver<u64> {
        self.rebuilds.subscribe()
    }

    pub(super) fn count_refused(&self) {
        self.refused.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn refused(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }

    /// Counts a frame that is to be sent to the order thread. Returns false if too many wait there already: the frame
    /// is then dropped, as a network might do.
    pub(super) fn enter_inbox(&self, bytes: usize) -> bool {
        let fits = self.inbox_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes <= MAX_INBOX_BYTES;
        if !fits {
            self.leave_inbox(bytes);
            self.count_refused();
        }
        fits
    }

    /// Called when the order thread has received a frame.
    pub(super) fn leave_inbox(&self, bytes: usize) {
        self.inbox_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    pub(super) fn target_voters(&self) -> VoterTarget {
        *self.target_voters.lock()
    }

    pub(super) fn set_target_voters(&self, voters: VoterTarget) {
        *self.target_voters.lock() = voters;
    }

    pub(super) fn retention(&self) -> Retention {
        self.retention.settings().in_force()
    }

    /// The first index whose command is still on disk.
    pub(super) fn first_index(&self) -> u64 {
        self.first_index.load(Ordering::Relaxed)
    }

    pub(super) fn set_first_index(&self, first: u64) {
        self.first_index.store(first, Ordering::Relaxed);
    }

    pub(super) fn set_log_bytes(&self, bytes: u64) {
        self.log_bytes.store(bytes, Ordering::Relaxed);
    }

    pub(super) fn log_bytes(&self) -> u64 {
        self.log_bytes.load(Ordering::Relaxed)
    }
}
