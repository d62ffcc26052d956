//! What the store notes of a blob that a program has stored, on this node or on another member.

use serde::{Deserialize, Serialize};
use std::time::Instant;

/// When a program has last stored a blob.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Storing {
    /// The index of the space then.
    pub(crate) index: u64,
    /// Unless the node has started since.
    #[serde(skip)]
    pub(crate) at: Option<Instant>,
}
