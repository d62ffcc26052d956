//! Which live goals there are, what they have read, and who is told of their answers. `live` solves them.

pub mod answers;
pub mod goal;
pub mod readers;
mod written;
