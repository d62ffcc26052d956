//! Keeps the indexes of facts up to date, so that questions about the past find them ready.

use crate::spaces::Spaces;
use std::collections::BTreeMap;
use std::sync::Weak;
use std::time::Duration;
use synod_store::past::Past;
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;

/// The interval at which spaces are checked. An index lags behind by the time between two snapshots anyway.
const INTERVAL: Duration = Duration::from_secs(10);

/// Indexes the log of each space again after each new snapshot.
pub(crate) async fn index_facts(spaces: Weak<Spaces>) {
    let mut indexed = BTreeMap::new();
    let mut ticks = tokio::time::interval(INTERVAL);
    loop {
        ticks.tick().await;
        let Some(spaces) = spaces.upgrade().map(|it| it.all()) else { return };
        for (name, space) in spaces {
            // The space is closing.
            let Ok(past) = space.past().await else { continue };
            let newest = past.newest_snapshot();
            if newest.is_none()
                || indexed.insert(name.clone(), (past.id(), newest)) == Some((past.id(), newest))
            {
                continue;
            }
            if let Some(why) = index(past).await {
                tracing::debug!("space {name}: the facts in its log are not indexed: {why}");
            }
        }
    }
}

/// Indexes a log. Returns why that has failed.
async fn index(past: Past) -> Option<String> {
    let (done, is_done) = oneshot::channel();
    // A thread of its own, since its priority cannot be raised again.
    let thread = std::thread::Builder::new().name("facts-index".to_owned());
    let started = thread.spawn(move || drop(done.send(past.index_facts())));
    let indexed = match (started, is_done.await) {
        (Err(e), _) => return Some(e.to_string()),
        (Ok(_), Err(_)) => return Some("the thread has panicked".to_owned()),
        (Ok(_), Ok(indexed)) => indexed,
    };
    let finished = match indexed {
        Ok(Some(unfinished)) => spawn_blocking(move || unfinished.finish()).await,
        other => Ok(other.map(drop)),
    };
    match finished {
        Ok(finished) => finished.err().map(|e| e.to_string()),
        Err(e) => Some(e.to_string()),
    }
}
