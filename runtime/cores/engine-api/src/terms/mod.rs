//! The terms that cross between a program and its host.

pub mod arguments;
pub mod errors;
pub mod ranges;
pub mod value;
