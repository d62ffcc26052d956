//! Facts in bulk.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The query of an import, whose body has the facts.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportQuery {
    /// Names these facts, as their hash does: 1 to 64 letters and digits.
    pub id: String,
    /// How many they are.
    pub count: u64,
    /// The space.
    pub space: Option<String>,
    /// Whether to add them although they were imported before.
    #[serde(default)]
    pub again: bool,
    /// Whether only to check them against the invariants.
    #[serde(default)]
    pub check: bool,
}

crate::names_space!(ImportQuery);

/// The result of an import.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ImportedFacts {
    /// How many facts it has added.
    pub added: u64,
    /// How many an earlier import had added.
    pub skipped: u64,
    /// An index at which the space has all of them.
    pub index: u64,
    /// What may be a mistake.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}
