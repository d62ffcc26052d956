//! Tests of the formats of commands, exports and messages.
#![allow(clippy::panic, clippy::unwrap_used, reason = "a test that cannot go on has failed")]

#[path = "../../../../base/term/tests/cddl/mod.rs"]
mod cddl;

mod commands;
mod export;
mod levels;
mod observers;
mod records;
