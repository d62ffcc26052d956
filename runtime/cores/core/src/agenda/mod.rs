//! The agenda of a space: the schedules and activities that are pending.
//!
//! Transactions change it by [notes](crate::command::Op::Note), without reading it, so engines keep no copy of it and
//! writers do not conflict over it. Whoever carries an entry out commits what came of it together with [`taken`]. That
//! conflicts if the entry is gone, so the event or the result enters the log once, and never after a cancellation.
//!
//! An activity stays in the agenda after its last attempt, until its agent has handled the result. To its program it is
//! pending for so long, and starting it again must not repeat the work.
//!
//! So no writer can be told that a key is in use, and nothing is replaced unasked: activities with one key and different work
//! take turns, and each agent has its own schedule of an event.
//!
//! Entries are stored as facts, which puts them into snapshots and digests. Only notes can write these, and changes do not
//! report them.

mod held;
mod index;
mod notes;
mod origins;
mod workflows;

pub use held::{Held, Trade, has_schedules, is_held};
pub use index::{Agenda, Queue, Summary};
pub use notes::{
    Ended, Entry, ONCE, RETRY, author_in, cancelled, cancelled_by, cancelled_in, ended, ended_in,
    handled, has_private_work, is_bookkeeping, owner_in, predicate, result, result_in, retried,
    taken, time, time_in,
};
pub(crate) use notes::{
    Head, Instruction, PLANNED, RESULT, due_at, is_delayed, needs_fifth_level, needs_third_level,
    with_due_time,
};
pub(crate) use origins::origin_in;
pub use origins::{
    BY_DECLARATION, BY_START, author_by, derive_origin, is_marked_for_space, marked_for_space,
    origin, schedule_cause, schedule_progress,
};
pub use workflows::{Errand, WORKFLOW, WORKFLOW_FACTS, workflow_about, workflow_in};

/// The owner of all schedules. That of an activity is its agent.
pub const SCHEDULES: &str = "";
/// The sender of scheduled events, as handlers see it.
pub const SENDER: &str = "schedule";
