//! Solves plain clauses without a Prolog machine. It has two users: the Scryer engine, which it makes many times as fast,
//! and the checks of invariants and partition keys, which must mean the same wherever they run.
//!
//! ```text
//!   clauses ──compile──► program: instructions ──► run: calls and alternatives ──► World: facts and effects
//!                                                   └─ store: terms and their order; arithmetic
//! ```
//!
//! It never differs from the engine of its [`Dialect`], but gives up: whatever it does not know is [`Beyond`] it. An engine
//! then undoes what the goal has done, and its machine runs the goal from the beginning. A check ends undecided.

mod arithmetic;
mod builtins;
mod compile;
mod dialect;
mod link;
mod number;
mod primitive;
mod program;
mod run;
mod solver;
mod source;
mod stop;
mod store;
#[cfg(test)]
mod tests;
mod text;
mod world;
mod write;

pub use arithmetic::is_function;
pub use dialect::Dialect;
pub use link::{Import, Library, Module, Setting, list_predicates};
pub use solver::check::{Check, IS_NEW, is_provided};
pub use solver::{Handled, Solver};
pub use source::read_clauses;
pub use stop::{Beyond, Stop};
pub use text::float_text;
pub use world::{Answers, End, Facts, World};
pub use write::Printing;
