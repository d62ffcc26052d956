//! Has the folders that were put aside follow their spaces in forgetting subjects.

use super::Spaces;
use crate::outcome::stopping_error;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_core::apply::State;
use synod_core::kb::Indicator;
use synod_core::subject::{FORGOTTEN, KEYS, KeyId, number_in};
use synod_space::Space;
use synod_store::folder::Destroyed;
use tokio::task::spawn_blocking;

/// The interval at which spaces are checked for subjects that were forgotten by way of other nodes.
const INTERVAL: Duration = Duration::from_millis(250);
/// The delay after a failure.
const RETRY_DELAY: Duration = Duration::from_secs(10);

/// Destroys there the keys of all subjects that a space has forgotten so far.
pub(crate) async fn destroy_left_keys(spaces: &Spaces, space: &Space) -> Result<(), ErrorBody> {
    if !uses_keys(space) || spaces.folder.left().key_files().is_empty() {
        return Ok(());
    }
    let look = space.read_state(|state| (numbers(state, KEYS), numbers(state, FORGOTTEN)));
    let (keys, ids) = look.await.ok_or_else(stopping_error)?;
    let Some(&fingerprint) = keys.first().filter(|_| !ids.is_empty()) else { return Ok(()) };
    let ids = ids.into_iter().map(KeyId).collect();
    let destroyed = Destroyed { space: space.id(), fingerprint, ids };
    let folder = Arc::clone(&spaces.folder);
    let done = spawn_blocking(move || folder.left().destroy_keys(&destroyed)).await;
    done.map_err(|_| stopping_error())?.map_err(|e| {
        let text = format!("the key of a forgotten subject is still on the disk: {e}");
        tracing::error!("{text}");
        error(Code::Disk, text)
    })
}

/// Destroys keys whenever a space has forgotten another subject, or another folder was put aside.
pub(crate) async fn follow(spaces: Weak<Spaces>) {
    let mut done = BTreeMap::new();
    while let Some(spaces) = spaces.upgrade() {
        let mut delay = INTERVAL;
        for space in spaces.all().values().filter(|space| uses_keys(space)) {
            let files = spaces.folder.left().key_files();
            if files.is_empty() {
                break;
            }
            let count = |state: &State| {
                state.kb().predicate(&Indicator::new(FORGOTTEN, 1)).map(|facts| facts.len())
            };
            let now = (files, space.read_state(count).await);
            if done.get(&space.id()) != Some(&now) {
                match destroy_left_keys(&spaces, space).await {
                    Ok(()) => drop(done.insert(space.id(), now)),
                    Err(_) => delay = RETRY_DELAY,
                }
            }
        }
        drop(spaces);
        tokio::time::sleep(delay).await;
    }
}

fn uses_keys(space: &Space) -> bool {
    space.subjects().has_keys() || space.subjects().awaits_keys()
}

fn numbers(state: &State, name: &str) -> Vec<u64> {
    let facts = state.kb().predicate(&Indicator::new(name, 1));
    let facts = facts.into_iter().flat_map(|facts| facts.facts_after(None));
    facts.filter_map(|(_, fact)| number_in(&fact.bytes)).collect()
}
