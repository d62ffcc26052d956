//! The answers of transactions as the space keeps them.

use bytes::Bytes;
use synod_core::command::{KeptAnswer, MAX_ANSWER_BYTES};
use synod_core::level::Level;
use synod_prolog::frame::{Answer, Binding};
use synod_space::Space;

/// Returns what a command carries of answers. `destroyed` is the number of subjects that were forgotten before the run: of
/// a later one it may tell, and the present key would keep that readable.
pub(super) fn stored(space: &Space, answers: Vec<Option<Answer>>, destroyed: u64) -> Vec<Bytes> {
    let subjects = space.subjects();
    let key = subjects.is_used().then(|| subjects.answer_key());
    if space.level() < Level::SECOND || subjects.destroyed() != destroyed {
        return Vec::new();
    }
    let stored = |Answer { text, bindings, residuals, .. }| {
        let bindings = bindings.into_iter().map(|it| (it.name, it.text, it.term)).collect();
        let mut bytes = KeptAnswer { text, bindings, residuals }.encode();
        if let Some(key) = &key {
            bytes = key.as_ref()?.seal(&bytes)?;
        }
        (bytes.len() <= MAX_ANSWER_BYTES).then(|| Bytes::from(bytes))
    };
    answers.into_iter().map(|answer| answer.and_then(stored).unwrap_or_default()).collect()
}

/// Returns the answer that was stored, unless its key is lost.
pub(super) fn answer(space: &Space, stored: &[u8]) -> Option<Answer> {
    let opened = space.subjects().answer_key().and_then(|key| key.open(stored));
    let KeptAnswer { text, bindings, residuals } =
        KeptAnswer::decode(opened.as_deref().unwrap_or(stored)).ok()?;
    let bindings = bindings.into_iter().map(|(name, text, term)| Binding { name, text, term });
    Some(Answer { text, bindings: bindings.collect(), residuals, term: None })
}
