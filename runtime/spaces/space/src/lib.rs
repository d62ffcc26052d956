//! A space on this node: its two threads, and a handle to them.
//!
//! ```text
//!  propose ──► order            order: puts proposals into batches and runs Raft; one write and
//!              ▲ │                     one fdatasync for everything that has queued
//!      applied │ ▼ committed    apply: owns the state, and publishes what commands have changed
//!              apply ──► feed
//! ```
//! The queues between them are bounded by what *order* accepts: proposals by [`MAX_PROPOSALS`] and
//! [`MAX_PROPOSAL_BYTES`], committed entries by Raft's limit of unapplied bytes.

mod agenda;
mod apply_thread;
mod availability;
mod bases;
mod change_stream;
mod clock;
mod confirming;
mod draft;
mod fatal;
mod feed;
mod freshness;
mod hearsay;
mod high_water;
mod history;
mod info;
mod latency;
mod levels;
mod links;
mod mailbox;
pub mod newest;
mod observing;
mod open;
mod order_thread;
mod past;
mod polling;
mod progress;
mod proposal;
mod proposing;
mod queue;
pub mod rates;
mod reading;
mod received_snapshot;
mod replace_file;
mod reserving;
mod retention;
mod retention_policy;
mod roll;
mod scrub;
mod session;
mod setting;
mod shared;
mod sharing;
pub mod spans;
mod spellings;
mod subjects;
mod syncs;
#[cfg(test)]
mod tests;
mod voters;
mod wall_clock;
mod watched;
mod writing;

use crate::rates::Meter;
pub use agenda::Summaries;
use apply_thread::ApplyInput;
pub use availability::{Reading, Restrictions, Unavailable};
pub use bases::{Base, Bases};
use bytes::Bytes;
pub use draft::{Committed, commit_command, commit_draft, commit_or_find};
pub use feed::{Changes, Feed, Published};
pub use high_water::SyncedEnd;
pub use history::History;
pub use levels::Levels;
pub use links::Answered;
pub use links::{Done, Lane, Links, NoLinks, Offer};
use mailbox::Sender;
pub use observing::{LogServer, ServedEntries};
use observing::{ObserverShared, ObserverStatus};
pub use open::{ELECTION_TIMEOUT, FOUNDER, LocalMember, OpenSpace, OpenSpaceError};
pub use order_thread::closed_index;
use order_thread::{Entrance, OrderInput};
use parking_lot::Mutex;
pub use polling::BUSY_POLL;
pub use progress::MemberProgress;
pub use proposal::{Ended, MAX_PROPOSAL_BYTES, MAX_PROPOSALS, NotProposed, Reply, unknown_outcome};
pub use proposing::{Proposer, proposal_error, refusal_error};
pub use reading::LocalRead;
pub use received_snapshot::ReceivedSnapshot;
pub use reserving::{Reservations, Reserved};
pub use retention::Retainer;
pub use scrub::Scrubber;
pub use session::NodeSession;
pub use shared::Leader;
use shared::Shared;
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
pub use subjects::SpaceSubjects;
use synod_core::apply::Membership;
use synod_core::group::LeaderRequest;
use synod_core::group::observer::Roll;
use synod_core::level::Level;
use synod_core::member::Input;
pub use synod_core::member::MarkSchedule;
use synod_core::order::{Position, SnapshotMeta};
use synod_core::subject::KeyRing;
use synod_store::past::PastError;
use synod_store::snapshots::Snapshots;
use tokio::sync::oneshot;
pub use voters::Voters;
pub use watched::{Watch, Watched};

/// How long the leader may take to carry out a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a read waits for the leader to confirm an index, and then for this node to apply it.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a read waits for the index that its client asks for.
const INDEX_TIMEOUT: Duration = Duration::from_secs(5);

/// The error of a request that an observer cannot carry out.
pub const OBSERVER_ERROR: &str = "this node only observes the space: do it on a member, or join as one: `synod space \
    leave` here, then `synod space join TICKET`";

/// The handle to an open space. Cheap to clone.
#[derive(Clone)]
pub struct Space {
    inner: Arc<Inner>,
}

struct Inner {
    name: String,
    id: [u8; 32],
    order: Entrance,
    apply: Sender<ApplyInput>,
    /// The threads own it.
    replica: Weak<apply_thread::LockedReplica>,
    feed: Arc<Feed>,
    subjects: Arc<SpaceSubjects>,
    shared: Arc<Shared>,
    snapshots: Arc<Snapshots>,
    sharing: Arc<sharing::Sharing>,
    scrubber: Arc<Scrubber>,
    node_session: NodeSession,
    unused_ids: tokio::sync::Mutex<std::ops::Range<u64>>,
    schedule_session: NodeSession,
    proposer: Arc<Proposer>,
    reservations: Arc<Reservations>,
    levels: Levels,
    voters: Voters,
    retention: Retainer,
    bases: Bases,
    log_server: Arc<LogServer>,
    confirmer: Arc<confirming::Confirmer>,
    freshness: freshness::Freshness,
    hearsay: hearsay::Hearsay,
    /// Set if this node is an observer.
    observer: Option<Arc<ObserverShared>>,
    threads: Mutex<Vec<JoinHandle<()>>>,
    meter: Meter,
    was_sole_voter: bool,
    /// When it was opened, and its index then.
    opened: (Instant, u64),
}

impl Space {
    /// Whether it was closed, or is being closed.
    pub fn is_closed(&self) -> bool {
        self.inner.shared.is_closing()
    }

    /// The space's name on this node.
    pub fn name(&self) -> &str {
        &self.inner.name
    }

    /// The newest changes.
    pub fn feed(&self) -> &Arc<Feed> {
        &self.inner.feed
    }

    /// When this node opened the space, and the index that it had applied then.
    pub fn opened(&self) -> (Instant, u64) {
        self.inner.opened
    }

    /// The subjects of which the space knows.
    pub fn subjects(&self) -> &Arc<SpaceSubjects> {
        &self.inner.subjects
    }

    /// The way of commands into the log.
    pub fn proposer(&self) -> &Proposer {
        &self.inner.proposer
    }

    /// The queue in which transactions take turns.
    pub fn reservations(&self) -> &Arc<Reservations> {
        &self.inner.reservations
    }

    /// What the feature level allows.
    pub fn levels(&self) -> &Levels {
        &self.inner.levels
    }

    /// Who votes, and what is known against the members.
    pub fn voters(&self) -> &Voters {
        &self.inner.voters
    }

    /// How much of the history is kept.
    pub fn retention(&self) -> &Retainer {
        &self.inner.retention
    }

    /// The files with which engines begin.
    pub fn bases(&self) -> &Bases {
        &self.inner.bases
    }

    /// The checks of the snapshot and the tables.
    pub fn scrubber(&self) -> &Arc<Scrubber> {
        &self.inner.scrubber
    }

    /// The log as observers get it.
    pub fn log_server(&self) -> &Arc<LogServer> {
        &self.inner.log_server
    }

    /// The level up to which commands may be proposed.
    pub fn level(&self) -> Level {
        self.inner.levels.level()
    }

    /// The time by the clocks of the voters, in microseconds since 1970.
    pub fn time(&self) -> u64 {
        self.inner.shared.clock.time()
    }

    /// The time, if it is sure enough to delete by.
    pub fn sure_time(&self) -> Option<u64> {
        self.inner.shared.clock.sure_time(self.retention().in_force())
    }

    /// Whether this node is an observer of the space.
    pub fn is_observed(&self) -> bool {
        self.inner.observer.is_some()
    }

    /// Who may observe the space, according to what this node has applied.
    pub fn roll(&self) -> Arc<Roll> {
        self.inner.shared.roll.get()
    }

    /// Receives a decrypted announcement, as an observer.
    pub fn receive_gossip(&self, from: Bytes, bytes: Bytes) {
        if self.inner.shared.enter_inbox(bytes.len()) {
            drop(self.inner.order.enter(OrderInput::Gossip { from, bytes }));
        }
    }

    /// How far this node has come, if it is an observer.
    pub fn observer_status(&self) -> Option<ObserverStatus> {
        Some(self.inner.observer.as_ref()?.status(self.name()))
    }

    /// Whether this node lacks keys that another member can bring. The only member of an imported space has to do without.
    pub fn expects_keys(&self) -> bool {
        self.subjects().awaits_keys() && self.membership().members().len() > 1
    }

    /// Stores the keys of the space's subjects. Returns false if the space uses others.
    pub async fn install_keys(&self, keys: KeyRing) -> io::Result<bool> {
        let (subjects, feed) = (Arc::clone(&self.inner.subjects), Arc::clone(&self.inner.feed));
        let install = self.read_state(move |state| {
            let lacked = subjects.lacks_keys();
            let is_used = subjects.install(keys, state.kb())?;
            if lacked && is_used {
                // Readers have missed what could not be opened.
                feed.restart(state.index());
                subjects.clear_unread();
                // Those that the restart has woken may have looked before that.
                feed.restart(state.index());
            }
            Ok(is_used)
        });
        install.await.unwrap_or_else(|| Err(io::Error::other("the space is being closed")))
    }

    /// Whether this node was the only voter when the space was opened.
    pub fn was_sole_voter(&self) -> bool {
        self.inner.was_sole_voter
    }

    /// This node's role, and the leader.
    pub fn leader(&self) -> Leader {
        self.inner.shared.leader()
    }

    /// For how long this node has heard no leader; none if it hears one. For an observer, the age of its state.
    pub fn leaderless_for(&self) -> Option<Duration> {
        observing::leaderless_for(&self.inner.shared, self.inner.observer.as_deref())
    }

    /// Whether the space is this node's alone. Its log may name members all the same: those of where it was exported.
    pub fn is_alone(&self) -> bool {
        self.inner.shared.is_alone
    }

    /// The membership, according to what this node has applied.
    pub fn membership(&self) -> Arc<Membership> {
        self.inner.shared.membership_in_force()
    }

    /// Whether this node knows that the space goes on without it. It hears of no further removal then.
    pub fn is_left_behind(&self) -> bool {
        self.superseded_by().is_some() || self.inner.shared.removed_at().is_some()
    }

    /// Whether a peer may have what is for members.
    pub fn admits(&self, peer: &[u8]) -> bool {
        let is_member = |(id, _)| !self.inner.hearsay.has_removed(id);
        !self.is_left_behind() && self.membership().of_peer(peer).is_some_and(is_member)
    }

    /// As [`Space::admits`], for a peer without a membership proof. The log of a local space may name former members.
    pub fn has_member(&self, peer: &[u8]) -> bool {
        !self.is_alone() && self.admits(peer)
    }

    /// How often the space was recovered by hand.
    pub fn generation(&self) -> u64 {
        self.inner.shared.generation()
    }

    /// The generation in which the space continues without this node, if a peer has reported one and this node belongs
    /// to no quorum.
    pub fn superseded_by(&self) -> Option<u64> {
        self.inner.shared.superseded_by()
    }

    /// A warning if a member was recovered although this node still belongs to a quorum.
    pub fn divergence_warning(&self) -> Option<String> {
        let generation =
            self.inner.shared.reported_generation().filter(|_| self.superseded_by().is_none())?;
        Some(format!(
            "one of its members was recovered by hand at generation {generation} and goes on apart from this \
             quorum: there are two histories; have one side leave, and join the other"
        ))
    }

    /// Overrides the restrictions on the use of the space, for tests.
    pub fn set_restrictions(&self, restrictions: Restrictions) {
        self.inner.shared.set_restrictions(restrictions);
    }

    /// Checks whether commands may be proposed on this node.
    pub fn check_writes(&self) -> Result<(), Unavailable> {
        self.inner.shared.restrictions().check_writes()
    }

    /// Checks whether this node's state may be read.
    pub fn check_reads(&self, reading: Reading) -> Result<(), Unavailable> {
        self.inner.shared.restrictions().check_reads(reading)
    }

    /// Checks whether this node may send requests to the leader.
    pub fn check_requests(&self) -> Result<(), Unavailable> {
        self.inner.shared.restrictions().check_requests()
    }

    /// Makes the space read-only for good, because its folder is a copy and another node is the member.
    pub fn set_restored(&self, why: String) {
        self.inner.shared.set_restored(why);
        drop(self.inner.order.enter(Input::StopVoting.into()));
    }

    /// Waits until the log is found to have lost entries that this node had acknowledged.
    pub async fn wait_for_log_loss(&self) {
        // This cannot fail, because `self` holds the sender.
        drop(self.inner.shared.is_log_lost().wait_for(|is_lost| *is_lost).await);
    }

    /// The member that has proved such a loss, and its peer id.
    pub fn witness_of_loss(&self) -> Option<(u64, Bytes)> {
        self.inner.shared.witness()
    }

    /// Whether both are handles to the same open space.
    pub fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.inner, &other.inner)
    }

    /// Remembers the damage of the log that a reader has found, if that is its error.
    pub fn note_damage(&self, e: &PastError) {
        if let PastError::Read(synod_core::log::ReadError::Damaged(damage)) = e {
            self.inner.shared.set_unreadable(0, damage.to_string());
        }
    }

    /// Why entries of the log could not be read, if so.
    pub fn why_unreadable(&self) -> Option<String> {
        self.inner.shared.unreadable()
    }

    /// Why the state was rebuilt last, if it was.
    pub fn rebuild_reason(&self) -> Option<String> {
        self.inner.shared.rebuild_reason()
    }

    /// Follows how often the state was rebuilt.
    pub fn rebuilds(&self) -> tokio::sync::watch::Receiver<u64> {
        self.inner.shared.rebuilds()
    }

    /// The last entry of this member's log, committed or not. None if nothing can be appended to it.
    pub async fn log_end(&self) -> Option<Position> {
        let (reply, end) = oneshot::channel();
        self.inner.order.enter(OrderInput::LogEnd(reply)).ok()?;
        end.await.ok()
    }

    /// Makes this node the only member, for good, as a person has confirmed with this text.
    pub async fn recover(&self, words: String) -> Result<(), String> {
        let (reply, result) = oneshot::channel();
        let closed = || "the space is being closed".to_owned();
        self.inner.order.enter(OrderInput::Recover(words, reply)).map_err(|_| closed())?;
        result.await.map_err(|_| closed())?
    }

    /// What this node knows about the other members, by Raft id, if it is the leader.
    pub fn member_progress(&self) -> BTreeMap<u64, MemberProgress> {
        self.inner.shared.progress()
    }

    /// Whether a member's promotion is under way: until it ends, the space still needs a majority of the old voters.
    pub fn is_being_promoted(&self, member: u64) -> bool {
        self.inner.shared.is_incoming(member)
    }

    /// The space's id.
    pub fn id(&self) -> [u8; 32] {
        self.inner.id
    }

    /// Receives a frame from a peer. Never blocks: if too many frames wait, it is dropped.
    pub fn receive(&self, peer: Bytes, bytes: Bytes) {
        if self.inner.shared.enter_inbox(bytes.len()) {
            drop(self.inner.order.enter(Input::Frame { peer, bytes }.into()));
        }
    }

    /// Receives a snapshot from a peer, which is on disk, and the frame that followed it.
    pub fn receive_snapshot(&self, peer: Bytes, file: PathBuf, meta: SnapshotMeta, frame: Bytes) {
        drop(self.inner.order.enter(Input::Snapshot { peer, file, meta, frame }.into()));
    }

    /// Called when a snapshot that a peer has sent could not be received or stored.
    pub fn note_missed_snapshot(&self) {
        self.inner.shared.note_missed_snapshot();
    }

    /// Called when a peer was connected or disconnected.
    pub fn connected(&self, peer: Bytes, is_connected: bool) {
        let input = match is_connected {
            true => Input::Connected(peer),
            false => Input::Disconnected(peer),
        };
        drop(self.inner.order.enter(input.into()));
    }

    /// Sends a request to the leader and waits until it is carried out.
    pub async fn ask(&self, ask: LeaderRequest) -> Result<(), String> {
        self.check_requests().map_err(|why| why.to_string())?;
        let (reply, result) = oneshot::channel();
        let lost =
            || "the leader has not answered: `synod space members` shows who leads".to_owned();
        self.inner.order.enter(Input::LeaderRequest(ask, reply).into()).map_err(|_| lost())?;
        match tokio::time::timeout(REQUEST_TIMEOUT, result).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) | Err(_) => Err(lost()),
        }
    }

    /// Returns a way back to this handle that does not keep the space in memory.
    pub fn into_weak(self) -> impl Fn() -> Option<Self> {
        let inner = Arc::downgrade(&self.inner);
        move || Some(Self { inner: inner.upgrade()? })
    }

    /// Follows the schedules and activities that are pending.
    pub fn agenda(&self) -> tokio::sync::watch::Receiver<Summaries> {
        self.inner.shared.agenda.summaries.subscribe()
    }

    /// The session in which this node emits scheduled events.
    pub fn schedule_session(&self) -> &NodeSession {
        &self.inner.schedule_session
    }

    /// Whether it has ever had a schedule or an activity.
    pub fn uses_agenda(&self) -> bool {
        self.inner.shared.agenda.is_used.load(std::sync::atomic::Ordering::Relaxed)
    }

    /// The node's own session.
    pub fn node_session(&self) -> &NodeSession {
        &self.inner.node_session
    }

    /// The ids for `new_id/1` that this node has reserved and not given out.
    pub fn unused_ids(&self) -> &tokio::sync::Mutex<std::ops::Range<u64>> {
        &self.inner.unused_ids
    }

    /// Called at regular intervals: records the number of commands for the rate, checks the disk and the snapshot, and
    /// removes data that has become too old.
    pub fn sample(&self, now: Instant) {
        self.inner.shared.recheck_disk();
        self.inner.scrubber.tick(now);
        self.inner.meter.sample(now, self.inner.feed.applied());
        self.inner.retention.enforce();
        self.inner.subjects.flush_soon();
        self.inner.reservations.remove_silent();
    }

    /// Closes the space: waits for pending proposals, then marks the log as complete. Blocks until the threads have
    /// ended.
    pub fn close(&self) {
        let threads = {
            let mut threads = self.inner.threads.lock();
            std::mem::take(&mut *threads)
        };
        self.inner.shared.close();
        drop(self.inner.order.enter(OrderInput::Stop));
        for thread in threads {
            if thread.join().is_err() {
                tracing::error!("a thread of the space {} had panicked", self.inner.name);
            }
        }
        self.inner.subjects.flush_or_log();
    }
}
