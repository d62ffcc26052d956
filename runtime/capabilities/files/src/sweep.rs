//! Removing the blobs that no fact or waiting event has named for as long as their space keeps its past.

use crate::files::Files;
use crate::named::{named, needed};
use crate::store::Unnamed;
use crate::types::{Audience, Hash, Kind, Offer};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_api::ErrorBody;
use synod_api::clock::unix_time;
use synod_capability::Host;
use synod_core::retention::{MIN_AGE, Retention};
use synod_space::Space;
use synod_store::folder::genesis_id;

const INTERVAL: Duration = Duration::from_secs(60);

/// What a sweep has found of a space.
#[derive(Clone, Copy, Debug)]
struct Standing {
    now: Unnamed,
    retention: Retention,
    /// The first index that the log still has.
    first: u64,
}

/// Returns what is noted of a blob from now on, or `None` if it goes. It stays for at least the shortest retention,
/// since its fact may not be committed yet.
fn judge(noted: Option<Unnamed>, is_named: bool, space: Standing) -> Option<Option<Unnamed>> {
    if is_named {
        return Some(None);
    }
    let Some(unnamed) = noted else { return Some(Some(space.now)) };
    let age = Duration::from_secs(space.now.since.saturating_sub(unnamed.since));
    let is_past = match space.retention {
        Retention::Everything => false,
        Retention::Age(kept) => age >= kept,
        Retention::Bytes(_) => space.first > unnamed.index,
    };
    (!is_past || age < MIN_AGE).then_some(noted)
}

/// Sweeps when the node starts, and then at intervals.
pub(crate) async fn run(files: Weak<Files>, host: Arc<dyn Host>) {
    while let Some(files) = files.upgrade() {
        if files.store.is_used()
            && let Err(e) = sweep(&files, &*host).await
        {
            tracing::warn!("old blobs were not removed: {e}");
        }
        drop(files);
        tokio::time::sleep(INTERVAL).await;
    }
}

async fn sweep(files: &Files, host: &dyn Host) -> Result<(), ErrorBody> {
    let is_blob = |offer: &Offer| offer.kind == Kind::Blob;
    let mut blobs = BTreeMap::<Hash, Vec<Offer>>::new();
    for held in files.in_store(move |store| Ok(store.select(None, usize::MAX, is_blob))).await? {
        if let Audience::Space(id) = held.offer.audience {
            blobs.entry(id).or_default().push(held.offer);
        }
    }
    for (id, mut blobs) in blobs {
        // A fact follows a blob only when that has been copied.
        blobs.retain(|blob| !files.jobs.is_under_way(blob.hash));
        let since = unix_time().as_secs();
        let space = host.spaces().into_iter().find(|space| space.id() == id.0);
        let found = match space.clone() {
            Some(space) => match space.sure_time() {
                Some(micros) => survey(space, &blobs, micros / 1_000_000).await,
                None => None,
            },
            None => {
                let is_left = files.in_store(move |store| Ok(is_left(&store.data, id))).await?;
                let (now, retention) = (Unnamed { since, index: 0 }, Retention::Age(MIN_AGE));
                is_left.then(|| (Standing { now, retention, first: 0 }, BTreeSet::new()))
            }
        };
        let Some((standing, named)) = found else { continue };
        let due = files.in_store(move |store| {
            let mut due = Vec::new();
            for blob in blobs {
                store.review(&blob, |noted| {
                    let verdict = judge(noted, named.contains(&blob.hash), standing);
                    due.extend(verdict.is_none().then(|| blob.clone()));
                    verdict.or(Some(noted))
                })?;
            }
            Ok(due)
        });
        remove_unneeded(files, space, due.await?, standing).await?;
    }
    Ok(())
}

/// Removes the blobs that no waiting event names either. That may need the log, so only those are checked that are about to go.
async fn remove_unneeded(
    files: &Files,
    space: Option<Space>,
    due: Vec<Offer>,
    standing: Standing,
) -> Result<(), ErrorBody> {
    let needed = match space.filter(|_| !due.is_empty()) {
        Some(space) => needed(space, due.iter().map(|blob| blob.hash).collect()).await,
        None => Some(BTreeSet::new()),
    };
    let Some(needed) = needed else { return Ok(()) };
    let reviewed = files.in_store(move |store| {
        due.iter().try_for_each(|blob| {
            store.review(blob, |noted| judge(noted, needed.contains(&blob.hash), standing))
        })
    });
    reviewed.await
}

/// Whether the data folder certainly has no such space. One that is merely closed keeps its blobs.
fn is_left(data: &Path, id: Hash) -> bool {
    let Ok(mut spaces) = std::fs::read_dir(data.join("spaces")) else { return false };
    spaces
        .all(|space| space.is_ok_and(|it| genesis_id(&it.path()).is_ok_and(|other| other != id.0)))
}

/// Returns which of the blobs the facts of a space name. `None` if that is not known, or of no consequence.
async fn survey(space: Space, blobs: &[Offer], since: u64) -> Option<(Standing, BTreeSet<Hash>)> {
    let retention = space.retention().in_force();
    if retention == Retention::Everything || space.subjects().lacks_keys() {
        return None;
    }
    // A node that is behind does not know all facts.
    space.read_index().await?;
    let first = space.info().await?.first;
    let (index, named) = named(space, blobs.iter().map(|blob| blob.hash).collect()).await?;
    Some((Standing { now: Unnamed { since, index }, retention, first }, named))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_blob_stays_while_it_is_named_and_for_the_retention_after() {
        let noted = Some(Unnamed { since: 1000, index: 50 });
        let at = |since, retention, first| Standing {
            now: Unnamed { since, index: 90 },
            retention,
            first,
        };
        let stays = |space| judge(noted, false, space) == Some(noted);
        let (hour, size) = (Retention::Age(Duration::from_secs(3600)), Retention::Bytes(1 << 20));
        assert_eq!(judge(noted, true, at(9999, hour, 80)), Some(None));
        assert_eq!(judge(None, false, at(9999, hour, 80)), Some(Some(at(9999, hour, 80).now)));
        assert!(stays(at(u64::MAX, Retention::Everything, 80)));
        assert!(stays(at(4599, hour, 80)) && stays(at(0, hour, 80)));
        assert_eq!(judge(noted, false, at(4600, hour, 1)), None);
        assert!(stays(at(9999, size, 50)), "the log still has the command that retracted it");
        assert!(stays(at(1059, size, 51)), "its fact may be on its way");
        assert_eq!(judge(noted, false, at(1060, size, 51)), None);
    }
}
