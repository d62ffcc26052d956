//! Carries out the agenda of a space, as [`synod_agent_core::agenda`] decides, and shows it to clients.

pub(crate) mod activities;
mod attempt;
mod conditions;
pub(crate) mod declared;
pub(crate) mod holder;
pub(crate) mod in_flight;
pub mod pending;
pub(crate) mod program_change;
pub(crate) mod schedules;
pub(crate) mod sealing;
mod writer;
