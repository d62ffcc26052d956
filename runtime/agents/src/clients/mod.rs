//! Goals that clients have an agent solve.

pub(crate) mod call;
pub(crate) mod goals;
mod heads;
pub(crate) mod multicast;
pub(crate) mod predicates;
mod receipts;
mod results;
pub(crate) mod rpc;
pub(crate) mod term_goal;
pub(crate) mod udp;
pub(crate) mod webhook;
