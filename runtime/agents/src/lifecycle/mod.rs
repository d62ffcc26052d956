//! Starts, lists, reloads and stops agents.

pub(crate) mod info;
pub(crate) mod retention;
