//! Receipts: what a space remembers of requests with an idempotency key, so that each is committed once.
//!
//! They are facts, and so live in tables on the disk, however many there are.

use crate::command::Op;
use crate::kb::Indicator;
use crate::level::Level;
use synod_term::Term;

/// For how long the receipt of a call is kept at least, in microseconds.
pub const KEPT_MICROS: u64 = 24 * 3600 * 1_000_000;
/// The most receipts of one kind in a space. A further one displaces the oldest.
pub const MAX_RECEIPTS: usize = 10_000_000;

/// What is remembered of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receipt {
    /// What it is for.
    pub kind: Kind,
    /// A hash of its caller and its idempotency key.
    pub key: String,
    /// A hash of what it has asked for.
    pub request: i64,
    /// Its answer, in a form that its node chooses.
    pub answer: String,
}

/// What a receipt is for. Each kind has its own facts, so that many calls displace no delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A call with an idempotency key.
    Call,
    /// The delivery of a webhook. Its receipt does not expire: senders repeat for weeks, and GitHub's signatures never age.
    Delivery,
}

impl Kind {
    /// All kinds.
    pub const ALL: [Self; 2] = [Self::Call, Self::Delivery];

    pub(crate) fn of(functor: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.functor() == functor)
    }

    /// The functor of the note, with three arguments, and of the fact, which also has its time.
    pub(crate) fn functor(self) -> &'static str {
        match self {
            Self::Call => "$synod_receipt",
            Self::Delivery => "$synod_delivery",
        }
    }

    /// The predicate of the facts.
    pub fn predicate(self) -> Indicator {
        Indicator::new(self.functor(), 4)
    }

    /// The level from which a space has such receipts.
    pub fn level(self) -> Level {
        match self {
            Self::Call => Level::SECOND,
            Self::Delivery => Level::THIRD,
        }
    }
}

impl Receipt {
    /// Returns the note that adds it. Its transaction is refused if the space has a receipt with its key.
    pub fn note(self) -> Op {
        let args = [Term::atom(self.key), Term::Integer(self.request), Term::atom(self.answer)];
        Op::Note {
            note: Term::structure(self.kind.functor(), args).encode().unwrap_or_default().into(),
        }
    }

    /// Reads a note or a fact.
    pub(crate) fn of(bytes: &[u8]) -> Option<Self> {
        let Term::Compound(name, args) = Term::decode(bytes).ok()? else { return None };
        let [Term::Atom(key), Term::Integer(request), Term::Atom(answer), ..] = &args[..] else {
            return None;
        };
        Some(Self {
            kind: Kind::of(&name)?,
            key: key.to_string(),
            request: *request,
            answer: answer.to_string(),
        })
    }
}
