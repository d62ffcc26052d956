//! Compares and names the letters of an agent and its rebuild.

use std::collections::BTreeSet;
use synod_api::{ErrorBody, LetterInfo};
use synod_context::AgentHandle;
use synod_programs::errors::{is_error, is_no_outside};
use synod_supervisor::letters::Letters;

/// Letters or subjects that a warning names, at most.
pub(super) const MAX_NAMED: usize = 10;

/// Returns the letters whose events have none among `others`.
pub(super) fn only_in<'a>(
    letters: &'a [LetterInfo],
    others: &'a [LetterInfo],
) -> impl Iterator<Item = &'a LetterInfo> {
    let others: BTreeSet<&str> = others.iter().map(|it| &*it.position).collect();
    letters.iter().filter(move |it| !others.contains(&*it.position))
}

/// Returns the letters that only the rebuild has, without those that the exchange drops.
pub(super) async fn added(
    letters: &Letters,
    agent: &AgentHandle,
    rebuild: &AgentHandle,
) -> Result<Vec<LetterInfo>, ErrorBody> {
    let old = letters.list(&agent.definition.name).await?;
    let new = letters.list(&rebuild.definition.name).await?;
    Ok(only_in(&new, &old).filter(|it| !is_no_outside(&it.reason)).cloned().collect())
}

/// Returns the index of the first event that is a letter because its handler threw `error(_, _)`.
pub(super) fn first_erring(letters: &[LetterInfo]) -> Option<u64> {
    let erring = letters.iter().filter(|letter| is_error(&letter.reason));
    erring.filter_map(|letter| letter.position.split('.').next()?.parse().ok()).min()
}

/// Names the first letters, if there are any.
pub(super) fn names<'a>(only: impl Iterator<Item = &'a LetterInfo>) -> Option<String> {
    let only: Vec<&LetterInfo> = only.collect();
    let named = only.iter().take(MAX_NAMED).map(|it| format!("{} at {}", it.event, it.position));
    let more = (only.len() > MAX_NAMED).then(|| format!("and {} more", only.len() - MAX_NAMED));
    (!only.is_empty()).then(|| named.chain(more).collect::<Vec<_>>().join(", "))
}
