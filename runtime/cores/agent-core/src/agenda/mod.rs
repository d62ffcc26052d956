//! Decides which schedules and activities are due, and what is committed for them. The state says what is still to be
//! done, so a driver need not know what became of a command: it looks again.

mod activities;
mod answered;
pub mod declared;
pub mod in_flight;
mod pace;
mod schedules;
#[cfg(test)]
mod tests;

pub use activities::{Activity, Due, Failed, Slot, due_activities, may_have_begun};
pub use answered::Answered;
pub use pace::Pace;
pub use schedules::{due_schedules, fire, next_occurrence};

use synod_core::command::Op;
use synod_term::Term;

/// The most entries that one command takes.
pub const MAX_TAKEN: usize = 1024;
/// Their size at which it takes no more. A repeating schedule takes twice its own.
pub const MAX_TAKEN_BYTES: usize = 512 << 10;

/// Returns the operation that writes a note, unless that is too large.
pub fn note(note: &Term) -> Option<Op> {
    Some(Op::Note { note: note.encode().ok()?.into() })
}
