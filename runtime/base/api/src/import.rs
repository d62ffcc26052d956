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
    /// What becomes of the facts that the space has.
    #[serde(default)]
    pub mode: ImportMode,
    /// For `update`: the numbers of the arguments by which facts are found, as in `1,2`.
    pub key: Option<String>,
    /// For `replace` and `update`: a predicate that is meant even if the body has no fact of it, as in `item/3`.
    pub predicate: Option<String>,
    /// The path of the file that the facts are from, by which a later import knows it again.
    pub file: Option<String>,
}

/// How an import treats the facts that a space has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ImportMode {
    /// Adds the facts that no earlier import of this body has added, whatever has become of the others.
    New,
    /// Adds the facts that the space lacks.
    Missing,
    /// As `missing`, but refuses a body whose facts may either repeat or correct those of the space.
    #[default]
    Unambiguous,
    /// Gives the predicates of the body exactly its facts, in one step.
    Replace,
    /// Has each fact take the place of the one with its key, in one step. An argument that is a variable keeps its value.
    Update,
}

crate::names_space!(ImportQuery);

/// The result of an import.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ImportedFacts {
    /// How many facts it has added.
    pub added: u64,
    /// How many an earlier import had added, or the space had.
    pub skipped: u64,
    /// An index at which the space has all of them.
    pub index: u64,
    /// What may be a mistake.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The further counts of a replacement or an update.
    #[serde(flatten)]
    pub revised: Option<RevisedFacts>,
}

/// What has become of the facts from before a replacement or an update.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct RevisedFacts {
    /// How many have got other values.
    pub updated: u64,
    /// How many are gone.
    pub removed: u64,
    /// How many were as the import has them.
    pub unchanged: u64,
}
