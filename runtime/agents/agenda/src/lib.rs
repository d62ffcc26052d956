//! The pending work of a space: its schedules, activities and workflows.
//!
//! That work is part of the replicated state, so that it survives any node. [`synod_agent_core::agenda`] decides what is due.
//! This crate commits the results, fires the schedules on the leader, and shows and cancels entries for clients. Each such
//! transaction takes its entry and conflicts if that is gone, so two nodes that both try do it once. Nothing here needs an
//! engine, and any member can answer. `synod-supervisor` makes the attempts of activities.

pub mod declared;
pub mod pending;
mod schedules;
pub mod sealing;
pub mod workflows;
pub mod writer;

pub use schedules::fire_schedules;
