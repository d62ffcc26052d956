//! Whether there is anything to forget. Destroying a key also erases all kept answers, so a request that would erase nothing
//! of its subject destroys none.

use super::unsealed::{Plain, content, is_of_erasure};
use synod_api::{ErrorBody, stopping};
use synod_core::kb::Indicator;
use synod_core::subject::{FORGOTTEN, KeyId, KeyRing, may_be_private, number_in, private_keys};
use synod_history::was_forgotten;
use synod_space::Space;
use synod_store::past::At;
use synod_term::Term;
use tokio::task::spawn_blocking;

/// Whether a fact, a letter or this node's log has a term.
pub(crate) async fn is_present(space: &Space, term: &Plain) -> Result<bool, ErrorBody> {
    let wanted = term.clone();
    let look = space.read_state(move |state| {
        let mut letters = state.agents().values().flat_map(|agent| agent.letters.values());
        let is_in_letter =
            letters.any(|it| wanted.is_in(content(&it.event)) || wanted.is_in_reason(&it.reason));
        (is_in_letter, state.kb().clone())
    });
    let (is_in_letter, kb) = look.await.ok_or_else(stopping)?;
    let (past, wanted) = (space.past().await.map_err(|e| e.body())?, term.clone());
    let search = spawn_blocking(move || {
        let predicates = kb.predicates().filter(|(of, _)| !is_of_erasure(&of.name));
        let mut facts = predicates.flat_map(|(_, facts)| facts.facts_after(None));
        is_in_letter
            || facts.any(|(_, fact)| wanted.is_in(&fact.bytes))
            // A log that cannot be read must not keep anybody from being forgotten.
            || !wanted.search(&past).is_ok_and(|found| found.is_empty())
    });
    search.await.map_err(|_| stopping())
}

/// Whether a key seals a pending activity or a stored answer, in which the subject itself need not stand.
pub(crate) async fn has_private(space: &Space, key: KeyId) -> Result<bool, ErrorBody> {
    let kb = space.read_state(|state| state.kb().clone()).await.ok_or_else(stopping)?;
    let search = spawn_blocking(move || {
        let facts = kb.predicates().flat_map(|(_, facts)| facts.facts_after(None));
        let private = facts.map(|(_, fact)| fact.bytes).filter(|it| may_be_private(it));
        private.filter_map(|it| Term::decode(&it).ok()).any(|fact| is_sealed_by(&fact, key))
    });
    search.await.map_err(|_| stopping())
}

fn is_sealed_by(term: &Term, key: KeyId) -> bool {
    let mut pending = vec![term];
    while let Some(part) = pending.pop() {
        if private_keys(part).is_some_and(|keys| keys.contains(&key)) {
            return true;
        }
        pending.extend(part.parts());
    }
    false
}

/// Whether a subject was forgotten, and this node's log has all that was written since.
pub(crate) async fn is_forgotten_in_log(
    space: &Space,
    keys: &KeyRing,
    subject: &[u8],
) -> Result<bool, ErrorBody> {
    if !was_forgotten(keys, subject) {
        return Ok(false);
    }
    let KeyId(first) = keys.first_id_of(subject);
    let look = space.read_state(move |state| {
        let mut facts = state.kb().predicate(&Indicator::new(FORGOTTEN, 1))?.facts_after(None);
        facts.find(|(_, fact)| number_in(&fact.bytes) == Some(first)).map(|(_, fact)| fact.id.index)
    });
    let Some(index) = look.await.ok_or_else(stopping)? else { return Ok(false) };
    let past = space.past().await.map_err(|e| e.body())?;
    spawn_blocking(move || past.place_before(At::Index(index)).is_ok())
        .await
        .map_err(|_| stopping())
}
