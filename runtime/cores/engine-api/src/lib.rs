//! What a node and its engines share. It has no Prolog machine, so the state machine of agents and the simulator can use it.
//!
//! - [`frame`] is the protocol between the two, and [`death`] says why an engine has ended.
//! - [`terms`] are the arguments and errors of host calls.
//! - [`activity`] has the options of activities, and [`invariant`] checks the invariants of programs.
//! - [`reading`] says how a program reads stored terms.

pub mod activity;
pub mod death;
pub mod frame;
pub mod invariant;
pub mod mistakes;
pub mod reading;
pub mod terms;

pub use death::Death;
pub use frame::trigger_term;
