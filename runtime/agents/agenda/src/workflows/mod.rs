//! Workflows for operators. Their facts (`docs/reference/formats.md`) are read without an engine, so any member can show those
//! of any agent.

pub mod census;
mod commands;
pub mod compared;
pub mod letters;
pub mod listing;
pub mod stored;
mod view;
mod watch;
pub mod words;

pub use census::counts;
pub use commands::Prepared;
pub use listing::{list, show};
