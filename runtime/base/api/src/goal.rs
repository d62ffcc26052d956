//! Goals of clients, and their answers.

use crate::{ActAs, Binding, ErrorBody, Once, Visitor};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// A goal to solve.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GoalRequest {
    /// The goal as Prolog text.
    pub goal: String,
    /// The agent whose program is used. The default is the only one that runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
    /// The space of the agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// The maximum number of answers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<u64>,
    /// The index that the knowledge base must have reached first. The agent must also have handled the events up to it.
    #[serde(default)]
    pub min_index: u64,
    /// The newest index that the client has seen. As `min_index`, but if only the agent is behind it, the goal is solved,
    /// and [`GoalEvent::End`] says so.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub seen_index: u64,
    /// For `query`: the index of the state to read, without writing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub as_of: Option<u64>,
    /// Whether the goal may neither write facts nor send anything.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub read_only: bool,
    /// Whether answers have [`Answer::terms`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub terms: bool,
    /// For `transact`: makes the transaction happen once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub once: Option<Once>,
    /// A name for the goal, of at most 64 bytes. The goal then pauses after each answer, until `POST
    /// /v1/goals/NAME/more` continues it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<String>,
    /// Text or numbers to put in the place of variables of the goal, by their names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub bindings: BTreeMap<String, Binding>,
    /// For administrators: the user whom the goal sees as its caller.
    #[serde(default, rename = "as", skip_serializing_if = "Option::is_none")]
    pub act_as: Option<ActAs>,
    /// Who asks, if it is not the node's own user.
    #[serde(skip)]
    pub visitor: Option<Visitor>,
}

/// An event in the stream of a goal's results.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum GoalEvent {
    /// An answer.
    Answer(Answer),
    /// The goal has printed text.
    Output {
        /// The text; bytes that are not UTF-8 are replaced.
        text: String,
    },
    /// The goal has paused: see [`GoalRequest::step`].
    More,
    /// There are no more answers. The last event, unless there is an error.
    End {
        /// Whether there was an answer.
        succeeded: bool,
        /// Whether there may be more answers than `limit`.
        more: bool,
        /// The index of the state that was read; for `transact`, the index of the commit.
        index: u64,
        /// The time in milliseconds since this node last knew a leader of the space, if it knows none. Others may have
        /// written what it has not seen.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        stale_ms: Option<u64>,
        /// Whether the goal was solved before the agent had handled the events up to `seen_index`.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        agent_behind: bool,
        /// Whether a query without an answer has committed writes all the same.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        has_written: bool,
    },
    /// The goal has a syntax error or threw, or its engine ended. The last event.
    Error(ErrorBody),
}

/// A goal whose answers are to be kept up to date.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LiveRequest {
    /// The goal as Prolog text. It may write nothing.
    pub goal: String,
    /// The agent whose program is used. The default is the only one that runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
    /// The space of the agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// Text or numbers to put in the place of variables of the goal, by their names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub bindings: BTreeMap<String, Binding>,
    /// For administrators: the user whom the goal sees as its caller.
    #[serde(default, rename = "as", skip_serializing_if = "Option::is_none")]
    pub act_as: Option<ActAs>,
    /// Who asks, if it is not the node's own user.
    #[serde(skip)]
    pub visitor: Option<Visitor>,
}

/// An event in the stream of a live goal.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum LiveEvent {
    /// How the answers have changed. The first event has all of them.
    Change {
        /// The index of the state that was read.
        index: u64,
        /// The answers that have come.
        added: Vec<Answer>,
        /// The answers that have gone.
        removed: Vec<Answer>,
        /// In the first event: the agent, if the node has chosen it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        agent: Option<String>,
    },
    /// The goal cannot be solved now. It is tried again, and its answers count until then.
    Error(ErrorBody),
}

/// One answer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Answer {
    /// The answer as Scryer's toplevel prints it, without the full stop.
    pub text: String,
    /// The values of the variables as JSON, in the form that `json` describes.
    pub bindings: serde_json::Map<String, Value>,
    /// On request: the values as Prolog text with the standard operators. Unlike JSON, that tells atoms from strings.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub terms: BTreeMap<String, String>,
    /// Constraints on unbound variables, as text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub residuals: Vec<String>,
    /// As in [`GoalEvent::End`], which a client that takes only the first answers does not read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale_ms: Option<u64>,
    /// Likewise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub agent_behind: bool,
}

fn is_zero(index: &u64) -> bool {
    *index == 0
}
