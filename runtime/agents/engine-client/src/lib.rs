//! The node's side of an engine.
//!
//! An engine is a process that may die, hang or fall behind at any time, and the node must never wait for it. So
//! [`engine::Engine`] reads its frames in a task of its own, sends it the changes that its replica lacks, and turns every
//! way of ending into one error. Dropping it kills the process. [`blocking`] is the same for tools without a node, and
//! [`exchange`] has the conversations on either. The caller owes the engine an answer to each request.
//! [`goal`] is what an engine is asked to solve, and [`log`] takes what it prints.

pub mod blocking;
pub mod engine;
pub mod exchange;
pub mod goal;
pub mod log;
pub mod outside_calls;
mod resident;

pub use resident::resident;
