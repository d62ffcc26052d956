//! Receipts: what a space remembers of requests with an idempotency key, so that each is committed once.
//!
//! They are facts, and so live in tables on the disk, however many there are.

use crate::command::Op;
use crate::kb::Indicator;
use synod_term::Term;

/// The functor of the note, with three arguments, and of the fact, which also has its time.
pub(crate) const RECEIPT: &str = "$synod_receipt";
/// For how long a receipt is kept at least, in microseconds.
pub const KEPT_MICROS: u64 = 24 * 3600 * 1_000_000;
/// The most receipts of a space. A further one displaces the oldest.
pub const MAX_RECEIPTS: usize = 10_000_000;

/// What is remembered of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receipt {
    /// A hash of its caller and its idempotency key.
    pub key: String,
    /// A hash of what it has asked for.
    pub request: i64,
    /// Its answer, in a form that its node chooses.
    pub answer: String,
}

/// The predicate of the facts.
pub fn predicate() -> Indicator {
    Indicator::new(RECEIPT, 4)
}

impl Receipt {
    /// Returns the note that adds it. Its transaction is refused if the space has a receipt with its key.
    pub fn note(self) -> Op {
        let args = [Term::atom(self.key), Term::Integer(self.request), Term::atom(self.answer)];
        Op::Note { note: Term::structure(RECEIPT, args).encode().unwrap_or_default().into() }
    }

    /// Reads a note or a fact.
    pub(crate) fn of(bytes: &[u8]) -> Option<Self> {
        let Term::Compound(_, args) = Term::decode(bytes).ok()? else { return None };
        let [Term::Atom(key), Term::Integer(request), Term::Atom(answer), ..] = &args[..] else {
            return None;
        };
        Some(Self { key: key.to_string(), request: *request, answer: answer.to_string() })
    }
}
