//! Which hashes the facts of a space name.

use crate::types::Hash;
use std::collections::BTreeSet;
use synod_capability::blocking;
use synod_core::apply::State;
use synod_core::blobs;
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
