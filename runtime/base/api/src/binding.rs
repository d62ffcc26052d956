//! What a request puts in the place of a variable.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Number;
use synod_term::Term;

/// The value of a variable.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "a binding must be text or a number")]
pub enum Binding {
    /// Whatever it contains, it stays text.
    Text(String),
    /// An integer, or a float if it is written as one.
    Number(Number),
}

impl Binding {
    /// Returns it as a term. `None` for a number beyond 64 bits, which may be an integer that was rounded when it was read.
    pub fn term(&self) -> Option<Term> {
        match self {
            Self::Text(text) => Some(Term::String(text.as_str().into())),
            Self::Number(number) => number.as_i64().map(Term::Integer).or_else(|| {
                Term::float(number.as_f64().filter(|float| float.abs() < i64::MAX as f64)?).ok()
            }),
        }
    }
}
