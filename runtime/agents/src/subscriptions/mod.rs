//! Which live goals there are, what they have read, and who is told of their answers. `live` solves them.

pub(crate) mod answers;
pub(crate) mod goal;
pub(crate) mod readers;
