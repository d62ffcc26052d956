//! Results of `synod doctor`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Finding {
    /// What was checked.
    pub what: String,
    /// `ok`, `warn` or `bad`.
    pub state: String,
    /// What was found.
    pub found: String,
    /// How to fix it, if there is a problem.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mend: Option<String>,
}

impl Finding {
    /// The state if there is no problem.
    pub const OK: &str = "ok";
    /// The state of a possible problem.
    pub const WARN: &str = "warn";
    /// The state of a problem.
    pub const BAD: &str = "bad";

    /// Creates a finding from what was checked, its state, what was found, and how to fix it.
    pub fn new(what: &str, state: &str, found: impl Into<String>, mend: Option<String>) -> Self {
        Self { what: what.to_owned(), state: state.to_owned(), found: found.into(), mend }
    }
}
