//! Seals the schedules and activities about subjects that were declared after them. They are replaced and cancelled by their
//! sealed keys, so the space refuses those keys until this is done.

use crate::writer::RETRY_INTERVAL;
use std::collections::BTreeSet;
use synod_agent_core::agenda::{MAX_TAKEN, note};
use synod_api::stopping;
use synod_api::{Code, ErrorBody, error};
use synod_core::agenda;
use synod_core::command::{Draft, Op};
use synod_space::{Committed, NotProposed, Space, commit_draft};
use tokio::time::sleep;

/// Seals the entries that were written up to an index.
pub async fn seal_agenda(space: &Space, last: u64) -> Result<(), ErrorBody> {
    let (mut after, mut max) = (None, MAX_TAKEN);
    loop {
        let next = space.read_state(move |state| {
            let all = state.kb().predicate(&agenda::predicate()).into_iter();
            let old =
                all.flat_map(|it| it.facts_after(after)).take_while(|(_, it)| it.id.index <= last);
            old.take(max).map(|(number, it)| (number, it.bytes.clone())).collect::<Vec<_>>()
        });
        let (entries, keys) = (next.await.ok_or_else(stopping)?, space.subjects().get());
        let (end, is_rest) = (entries.last().map(|it| it.0), entries.len() < max);
        let mut ops = Vec::new();
        for (number, stored) in entries {
            let Some(plain) = keys.open(&stored).of(&stored) else { continue };
            let sealed = keys.seal_note(&plain, &mut BTreeSet::new()).map_err(|e| {
                error(Code::Refused, format!("{e}: cancel it with `synod pending`, and try again"))
            })?;
            if let Some(sealed) = sealed.filter(|sealed| *sealed != stored) {
                ops.extend(
                    note(&agenda::taken(number)).into_iter().chain([Op::Note { note: sealed }]),
                );
            }
        }
        match (ops.is_empty(), is_rest) {
            (true, true) => return Ok(()),
            (true, false) => (after, max) = (end, MAX_TAKEN.min(2 * max)),
            _ => match commit_draft(space, &[], Draft { version: 0, reads: Vec::new(), ops }).await
            {
                Committed::At(_) => (after, max) = (end, MAX_TAKEN.min(2 * max)),
                // Fewer entries are less likely to include one that is carried out meanwhile.
                Committed::Conflict(_) | Committed::NotProposed(NotProposed::TooLarge)
                    if max > 1 =>
                {
                    max /= 2
                }
                Committed::Refused(why) => return Err(why),
                _ => sleep(RETRY_INTERVAL).await,
            },
        }
    }
}

/// Seals what a load has left unsealed, as when its node failed just after it had declared subjects.
pub(crate) async fn seal_rest(space: &Space) -> Result<(), ErrorBody> {
    let has_rest = space.subjects().has_keys()
        && space.read_state_mut(|state| state.has_unsealed_entries()).await == Some(true);
    if has_rest { seal_agenda(space, u64::MAX).await } else { Ok(()) }
}
