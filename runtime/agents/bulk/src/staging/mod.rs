//! Changes many facts at once: for rebuilds, migrations and imports.
//!
//! 1. The new facts are written in [batches] to a [`Stage`], under names that nobody reads.
//! 2. A [`Hold`] makes other writers wait. A hold may lapse, so a [`Watch`] also makes each command conflict if a
//!    predicate has changed on which the new facts depend.
//! 3. One [`exchange`] puts the facts in place, once they have passed the [check] of the invariants.
//! 4. The old facts are then on the stage, until that is cleared.
//!
//! An import that only adds facts resumes where it was interrupted. So its batches go straight to their place, and a
//! `Guard` checks each of them.

pub mod batches;
pub mod check;
mod exchanging;
mod guard;
mod hold;
mod replica;
pub mod scratch;
mod stage;
mod watch;

pub use exchanging::Plan;
pub use exchanging::Unexchanged;
pub use exchanging::exchange;
pub(crate) use guard::{Guard, Old, Row, blocking};
pub use hold::Hold;
pub use stage::Pair;
pub use stage::Stage;
pub use watch::Watch;
pub use watch::disturbed;
