//! Dates with time zones, and the times of schedules.
//!
//! Nothing here reads a clock or a file: the zones are part of the program. A time is seconds since 1970 in a term, and
//! microseconds in Rust. An error is the first argument of an ISO error term.

mod arguments;
mod cron;
pub mod dates;
mod when;

pub use cron::six_fields_warning;
pub use when::When;
