//! Removing the blobs of forgotten subjects, whatever their space's retention.

use crate::files::Files;
use crate::named::named;
use crate::store::{Cursor, Storing};
use crate::types::{Audience, Hash, Kind, Offer};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_api::ErrorBody;
use synod_capability::{Host, blocking};
use synod_core::blobs::{count_erasures, erased};
use synod_space::Space;

const INTERVAL: Duration = Duration::from_secs(1);
/// How often the blobs are looked at although nobody was forgotten: the last other fact that named one may have gone.
const AGAIN: Duration = Duration::from_secs(60);
/// How long a blob stays that was stored before its erasure. Somebody else may just be storing the same bytes.
const GRACE: Duration = Duration::from_secs(2);

/// What changes when a subject is forgotten: the numbers of destroyed keys and of erasures.
type Progress = (u64, usize);

/// What becomes of an erased blob that no fact names.
#[derive(Debug, PartialEq, Eq)]
enum Fate {
    Goes,
    Waits,
    /// It was stored again since, for a fact that may be on its way.
    Stays,
}

fn judge(stored: Option<Storing>, erased_at: u64) -> Fate {
    match stored {
        Some(Storing { index, .. }) if index >= erased_at => Fate::Stays,
        Some(Storing { at: Some(at), .. }) if at.elapsed() < GRACE => Fate::Waits,
        _ => Fate::Goes,
    }
}

/// Follows the erasures of all spaces, from the node's start on.
pub(crate) async fn run(files: Weak<Files>, host: Arc<dyn Host>) {
    let mut done = BTreeMap::<[u8; 32], (Progress, Cursor, Instant)>::new();
    while let Some(files) = files.upgrade() {
        done.retain(|_, (.., at)| at.elapsed() < AGAIN);
        let spaces = if files.store.is_used() { host.spaces() } else { Vec::new() };
        for space in spaces.into_iter().filter(|it| it.subjects().is_used()) {
            let destroyed = space.subjects().destroyed();
            let erasures = space.read_state(|state| count_erasures(state.kb())).await.unwrap_or(0);
            let progress = (destroyed, erasures);
            if erasures == 0 {
                continue;
            }
            // A copy may arrive after its erasure. Until the next one, only what has arrived is looked at.
            let (after, at) = match done.get(&space.id()) {
                Some(&(then, after, at)) if then == progress => (after, at),
                _ => (Cursor::default(), Instant::now()),
            };
            let id = Hash(space.id());
            let arrived = files.in_store(move |store| Ok(store.arrivals(id, after, usize::MAX)));
            let Ok((arrived, cursor)) = arrived.await else { continue };
            let among = (after != Cursor::default()).then(|| BTreeSet::from_iter(arrived));
            if among.as_ref().is_some_and(BTreeSet::is_empty) {
                continue;
            }
            let removed = remove(&files, &space, among).await.inspect_err(|e| {
                tracing::error!("a blob of a forgotten subject is still there: {e}");
            });
            if removed.unwrap_or(true) {
                done.insert(space.id(), (progress, cursor, at));
            }
        }
        drop(files);
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Removes the erased blobs of a space that no fact names. Returns false if that has to be tried again soon.
async fn remove(
    files: &Files,
    space: &Space,
    among: Option<BTreeSet<Hash>>,
) -> Result<bool, ErrorBody> {
    let kb = space.read_state(|state| state.kb().clone()).await;
    let Some(kb) = kb.filter(|_| space.subjects().has_keys()) else { return Ok(false) };
    let audience = Audience::Space(Hash(space.id()));
    let is_blob = move |offer: &Offer| {
        offer.kind == Kind::Blob
            && offer.audience == audience
            && among.as_ref().is_none_or(|among| among.contains(&offer.hash))
    };
    let held = files.in_store(move |store| Ok(store.select(None, usize::MAX, is_blob))).await?;
    let (hashes, subjects) =
        (held.iter().map(|it| it.offer.hash.0).collect(), space.subjects().get());
    let mut erased =
        blocking(move || Ok::<_, ErrorBody>(erased(&kb, &subjects.keys, &hashes))).await?;
    if erased.is_empty() {
        return Ok(true);
    }
    // A node that is behind does not know all facts.
    if space.read_index().await.is_none() {
        return Ok(false);
    }
    let hashes = erased.keys().copied().map(Hash).collect();
    let Some((_, named)) = named(space.clone(), hashes).await else { return Ok(false) };
    erased.retain(|hash, _| !named.contains(&Hash(*hash)));
    // The fact of a blob that is being copied may be on its way.
    let mut is_done =
        erased.extract_if(.., |it, _| files.jobs.is_under_way(Hash(*it))).count() == 0;
    let removed = files.in_store(move |store| {
        for offer in held.iter().map(|it| &it.offer) {
            let Some(erased_at) = erased.get(&offer.hash.0) else { continue };
            store.remove_if(offer, |stored| {
                let fate = judge(stored, *erased_at);
                is_done &= fate != Fate::Waits;
                fate == Fate::Goes
            })?;
        }
        Ok(is_done)
    });
    removed.await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_blob_whose_fact_may_be_on_its_way_is_not_removed() {
        let stored = |index, at| judge(Some(Storing { index, at }), 50);
        assert_eq!([judge(None, 50), stored(49, None)], [Fate::Goes, Fate::Goes]);
        assert_eq!(stored(49, Some(Instant::now() + GRACE)), Fate::Waits);
        assert_eq!(stored(50, None), Fate::Stays);
    }
}
