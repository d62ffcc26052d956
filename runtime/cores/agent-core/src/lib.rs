//! One agent on one node, as a state machine without clock or I/O. A node's task and the simulator drive it.
//!
//! Each event is handled exactly once: the command with a handler's writes also moves the agent's cursor, and only
//! commands of the current epoch are accepted. After the death of an engine, the triggers of its batch are sent
//! again, one at a time. A trigger on which three engines die becomes a letter.
//!
//! A driver repeats this until [`Action::End`]:
//!
//! 1. Carry out what [`Agent::poll`] returns, one action after the other, until it returns none.
//! 2. Wait for the answer to a [`Question`], for a request, for the end of work in the background, or for what
//!    [`Agent::interest`] names.
//! 3. Pass that to [`Agent::handle`].
//!
//! At most one question is open, and nothing is decided before its answer.

mod action;
pub mod agenda;
mod agent;
pub mod echoes;
mod failures;
pub mod filter;
pub mod goals;
mod held;
pub mod history;
mod input;
mod letters;
pub mod partitions;
pub mod placement;
mod reports;
mod results;
mod selection;
mod standing;
mod swi_datagrams;
mod tenure;
mod triggers;
mod unhandled;

pub use action::{Action, Failure, Interest, LettersFirst, Note, Order, Question};
pub use agent::{Agent, MAX_CURSOR_LAG, Settings};
pub use input::{Answer, Input, LoadReason, Release, Request, Unread, Verdict, View};
pub use letters::{UNRECORDED, letters_of, reason_and_place};
pub use selection::{Wanted, Watches, heard, trigger_of};
pub use standing::{Holder, Outdated, Standing};
pub use swi_datagrams::swi_message;
pub use tenure::{Program, Tenure};
pub use triggers::{MAILBOX_BYTES, Mailbox, Read, Steps};
pub use unhandled::Unhandled;
