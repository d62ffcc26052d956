//! The agenda of a space: the schedules and activities that are pending.
//!
//! Transactions change it by [notes](crate::command::Op::Note), without reading it, so engines keep no copy of it and
//! writers do not conflict over it. Whoever carries an entry out commits what came of it together with [`taken`]. That
//! conflicts if the entry is gone, so the event or the result enters the log once, and never after a cancellation.
//!
//! Entries are stored as facts, which puts them into snapshots and digests. Only notes can write these, and changes do not
//! report them.

mod index;
mod notes;

pub use index::{Agenda, Queue, Summary};
pub use notes::{Entry, ONCE, cancelled, predicate, result, result_in, taken, time, time_in};
pub(crate) use notes::{Instruction, PLANNED, RESULT};

/// The owner of all schedules. That of an activity is its agent.
pub const SCHEDULES: &str = "";
/// The sender of scheduled events, as handlers see it.
pub const SENDER: &str = "schedule";
