//! A task for each open space, which fetches the blobs that this node lacks.

use super::members::Members;
use super::round::Rounds;
use crate::files::Files;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_api::{Code, ErrorBody, error, stopping};
use synod_capability::Host;
use synod_net::Net;
use synod_space::Space;
use tokio::sync::watch;
use tokio::time::sleep;

const INTERVAL: Duration = Duration::from_secs(1);

/// A space's id, and when it was opened.
type Key = ([u8; 32], Instant);

fn key_of(space: &Space) -> Key {
    (space.id(), space.opened().0)
}

/// What the last round has found.
#[derive(Clone, Default)]
struct Report {
    /// The last request that was made before a thorough round, and how that has ended.
    answered: u64,
    failure: Option<ErrorBody>,
    warning: Option<String>,
    /// Whether a thorough round has left nothing to wait for.
    is_settled: bool,
}

/// Its task ends when it is dropped.
struct Keeper {
    /// Counts the requests for a thorough round. Any other change begins a plain one.
    requests: watch::Sender<u64>,
    report: watch::Receiver<Report>,
    /// Whether there was nothing to fetch when the node had caught up.
    was_idle: AtomicBool,
}

impl Keeper {
    /// Returns the report of a thorough round that begins after this call, or an earlier one that `is_enough`.
    async fn ask(&self, is_enough: fn(&Report) -> bool) -> Result<Report, ErrorBody> {
        let (mut reports, mut request) = (self.report.clone(), u64::MAX);
        if !is_enough(&reports.borrow()) {
            self.requests.send_modify(|count| {
                *count += 1;
                request = *count;
            });
        }
        let report = reports.wait_for(|it| it.answered >= request || is_enough(it)).await;
        report.map(|it| it.clone()).map_err(|_| stopping())
    }
}

#[derive(Default)]
pub(crate) struct Keepers(Mutex<BTreeMap<Key, Arc<Keeper>>>);

impl Keepers {
    pub(crate) fn warnings(&self) -> Vec<String> {
        self.0.lock().values().filter_map(|it| it.report.borrow().warning.clone()).collect()
    }
}

fn keeper_of(files: &Arc<Files>, host: &Arc<dyn Host>, space: &Space) -> Arc<Keeper> {
    let begin = || {
        let ((requests, asked), (reports, report)) =
            (watch::channel(0), watch::channel(Report::default()));
        tokio::spawn(keep(Arc::downgrade(files), Arc::clone(host), key_of(space), asked, reports));
        Arc::new(Keeper { requests, report, was_idle: AtomicBool::new(false) })
    };
    Arc::clone(files.keepers.0.lock().entry(key_of(space)).or_insert_with(begin))
}

/// Whether there can be anything to fetch. Most spaces have no blobs.
fn has_work(files: &Files, space: &Space) -> bool {
    let has_sources =
        |net: Arc<Net>| Members::of(space, &net).is_some_and(|it| !it.sources(&net).is_empty());
    files.store.is_used()
        || files.store.has_restored(space.name())
        || files.joined().is_some_and(has_sources)
}

/// Begins the rounds of all spaces, at intervals.
pub(crate) async fn run(files: Weak<Files>, host: Arc<dyn Host>) {
    while let Some(files) = files.upgrade() {
        {
            let spaces = host.spaces();
            files.keepers.0.lock().retain(|key, _| spaces.iter().any(|it| key_of(it) == *key));
            for space in spaces.iter().filter(|it| !it.is_observed() && has_work(&files, it)) {
                keeper_of(&files, &host, space).requests.send_modify(|_| {});
            }
        }
        drop(files);
        sleep(INTERVAL).await;
    }
}

/// It holds neither the files nor the space between its rounds.
async fn keep(
    files: Weak<Files>,
    host: Arc<dyn Host>,
    key: Key,
    mut requests: watch::Receiver<u64>,
    reports: watch::Sender<Report>,
) {
    let (mut rounds, mut report) = (Rounds::new(), Report::default());
    while requests.changed().await.is_ok() {
        let space = host.spaces().into_iter().find(|it| key_of(it) == key);
        let Some((files, space)) = files.upgrade().zip(space) else { return };
        let request = *requests.borrow_and_update();
        let is_thorough = request > report.answered;
        // A node that is behind does not know all facts.
        let is_behind = is_thorough && space.read_index().await.is_none();
        let ended = rounds.run((&files, &host), &space, is_thorough).await;
        let trouble = rounds.trouble(space.name());
        report.warning = trouble.as_ref().map(|why| why.message.clone());
        if is_thorough {
            let text =
                format!("no leader of {} confirms which blobs this node needs", space.name());
            let behind = is_behind.then(|| error(Code::NoQuorum, text));
            (report.answered, report.failure) = (request, ended.err().or(behind).or(trouble));
            // What no member has cannot be waited for.
            report.is_settled |=
                report.failure.as_ref().is_none_or(|why| why.code == Code::NotFound);
        }
        reports.send_replace(report.clone());
    }
}

/// Fetches all blobs that facts name now.
pub(super) async fn catch_up(
    files: &Arc<Files>,
    host: &Arc<dyn Host>,
    space: &Space,
) -> Result<(), ErrorBody> {
    if !has_work(files, space) {
        return Ok(());
    }
    keeper_of(files, host, space).ask(|_| false).await?.failure.map_or(Ok(()), Err)
}

/// The same, unless that has succeeded before. The node has caught up with the log. A member that never votes need not wait.
pub(super) async fn settle(
    files: &Arc<Files>,
    host: &Arc<dyn Host>,
    space: &Space,
) -> Result<(), ErrorBody> {
    let (keeper, membership) = (keeper_of(files, host, space), space.membership());
    let me = files.joined().and_then(|net| membership.of_peer(&net.me().to_bytes()));
    if keeper.was_idle.load(Relaxed)
        || me.is_some_and(|(_, it)| it.is_restricted)
        || !has_work(files, space)
    {
        keeper.was_idle.store(true, Relaxed);
        return Ok(());
    }
    let Report { is_settled, failure, .. } = keeper.ask(|it| it.is_settled).await?;
    failure.filter(|_| !is_settled).map_or(Ok(()), Err)
}
