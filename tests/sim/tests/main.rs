//! The simulations, and the tests against the reference models.
#![allow(
    clippy::panic,
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "a test that cannot go on has failed"
)]

mod goals;
mod placement;
mod space;
mod storage;
