//! What the store notes of a blob that no fact names.

use serde::{Deserialize, Serialize};

/// Since when no fact is known to have a blob's hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Unnamed {
    /// Seconds since 1970.
    pub(crate) since: u64,
    /// The index of the space then.
    pub(crate) index: u64,
}
