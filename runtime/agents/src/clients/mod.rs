//! Goals that clients have an agent solve.

pub(crate) mod goals;
pub(crate) mod predicates;
mod results;
pub(crate) mod rpc;
pub(crate) mod term_goal;
pub(crate) mod udp;
pub(crate) mod webhook;
