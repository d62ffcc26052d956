//! Which live goals there are, what they have read, and who is told of their answers. `live` solves them.

pub(super) mod answers;
pub(super) mod goal;
pub(super) mod readers;
mod turns;
