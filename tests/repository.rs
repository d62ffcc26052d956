//! Tests of the repository itself: its rules and its manual.
#![allow(clippy::panic, clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod architecture;
#[path = "sim/tests/storage/cddl.rs"]
mod cddl;
mod docs;
mod support;

use std::path::Path;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}
