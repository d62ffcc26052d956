//! Errors of the API, with codes for programs.

use crate::code::Code;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An error.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, thiserror::Error, JsonSchema)]
#[error("{message}")]
pub struct ErrorBody {
    /// The code for programs.
    pub code: Code,
    /// One line for people that says what to do.
    pub message: String,
    /// The positions of errors in a text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<Problem>,
    /// The id of the proposal, if its outcome is unknown. With `threw`: the id under which the agent's log has the error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// What programs can tell apart within a code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<Reason>,
    /// With `refused`: the argument of `refuse/1`, if that is a JSON object or array, or the broken constraint. With the
    /// reason `refused`: the `text` and the `value` of that argument.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<Box<serde_json::Value>>,
    /// An error of the program for people, in several lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<Box<String>>,
}

/// Why a request has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Reason {
    /// Its session is not open.
    NoSession,
    /// Its number is outside of what its session keeps.
    OutOfWindow,
    /// Its goal may only read, and would write or send something.
    WouldWrite,
    /// Its goal has called `refuse/1`.
    Refused,
    /// Its goal has called a predicate that its caller may not call from outside of the agent.
    NotExported,
    /// One of a later release.
    #[serde(other)]
    Other,
}

impl ErrorBody {
    /// Sets the reason.
    pub fn because(self, reason: Option<Reason>) -> Self {
        Self { reason, ..self }
    }
}

/// The error for a request that the node's shutdown has ended.
pub fn stopping() -> ErrorBody {
    error(Code::Stopping, "the node is going down: ask again when it is up")
}

/// Creates an error.
pub fn error(code: Code, message: impl Into<String>) -> ErrorBody {
    ErrorBody {
        code,
        message: message.into(),
        problems: Vec::new(),
        id: None,
        reason: None,
        data: None,
        report: None,
    }
}

/// An error or a warning in a program or a goal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Problem {
    /// `error` or `warning`. `synod check` also has `note`.
    pub severity: String,
    /// The file; empty in a goal.
    pub file: String,
    /// Counted from 1; 0 if the problem is not in a particular line.
    pub line: u32,
    /// Counted from 1; 0 if the problem is not in a particular column.
    pub column: u32,
    /// What is wrong.
    pub text: String,
}
