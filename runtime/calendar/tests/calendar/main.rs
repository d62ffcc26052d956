//! Schedules and dates.
#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod when;

use synod_term::Term;
use synod_term::text::{Dialect, read};

fn term(text: &str) -> Term {
    read(text, Dialect::Scryer).unwrap()
}
