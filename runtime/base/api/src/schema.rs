//! The typed declarations of a space's predicates.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A replicated predicate with columns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RelationInfo {
    /// Its name.
    pub name: String,
    /// The agent that has declared it last.
    pub agent: String,
    /// The argument of `replicated/1`, as Prolog text.
    pub declaration: String,
    /// Its arguments.
    pub columns: Vec<ColumnInfo>,
    /// The sets of columns that are unique.
    pub unique: Vec<Vec<String>>,
    /// The columns that refer to other facts.
    #[serde(default)]
    pub references: Vec<ReferenceInfo>,
    /// The columns that are declared as keys.
    #[serde(default)]
    pub keys: Vec<String>,
    /// The columns that are ordered, each as a list of one.
    #[serde(default)]
    pub ordered: Vec<Vec<String>>,
}

/// An argument of a replicated predicate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ColumnInfo {
    /// Its name.
    pub name: String,
    /// Its type, as it is declared.
    #[serde(rename = "type")]
    pub kind: String,
    /// That as JSON Schema, with its default.
    pub schema: serde_json::Value,
}

/// Columns whose values must be those of another fact.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReferenceInfo {
    /// Their names.
    pub columns: Vec<String>,
    /// The name of that fact's predicate.
    pub target: String,
    /// The names of its columns.
    pub target_columns: Vec<String>,
}
