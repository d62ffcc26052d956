//! Which hashes the facts of a space name, and the events that wait for its agents.

use crate::types::Hash;
use std::collections::{BTreeMap, BTreeSet};
use synod_api::{Code, ErrorBody};
use synod_capability::blocking;
use synod_core::apply::State;
use synod_core::blobs::{self, erased, named_by};
use synod_engines::in_flight::each_waiting_term;
use synod_space::Space;

/// Returns the index of a space on this node, and which of these hashes its facts have there.
pub(crate) async fn named(space: Space, hashes: BTreeSet<Hash>) -> Option<(u64, BTreeSet<Hash>)> {
    // In one step, or a hash that moves between facts could be missed.
    let (index, kb) = space.read_state(|state: &State| (state.index(), state.kb().clone())).await?;
    let named = blocking(move || {
        let among = hashes.into_iter().map(|hash| hash.0).collect();
        Ok(blobs::named(&kb, &space.subjects().get(), &among).into_iter().map(Hash).collect())
    });
    Some((index, named.await.ok()?))
}

/// Returns which of these hashes are in facts or, unless they were erased since, in dead letters or in events that an agent has
/// yet to handle.
pub(crate) async fn needed(space: Space, hashes: BTreeSet<Hash>) -> Option<BTreeSet<Hash>> {
    let (subjects, mut waiting) = (space.subjects().get(), BTreeMap::new());
    let visit = |index: u64, term: &[u8]| {
        for hash in named_by(term, &subjects.keys).filter(|it| hashes.contains(&Hash(*it))) {
            let last: &mut u64 = waiting.entry(hash).or_default();
            *last = index.max(*last);
        }
    };
    // The facts come last, since a handler may store a hash meanwhile.
    if let Err(why) = each_waiting_term(&space, visit).await {
        if why.code == Code::Stopping {
            return None;
        }
        tracing::warn!("it is not known which blobs the events of {} name: {why}", space.name());
        waiting.extend(hashes.iter().map(|it| (it.0, 0)));
    }
    let kb = space.read_state(|state: &State| state.kb().clone()).await?;
    let among = waiting.keys().copied().collect();
    let erased = blocking(move || Ok::<_, ErrorBody>(erased(&kb, &subjects.keys, &among)));
    let erased = erased.await.ok()?;
    waiting.retain(|hash, last| erased.get(hash).is_none_or(|at| *at < *last));
    let (_, mut needed) = named(space, hashes).await?;
    needed.extend(waiting.into_keys().map(Hash));
    Some(needed)
}
