//! The one stage of a space for work that begins anew if it is interrupted, such as a migration.
//!
//! Its users take turns. Each writes a fence anew and watches it, so one that has lost its turn can write nothing more.

use super::batches;
use super::hold::Hold;
use super::stage::{Stage, retractions};
use super::watch::{Watch, disturbed};
use std::collections::BTreeSet;
use synod_api::ErrorBody;
use synod_api::stopping;
use synod_core::command::{Draft, Op, Wanted};
use synod_core::kb::{End, Indicator, key};
use synod_space::Space;
use synod_term::Term;

fn fence() -> Indicator {
    Indicator::new("$migrating", 0)
}

fn wanted() -> Wanted {
    let fence = key::whole(&fence()).0;
    Wanted { reads: [fence].into(), writes: [fence].into(), lock: None }
}

/// Returns a hold that also waits for its turn on the stage.
pub fn hold(space: &Space) -> Hold {
    Hold::wanting(space, wanted())
}

/// Takes the stage, and removes what is on it. Returns a watch on the stage and on further predicates.
pub async fn take(space: &Space, mut watched: BTreeSet<Indicator>) -> Result<Watch, ErrorBody> {
    let look = space.read_state(|state| (state.index(), retractions(state.kb(), &fence().name)));
    let (version, mut ops) = look.await.ok_or_else(stopping)?;
    let fact = Term::atom(&*fence().name).encode().unwrap_or_default().into();
    ops.push(Op::Assert { end: End::Last, fact });
    let draft = Draft { version, reads: vec![key::whole(&fence()).0], ops };
    let index = batches::commit(space, draft).await?.index()?.ok_or_else(|| disturbed("facts"))?;
    watched.insert(fence());
    let watch = Watch::since(space, watched, index).await?.map_err(disturbed)?;
    Stage::scratch().clear(space, &watch).await?;
    Ok(watch)
}

/// Has the stage cleared when it is dropped: of the old facts after an exchange, or of the new ones of work that was given
/// up or cancelled. If that fails, it is done after the next claim of any agent.
pub struct Sweep(pub Space);

impl Drop for Sweep {
    fn drop(&mut self) {
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(sweep(self.0.clone()));
        }
    }
}

async fn sweep(space: Space) {
    // With a lock it waits longer for a user that has fallen silent.
    let mut hold = Hold::wanting(&space, Wanted { lock: Some(key::whole(&fence()).0), ..wanted() });
    if is_used(&space).await
        && hold.extend([]).await.is_ok()
        && is_used(&space).await
        && let Err(why) = take(&space, BTreeSet::new()).await
    {
        tracing::info!("facts left over from a migration will be removed later: {}", why.message);
    }
}

async fn is_used(space: &Space) -> bool {
    Stage::scratch().next_retractions(space).await.is_ok_and(|ops| !ops.is_empty())
}
