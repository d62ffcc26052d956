//! Erasure: what is written about a subject, such as a person, is sealed by a key of the subject's own. The log, its hash
//! chain, snapshots and backups contain only that. Without the key nobody can read it, while everything that depends on
//! the bytes still fits.
//!
//! ```text
//!   program, client ─► Command ─► seal ─► log, state, snapshot ─► open ─► engines, readers
//!                                   ▲                               ▲
//!                                   └─────────── KeyRing ───────────┘
//! ```
//!
//! A program says which arguments name subjects: `:- replicated(person/3+subject(1))`. The space has this as the fact
//! `$subject(Name, Arity, Arguments)`. In a sealed term, each argument is `$sealed(Text)`. A subject is forgotten by a
//! transaction that retracts its facts and adds `$forgotten(Number)`, after which each node destroys the key with that
//! number.
//!
//! A subject is its normal form. A spelled argument is `$sealed(Text, Spelled, "")`, whose own normal form is `$sealed(Text)`.
//! Where sealed arguments are never compared, Text has the spelling and Spelled is empty.

mod answer;
mod command;
mod declared;
mod file;
mod private;
mod ring;
#[cfg(test)]
mod run_tests;
mod runs;
mod seal;
#[cfg(test)]
mod tests;
mod ties;
mod touched;
mod work;

pub use answer::AnswerKey;
pub(crate) use declared::is_sealed;
pub use declared::{DECLARED, Declared, FORGOTTEN, KEYS, forgotten, number_in};
pub use private::{OWN_KEY, may_be_private, private_keys};
pub use ring::{KeyId, KeyRing};
pub use runs::user_subject;
pub use seal::SealError;
pub use seal::{Opened, Subjects, find_keys};
pub use ties::{TIED, Tie};
pub(crate) use work::subjects_of_work;
pub use work::work_key;
