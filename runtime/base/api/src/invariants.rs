//! The invariants of a space.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An invariant.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct InvariantInfo {
    /// The agent whose program has declared it.
    pub agent: String,
    /// Its declaration, as Prolog text.
    pub text: String,
    /// The predicates whose writers have to check it, each as `name/arity`.
    pub guards: Vec<String>,
}

/// Drops the invariants of an agent that runs nowhere.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DropInvariants {
    /// The agent, or one instance as `NAME@NODE`.
    pub agent: String,
    /// The space.
    pub space: Option<String>,
}
