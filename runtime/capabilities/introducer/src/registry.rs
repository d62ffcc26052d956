//! The thread that owns the store. What queues up while the disk syncs is written as the next transaction.

use crate::rules::{LIMITS, Refusal, Search};
use crate::store::{Change, Row, Store};
use crate::unix_time;
use parking_lot::Mutex;
use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::Duration;
use synod_bridge::PeerId;
use tokio::sync::oneshot;

/// The requests that may wait: more than there may be streams, each of which has one at a time.
const MAX_WAITING: usize = 4096;
/// The requests that are taken at a time.
const MAX_BATCH: usize = 1024;
/// How often an idle introducer removes what has expired.
const EXPIRE_INTERVAL: Duration = Duration::from_secs(10);

type Reply<T> = oneshot::Sender<Result<T, Refusal>>;
type Read = Box<dyn FnOnce(&Store, i64) -> rusqlite::Result<()> + Send>;

enum Job {
    Change(Change, Reply<()>),
    Read(Read),
    Close(Reply<()>),
}

#[derive(Debug)]
struct State {
    path: PathBuf,
    count: AtomicI64,
    /// What SQLite last failed at, until a change is written again.
    problem: Mutex<Option<String>>,
}

#[derive(Debug)]
pub(crate) struct Registry {
    jobs: SyncSender<Job>,
    state: Arc<State>,
}

impl Registry {
    /// Opens the file and starts the thread. Blocks. The error is for the user.
    pub(crate) fn open(path: &Path) -> Result<Self, String> {
        let store = Store::open(path, LIMITS)?;
        let (path, count) = (path.to_owned(), store.count().into());
        let state = Arc::new(State { path, count, problem: Mutex::default() });
        let (jobs, waiting) = sync_channel(MAX_WAITING);
        let shared = Arc::clone(&state);
        let thread = std::thread::Builder::new().name("introducer".to_owned());
        let started = thread.spawn(move || run(store, &waiting, &shared));
        started.map_err(|e| format!("cannot start the introducer's thread: {e}"))?;
        Ok(Self { jobs, state })
    }

    pub(crate) fn count(&self) -> i64 {
        self.state.count.load(Ordering::Relaxed)
    }

    pub(crate) fn problem(&self) -> Option<String> {
        self.state.problem.lock().clone()
    }

    /// Returns once the change is on the disk.
    pub(crate) async fn change(&self, change: Change) -> Result<(), Refusal> {
        self.ask(|reply| Job::Change(change, reply)).await
    }

    /// See [`Store::discover`].
    pub(crate) async fn discover(
        &self,
        asker: PeerId,
        search: Search,
    ) -> Result<(Vec<Row>, u64), Refusal> {
        // Each of these has keys of its own, so what it makes of nothing is random enough for a sample.
        let random = || RandomState::new().hash_one(());
        self.read(move |store, now| store.discover(asker, &search, now, random)).await
    }

    /// See [`Store::list`].
    pub(crate) async fn list(
        &self,
        namespace: Option<String>,
        limit: usize,
    ) -> Result<(Vec<Row>, i64), Refusal> {
        self.read(move |store, now| store.list(namespace.as_deref(), limit, now)).await
    }

    /// Closes the file, which leaves all in it and nothing in its write-ahead log.
    pub(crate) async fn close(&self) {
        // If the queue is full, the next start reads the log.
        let _ = self.ask(Job::Close).await;
    }

    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Store, i64) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<T, Refusal> {
        let job = |reply: Reply<T>| {
            Job::Read(Box::new(move |store, now| {
                read(store, now).map(|it| drop(reply.send(Ok(it))))
            }))
        };
        self.ask(job).await
    }

    /// The thread drops the replies of what SQLite has failed at.
    async fn ask<T>(&self, job: impl FnOnce(Reply<T>) -> Job) -> Result<T, Refusal> {
        let (reply, answer) = oneshot::channel();
        self.jobs.try_send(job(reply)).map_err(|_| Refusal::Busy)?;
        answer.await.unwrap_or(Err(Refusal::Database))
    }
}

impl State {
    fn note<T>(&self, result: rusqlite::Result<T>) -> Option<T> {
        let note = |error: &rusqlite::Error| {
            let problem = format!(
                "the introducer refuses requests: {}: {error}; make room on the disk, or restart the \
                 node, which checks the file",
                self.path.display()
            );
            if self.problem.lock().replace(problem.clone()).is_none() {
                tracing::error!("{problem}");
            }
        };
        result.inspect_err(note).ok()
    }
}

fn run(mut store: Store, jobs: &Receiver<Job>, state: &State) {
    let mut has_expired = true;
    loop {
        let first =
            match jobs.recv_timeout(if has_expired { Duration::ZERO } else { EXPIRE_INTERVAL }) {
                Ok(job) => Some(job),
                Err(RecvTimeoutError::Timeout) => None,
                Err(RecvTimeoutError::Disconnected) => return,
            };
        let (mut changes, mut replies, mut reads, mut close) = (vec![], vec![], vec![], None);
        for job in first.into_iter().chain(jobs.try_iter()).take(MAX_BATCH) {
            match job {
                Job::Change(change, reply) => {
                    changes.push(change);
                    replies.push(reply);
                }
                Job::Read(read) => reads.push(read),
                Job::Close(reply) => close = Some(reply),
            }
        }
        let now = unix_time();
        has_expired = state.note(store.expire(now)).unwrap_or(false);
        let results = (!changes.is_empty()).then(|| state.note(store.apply(&changes, now)));
        let results = results.flatten().unwrap_or_default();
        if results.iter().any(Result::is_ok) {
            *state.problem.lock() = None;
        }
        state.count.store(store.count(), Ordering::Relaxed);
        for (reply, result) in replies.into_iter().zip(results) {
            let _ = reply.send(result);
        }
        // Outside of the transaction, so that they are answered on a full disk, too.
        for read in reads {
            state.note(read(&store, now));
        }
        if let Some(reply) = close {
            drop(store);
            let _ = reply.send(Ok(()));
            return;
        }
    }
}
