//! Workflows for operators. Their facts (`docs/reference/formats.md`) are read without an engine, so any member can show those
//! of any agent.

mod census;
mod commands;
pub(crate) mod compared;
pub(crate) mod fit;
pub(crate) mod letters;
mod listing;
mod stored;
mod view;
mod watch;
mod words;

pub use census::counts;
pub use commands::Prepared;
pub use listing::{list, show};
