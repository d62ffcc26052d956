//! The terms that cross between a program and its host.

pub(crate) mod arguments;
pub(crate) mod errors;
pub(crate) mod value;
