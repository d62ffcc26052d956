//! Proofs of goals, and traces of handlers.

use crate::{ActAs, Binding, HandledEvent, LogCall, Visitor};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A goal to explain.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WhyRequest {
    /// The goal as Prolog text.
    pub goal: String,
    /// The agent whose program is used. The default is the only one that runs.
    pub agent: Option<String>,
    /// The space of the agent.
    pub space: Option<String>,
    /// As for a query.
    #[serde(default)]
    pub min_index: u64,
    /// As for a query.
    #[serde(default)]
    pub seen_index: u64,
    /// The index of the state to read.
    pub as_of: Option<u64>,
    /// The maximum number of steps: 500 by default, at most 10,000.
    pub max_steps: Option<u32>,
    /// Text or numbers to put in the place of variables of the goal, by their names.
    #[serde(default)]
    pub bindings: BTreeMap<String, Binding>,
    /// For administrators: the user whom the goal sees as its caller.
    #[serde(default, rename = "as", skip_serializing_if = "Option::is_none")]
    pub act_as: Option<ActAs>,
    /// Who asks, if it is not the node's own user.
    #[serde(skip)]
    pub visitor: Option<Visitor>,
}

/// An event or a dead letter whose handler is to be traced, or a goal.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TraceRequest {
    /// `INDEX.N`, `INDEX-N`, or `INDEX` for `INDEX.0`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub position: String,
    /// In place of a position: a goal as Prolog text, such as the call of an export.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub goal: Option<String>,
    /// The predicates whose steps are shown, each `name/arity` or a name. The default is all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub only: Vec<String>,
    /// The index of the state to read, in place of the one that the handler saw.
    pub as_of: Option<u64>,
    /// The maximum number of calls, exits and failures: 500 by default, at most 10,000.
    pub max_steps: Option<u32>,
}

/// A proof or a trace.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Explanation {
    /// How the goal or the handler has ended.
    pub result: Conclusion,
    /// The error, the refusal, or why it was stopped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The index of the state that was read.
    pub index: u64,
    /// The tree, each step before those below it.
    pub steps: Vec<ProofStep>,
    /// What is left out, and how a trace relates to the run in the log.
    pub notes: Vec<String>,
    /// As at the end of a query.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stale_ms: Option<u64>,
    /// Likewise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub agent_behind: bool,
    /// The error, or the deepest goal that has failed, and where that is: for people, in several lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<String>,
}

/// How a goal or a handler has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Conclusion {
    /// It has an answer.
    Succeeded,
    /// It has none.
    Failed,
    /// It has thrown, or broken an invariant.
    Threw,
    /// The handler has refused its event.
    Refused,
    /// It was not run to its end.
    Stopped,
}

/// A line of a proof or a trace.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ProofStep {
    /// 0 for a root.
    pub depth: u32,
    /// `rule`, `clause`, `fact`, `builtin`, `negation`, `repeated`, `write` or `effect`.
    pub kind: String,
    /// `exit`, `fail` or `throw`; in a trace also `call`.
    pub port: String,
    /// The goal with its values, shortened if it is long.
    pub goal: String,
    /// The file of the clause, relative to the program's folder.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// The line at which the clause begins.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line: Option<u32>,
    /// For a fact of the space: where it was written, `INDEX.N`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub position: Option<String>,
    /// Who wrote it, if this node's log still has that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub written: Option<Writing>,
    /// Whether steps below this one are left out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cut: bool,
}

/// The command that wrote a fact.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Writing {
    /// Its time (RFC 3339, UTC).
    pub time: String,
    /// The agent, or the label of the client's session.
    pub by: String,
    /// The event that the agent handled, if it was only one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub event: Option<HandledEvent>,
    /// What the agent handled, for people.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on: Option<String>,
    /// The typed call or goal that wrote the fact.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub call: Option<LogCall>,
}
