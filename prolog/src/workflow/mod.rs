//! The clauses of a program as the interpreter of workflows (`lib/workflow`) needs them, for any machine.
//!
//! An engine sends all clauses to a `Source`. That finds the predicates that may wait, reports waits that cannot work, and
//! marks the others with their places.

mod assignments;
pub mod branch;
mod brief;
pub mod calls;
mod marking;
pub mod parts;
mod problems;
mod source;
mod tokens;

pub(crate) use brief::brief;
pub(crate) use source::{Clause, Compiled, Predicate, Source};

/// Stands for the module that declares the workflows, so that a later program may rename it.
pub const MAIN: &str = "$main";

/// Returns the name of the two predicates in which an agent keeps its workflows. `docs/reference/formats.md` describes them.
pub fn facts_of(agent: &str) -> String {
    format!("{}{agent}", synod_core::agenda::WORKFLOW_FACTS)
}
