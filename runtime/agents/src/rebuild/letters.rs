//! Compares and names the letters of an agent and its rebuild.

use synod_api::LetterInfo;

/// Letters or subjects that a warning names, at most.
pub(super) const MAX_NAMED: usize = 10;

/// Returns the letters whose events have none among `others`.
pub(super) fn only_in<'a>(
    letters: &'a [LetterInfo],
    others: &'a [LetterInfo],
) -> impl Iterator<Item = &'a LetterInfo> {
    letters.iter().filter(|it| others.iter().all(|other| other.position != it.position))
}

/// Names the first letters, if there are any.
pub(super) fn names<'a>(only: impl Iterator<Item = &'a LetterInfo>) -> Option<String> {
    let only: Vec<&LetterInfo> = only.collect();
    let named = only.iter().take(MAX_NAMED).map(|it| format!("{} at {}", it.event, it.position));
    let more = (only.len() > MAX_NAMED).then(|| format!("and {} more", only.len() - MAX_NAMED));
    (!only.is_empty()).then(|| named.chain(more).collect::<Vec<_>>().join(", "))
}
