//! Goals that clients have an agent solve.

pub(crate) mod call;
pub mod choice;
pub(crate) mod goals;
mod heads;
pub(crate) mod predicates;
mod receipts;
mod results;
pub(crate) mod rpc;
pub(crate) mod term_goal;
pub(crate) mod webhook;

/// Capacity of a client's queue of goal events or log lines.
pub const MAX_QUEUED_EVENTS: usize = 64;
