//! The fetches that are under way: how far each is, and how it is stopped.

use crate::locks::Locks;
use crate::types::Hash;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_bridge::PeerId;
use tokio::sync::{OwnedMutexGuard, Semaphore, watch};

/// The fetches that are under way or wait for their turn.
const MAX_JOBS: usize = 256;
/// Those that move bytes at once.
const MAX_RUNNING: usize = 8;
/// How long a node that stops waits for fetches to record their pieces.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);

/// The fetch of a file or a folder.
#[derive(Debug)]
pub(crate) struct Job {
    pub(crate) hash: Hash,
    /// The bytes of it that are here, and of all of it.
    pub(crate) stored: AtomicU64,
    pub(crate) total: AtomicU64,
    /// The bytes that have come from peers, and who they are.
    pub(crate) fetched: AtomicU64,
    pub(crate) peers: Mutex<BTreeSet<PeerId>>,
    stop: watch::Sender<bool>,
}

impl Job {
    pub(crate) fn stop(&self) {
        self.stop.send_replace(true);
    }

    /// Waits until it is to stop, and returns what its caller is told.
    pub(super) async fn stopped(&self) -> ErrorBody {
        drop(self.stop.subscribe().wait_for(|is_stopped| *is_stopped).await);
        error(
            Code::Stopped,
            "the fetch was stopped, since the file was removed or the node is shutting down",
        )
    }

    pub(super) fn count(&self, peer: PeerId, bytes: u64) {
        self.stored.fetch_add(bytes, Relaxed);
        self.fetched.fetch_add(bytes, Relaxed);
        self.peers.lock().insert(peer);
    }
}

#[derive(Debug)]
pub(crate) struct Jobs {
    all: Mutex<Vec<Weak<Job>>>,
    /// Held by whoever fetches or removes a hash.
    pub(super) turns: Locks,
    pub(super) running: Semaphore,
}

impl Default for Jobs {
    fn default() -> Self {
        Self {
            all: Mutex::default(),
            turns: Locks::default(),
            running: Semaphore::new(MAX_RUNNING),
        }
    }
}

impl Jobs {
    pub(crate) fn begin(&self, hash: Hash) -> Result<Arc<Job>, ErrorBody> {
        let mut all = self.all.lock();
        all.retain(|job| job.strong_count() > 0);
        if all.len() >= MAX_JOBS {
            let why = format!("{MAX_JOBS} files are being fetched: try again when one is done");
            return Err(error(Code::Busy, why));
        }
        let [stored, total, fetched] = [0; 3].map(AtomicU64::new);
        let (peers, stop) = (Mutex::default(), watch::Sender::new(false));
        let job = Arc::new(Job { hash, stored, total, fetched, peers, stop });
        all.push(Arc::downgrade(&job));
        Ok(job)
    }

    fn under_way(&self) -> Vec<Arc<Job>> {
        self.all.lock().iter().filter_map(Weak::upgrade).collect()
    }

    pub(crate) fn is_under_way(&self, hash: Hash) -> bool {
        self.under_way().iter().any(|job| job.hash == hash)
    }

    /// Stops the fetches of a hash. None begins while the guard is held.
    pub(crate) async fn stop(&self, hash: Hash) -> OwnedMutexGuard<()> {
        self.under_way().iter().filter(|job| job.hash == hash).for_each(|job| job.stop());
        self.turns.lock(hash).await
    }

    pub(crate) async fn stop_all(&self) {
        self.running.close();
        let jobs = self.under_way();
        jobs.iter().for_each(|job| job.stop());
        let ended = async {
            for job in jobs {
                drop(self.turns.lock(job.hash).await);
            }
        };
        drop(tokio::time::timeout(STOP_TIMEOUT, ended).await);
    }
}
