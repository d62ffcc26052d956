//! The keys of a space that an engine needs, as the text of a ring that has no others.

use std::sync::Arc;
use std::time::Duration;
use synod_bulk::subjects::keys::provide;
use synod_context::Context;
use synod_core::level::Level;
use synod_core::subject::{KeyId, OWN_KEY, SealError};
use synod_programs::errors::system_error;
use synod_programs::outside_answers::answer_in_ties;
use synod_space::Space;
use synod_term::Term;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

/// How long an engine waits for keys that other members have yet to send, and how often the node looks for them.
const KEYS_TIMEOUT: Duration = Duration::from_secs(20);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Returns keys that open what is stored. Those of forgotten subjects are missing.
pub(super) async fn to_open(space: &Space, ids: Vec<u64>) -> Result<Term, Term> {
    let (subjects, end) = (Arc::clone(space.subjects()), Instant::now() + KEYS_TIMEOUT);
    // An agent waits at its start only for the keys of declared subjects.
    while ids.contains(&OWN_KEY.0) && subjects.awaits_keys() && Instant::now() < end {
        sleep(RETRY_INTERVAL).await;
    }
    let found = spawn_blocking(move || subjects.keys_of(ids.into_iter().map(KeyId)).to_text());
    found.await.map(Term::string).map_err(|e| system_error(e.to_string()))
}

/// Returns the key of the space, those of these subjects, and the own key of an agent's answer. A space that has no keys gets them.
pub(super) async fn to_seal(
    context: &Context,
    space: &Space,
    subjects: Vec<Vec<u8>>,
    answer: Option<(&str, &[u8])>,
) -> Result<Term, Term> {
    let refused =
        |why: String| system_error(format!("what the run stores cannot be encrypted: {why}"));
    if !space.levels().has_level(Level::FIFTH).await {
        space.levels().check_level(Level::FIFTH).map_err(|why| refused(why.to_string()))?;
    }
    if !Box::pin(provide(&context.peers, space)).await {
        return Err(refused(SealError::NoKeys.to_string()));
    }
    let all = space.subjects().get();
    let own = answer.map(|it| all.keys.id_of_answer(answer_in_ties(&all.keys, it)));
    let ids = subjects.iter().map(|it| all.keys.id_of(it)).chain(own).chain([OWN_KEY]);
    Ok(Term::string(all.keys.only(ids).to_text()))
}
