//! What an agent has done, as the log tells it: its handlers, the calls of its predicates, and the writes of others.
//!
//! Transactions are serializable in the order of their commits, so a program that repeats the runs in that order, each with
//! what it took from outside, comes to the same facts. An event therefore waits here until the command that has handled it.
//! Replays compare the runs of each [`Commit`]; a rebuild takes them as the [`Step`]s of its [`Course`].

mod course;
mod deadlines;
mod goals;
mod parts;
mod progress;
mod reader;
mod run;
mod survey;
mod tally;
#[cfg(test)]
mod tests;
mod waiting;

pub(crate) use course::event_of;
pub use course::{Course, Scope, Step};
pub use deadlines::Deadlines;
pub use goals::is_repeated_call;
pub use progress::Progress;
pub use reader::{Commit, History};
pub use run::Run;
pub(crate) use run::predicates_in;
pub use survey::Survey;
pub use tally::{Reason, Tally};
