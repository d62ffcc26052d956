//! What the host does because of bugs in Scryer. Each file says which.

pub(super) mod atoms;
pub(super) mod dynamic;
pub(super) mod reply;
