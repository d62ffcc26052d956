//! Changes many facts at once: for rebuilds, migrations and imports.
//!
//! 1. The new facts are written in [batches] to a [`Stage`], under names that nobody reads.
//! 2. A [`Hold`] makes other writers wait. A hold may lapse, so a [`Watch`] also makes each command conflict if a
//!    predicate has changed on which the new facts depend.
//! 3. One [`exchange`] puts the facts in place, once they have passed the [check] of the invariants.
//! 4. The old facts are then on the stage, until that is cleared.
//!
//! An import that only adds facts resumes where it was interrupted. So its batches go straight to their place, and a
//! [`Guard`] checks each of them.

pub(crate) mod batches;
pub(crate) mod check;
mod exchanging;
mod guard;
mod hold;
mod replica;
pub(crate) mod scratch;
mod stage;
mod watch;

pub(crate) use exchanging::{Plan, Unexchanged, exchange};
pub(crate) use guard::{Guard, Old, Row, blocking};
pub(crate) use hold::Hold;
pub(crate) use stage::{Pair, Stage};
pub(crate) use watch::{Watch, disturbed};
