//! The answers of transactions as the space keeps them.

use bytes::Bytes;
use data_encoding::BASE64_NOPAD;
use synod_api::Once;
use synod_core::command::{KeptAnswer, MAX_ANSWER_BYTES};
use synod_core::receipt::{Kind, Receipt};
use synod_core::transaction::Draft;
use synod_engine_client::goal::Goal;
use synod_prolog::frame::{Answer, Binding};
use synod_space::Space;

/// What makes the goals of one commit happen once. Either all of them have a number, or none.
pub(super) struct Senders {
    pub(super) numbers: Vec<Once>,
    pub(super) receipts: Vec<Option<Receipt>>,
}

impl Senders {
    pub(super) fn of(goals: &[&Goal]) -> Self {
        Self {
            numbers: goals.iter().filter_map(|goal| goal.transaction_number()).collect(),
            receipts: goals.iter().map(|goal| goal.receipt.clone()).collect(),
        }
    }

    /// Whether any answer is kept.
    pub(super) fn want_answers(&self) -> bool {
        !self.numbers.is_empty() || self.receipts.iter().any(Option::is_some)
    }

    /// Adds the receipts to a draft, and returns the answers that are kept under the numbers. `has_secrets` if the program has a
    /// secret input, which an answer may repeat.
    pub(super) fn keep(
        &self,
        space: &Space,
        draft: &mut Draft,
        mut answers: Vec<Option<Answer>>,
        destroyed: u64,
        has_secrets: bool,
    ) -> Vec<Bytes> {
        if self.receipts.iter().all(Option::is_none) {
            answers.truncate(self.numbers.len());
        }
        let mut answers = stored(space, answers, destroyed, has_secrets);
        for (n, receipt) in self.receipts.iter().enumerate() {
            // The sender of a webhook gets no answers.
            let is_told = receipt.as_ref().is_some_and(|it| it.kind == Kind::Call);
            let answer = || {
                answers
                    .get(n)
                    .filter(|_| is_told)
                    .map(|it| BASE64_NOPAD.encode(it))
                    .unwrap_or_default()
            };
            draft.ops.extend(receipt.clone().map(|it| Receipt { answer: answer(), ..it }.note()));
        }
        answers.truncate(self.numbers.len());
        answers
    }
}

/// Returns the answer in a receipt, unless it was too large or its key is lost.
pub(crate) fn answer_in(space: &Space, receipt: &Receipt) -> Option<Answer> {
    answer(space, &BASE64_NOPAD.decode(receipt.answer.as_bytes()).ok()?)
}

/// Returns what a command carries of answers. `destroyed` is the number of subjects that were forgotten before the run: of
/// a later one it may tell, and the present key would keep that readable.
fn stored(
    space: &Space,
    answers: Vec<Option<Answer>>,
    destroyed: u64,
    has_secrets: bool,
) -> Vec<Bytes> {
    let subjects = space.subjects();
    let key = (has_secrets || subjects.is_used())
        .then(|| subjects.answer_key().filter(|_| subjects.has_keys()));
    if subjects.destroyed() != destroyed {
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
