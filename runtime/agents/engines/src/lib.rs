//! Starts engines with programs, and answers their requests.
//!
//! A program must not touch the facts before it is known to fit them. So [`load`] starts an engine on a base of the space,
//! takes what the program declares, and has it checked: how it reads stored terms ([`reading`]), its pending work
//! ([`in_flight`], [`workflow_fit`]) and its callers ([`dependents`]). [`migrate`] converts facts of an earlier shape. While an
//! engine runs, [`ask`] answers what it requests of the node. The caller owns the engine, and claims the agent only after these checks.

pub mod ask;
pub mod dependents;
pub mod in_flight;
pub mod load;
pub mod migrate;
pub mod module_users;
pub mod reading;
pub mod workflow_fit;
