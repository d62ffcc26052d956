//! Verifies the newest snapshot, and has a new one taken if it is damaged.
//!
//! Once retention has cut the log, that file is all that a restart, an engine or a lagging member can begin with. While
//! the node runs, the state in memory can still replace it.
//!
//! Damaged tables of facts are found here as well. The apply thread then rebuilds the state, and callers wait for that.

use super::apply_thread::ApplyInput;
use super::mailbox::Sender;
use super::shared::Shared;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use synod_store::snapshots::Snapshots;

/// How often the snapshot is verified if nobody needs it.
const INTERVAL: Duration = Duration::from_secs(600);
/// After a verification there is none for this multiple of its duration, which bounds the load on the disk.
const PAUSE_FACTOR: u32 = 20;
/// A verification that is quicker than this needs no pause.
const NEGLIGIBLE: Duration = Duration::from_millis(100);
/// How often those who wait for the rebuild look whether it has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Looks for damage in a space's snapshot and tables.
pub struct Scrubber {
    name: String,
    shared: Arc<Shared>,
    snapshots: Arc<Snapshots>,
    apply: Sender<ApplyInput>,
    /// When the snapshot was last found intact, and how long that took. Locked during a verification.
    verified: Mutex<(Instant, Duration)>,
    /// Whether a transfer of the snapshot has failed since.
    is_suspect: AtomicBool,
}

impl Scrubber {
    pub(super) fn new(
        name: String,
        shared: Arc<Shared>,
        snapshots: Arc<Snapshots>,
        apply: Sender<ApplyInput>,
    ) -> Self {
        let verified = Mutex::new((Instant::now(), Duration::ZERO));
        Self { name, shared, snapshots, apply, verified, is_suspect: AtomicBool::new(false) }
    }

    /// Has the snapshot verified at the next [`Scrubber::tick`].
    pub(super) fn suspect(&self) {
        self.is_suspect.store(true, Ordering::Relaxed);
    }

    /// Begins a verification on another thread if one is due.
    pub(super) fn tick(self: &Arc<Self>, now: Instant) {
        let Some((ended, _)) = self.verified.try_lock().map(|verified| *verified) else { return };
        if self.is_suspect.swap(false, Ordering::Relaxed) || now >= ended + INTERVAL {
            let scrubber = Arc::clone(self);
            tokio::task::spawn_blocking(move || scrubber.is_intact());
        }
    }

    /// Replaces the newest snapshot if it is damaged and the log does not reach back without it. To be called before the state
    /// in memory is given up.
    pub async fn secure_state(self: &Arc<Self>) {
        if self.shared.first_index() > 1
            && let Err(why) = self.verify_snapshot().await
        {
            tracing::error!("the damaged snapshot of {} was not replaced: {why}", self.name);
        }
    }

    /// Waits until the newest snapshot is intact, if there is one. Fails if a damaged one cannot be replaced.
    pub(super) async fn verify_snapshot(self: &Arc<Self>) -> Result<(), String> {
        let snapshots = &self.snapshots;
        let (mut newest, mut failed) = (snapshots.follow(), snapshots.subscribe_errors());
        let scrubber = Arc::clone(self);
        let is_intact = tokio::task::spawn_blocking(move || scrubber.is_intact()).await;
        if is_intact.map_err(|e| e.to_string())? {
            return Ok(());
        }
        tokio::select! {
            changed = newest.changed() => changed.map_err(|e| e.to_string()),
            _ = failed.changed() => Err(failed.borrow().clone()),
        }
    }

    /// How often a table or an image was found damaged or missing since the space was opened.
    pub fn damaged_tables(&self) -> u64 {
        self.snapshots.images().damage().count
    }

    /// Verifies all tables and images, because an engine has failed on one. If one is damaged, waits until the state is
    /// rebuilt.
    pub async fn verify_tables(&self) {
        let images = Arc::clone(self.snapshots.images());
        drop(tokio::task::spawn_blocking(move || images.verify_all()).await);
        self.wait_for_rebuild().await;
    }

    /// Waits until the state has no damaged tables, or the space is closed. It always pauses once, so that a caller who
    /// tries again does not spin.
    pub(super) async fn wait_for_rebuild(&self) {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            // In this order, since the apply thread sets the second before it clears the first.
            let is_due = self.snapshots.images().needs_rebuild()
                || self.shared.restrictions().rebuilding.is_some();
            if !is_due || self.shared.is_closing() {
                return;
            }
        }
    }

    /// Verifies the snapshot, and requests another if it is damaged. Blocks.
    fn is_intact(&self) -> bool {
        let mut verified = self.verified.lock();
        let ((ended, took), began) = (*verified, Instant::now());
        if took > NEGLIGIBLE && began < ended + took * PAUSE_FACTOR {
            return true;
        }
        self.snapshots.images().verify_all();
        let newest = self.snapshots.newest();
        let failed = newest.and_then(|saved| Some((self.snapshots.verify(&saved).err()?, saved)));
        let Some((error, damaged)) = failed else {
            *verified = (Instant::now(), began.elapsed());
            return true;
        };
        *verified = (Instant::now(), Duration::ZERO);
        drop(self.apply.send(ApplyInput::ReplaceSnapshot { damaged, error }));
        false
    }
}
