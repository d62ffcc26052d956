//! Workflows, as operators see and steer them. Terms are Prolog text, and all but keys and results may be cut short.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most workflows in one answer.
pub const MAX_LISTED: u64 = 10_000;
/// The longest wait of one request, in milliseconds.
pub const MAX_WAIT_MS: u64 = 50_000;

/// The numbers of workflows, by agent and status.
pub type Counts = BTreeMap<String, BTreeMap<WorkflowStatus, u64>>;

/// How far a workflow is.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum WorkflowStatus {
    /// It waits for an operator.
    Parked,
    /// It undoes its steps.
    Compensating,
    /// It was cancelled, and waits for its activities.
    Cancelling,
    /// It goes forward.
    Running,
    /// It has a result.
    Ended,
}

impl WorkflowStatus {
    /// All of them, in the order of lists.
    pub const ALL: [Self; 5] =
        [Self::Parked, Self::Compensating, Self::Cancelling, Self::Running, Self::Ended];

    /// Its name in facts and in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Parked => "parked",
            Self::Compensating => "compensating",
            Self::Cancelling => "cancelling",
            Self::Running => "running",
            Self::Ended => "ended",
        }
    }

    /// The inverse of [`Self::name`].
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.name() == name)
    }
}

/// Which workflows are listed.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct WorkflowsRequest {
    /// The space.
    pub space: Option<String>,
    /// Only those of this agent.
    pub agent: Option<String>,
    /// Only those whose key unifies with this term.
    pub pattern: Option<String>,
    /// Only those with one of these statuses, if any are given.
    pub status: Vec<WorkflowStatus>,
    /// How many are returned; 100 by default.
    pub limit: Option<u64>,
}

/// The workflows that were found.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Workflows {
    /// The first of them.
    pub workflows: Vec<WorkflowInfo>,
    /// The agents whose workflows were searched.
    pub agents: Vec<String>,
    /// Whether there are more.
    pub more: bool,
    /// How many there are, unless a pattern was given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total: Option<u64>,
}

/// Asks for one workflow.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WorkflowRequest {
    /// Its key.
    pub key: String,
    /// The space.
    pub space: Option<String>,
    /// Its agent, if several have the key.
    pub agent: Option<String>,
    /// How long to wait for it to end or to be parked.
    pub wait_ms: Option<u64>,
    /// With `agent`: the `index` of an earlier answer, so that an end is seen even if its result is not kept.
    pub after: Option<u64>,
}

/// What an operator can do with a workflow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum WorkflowCommand {
    /// Start it with the goal `term`.
    Start,
    /// Send it the signal `term`.
    Signal,
    /// Compensate it, once its activities have ended.
    Cancel,
    /// Compensate it at once.
    Abort,
    /// Repeat the step at which it is parked.
    Resume,
    /// Pass over the compensation or the end handler at which it is parked.
    Skip,
    /// End it without compensation.
    Drop,
}

/// Asks for a command.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WorkflowCommandRequest {
    /// The key of the workflow.
    pub key: String,
    /// What is to be done.
    pub command: WorkflowCommand,
    /// The goal or the signal.
    pub term: Option<String>,
    /// The space.
    pub space: Option<String>,
    /// The agent, if several could be meant.
    pub agent: Option<String>,
}

crate::names_space!(WorkflowsRequest, WorkflowRequest, WorkflowCommandRequest);

/// What has come of a command that is committed.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WorkflowCommanded {
    /// The index of the commit.
    pub index: u64,
    /// Whether the agent has read the command. If not, it does so when it gets there.
    pub is_read: bool,
    /// Why the command has not had its purpose, as when the workflow is parked again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub setback: Option<String>,
    /// The workflow afterwards.
    pub workflow: WorkflowInfo,
}

/// A workflow.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WorkflowInfo {
    /// Its agent.
    pub agent: String,
    /// Its key.
    pub key: String,
    /// How far it is.
    pub status: WorkflowStatus,
    /// The goal with which it was started.
    pub goal: String,
    /// Why it undoes its steps, if it does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compensates_for: Option<String>,
    /// How it has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<WorkflowResult>,
    /// What waits: its goal, and below each `await_all/1` or `await_first/1` the goals that are left.
    pub branches: Vec<WorkflowBranch>,
    /// The registered compensations, in the order in which they would run.
    pub compensations: Vec<String>,
    /// The signals that no wait has taken.
    pub signals: Vec<String>,
    /// The commands and signals that the agent has yet to read.
    pub mail: Vec<String>,
    /// The dead letters that are its steps. It waits for their retry.
    #[serde(default)]
    pub dead_letters: Vec<WorkflowLetter>,
    /// Why a fix may not have reached it, if it is parked again after a resume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unchanged: Option<String>,
    /// Its last steps, the oldest first.
    pub timeline: Vec<WorkflowStep>,
    /// Whether items of these lists are left out.
    pub is_cut: bool,
    /// The index of the state that was read.
    pub index: u64,
}

impl WorkflowInfo {
    /// Returns the error that has parked it, with the place from which the step has run.
    pub fn why_parked(&self) -> Option<String> {
        self.branches.iter().find_map(|it| {
            let place = it.place.as_ref().map(|place| format!(" in the step from {place}"));
            Some(format!("{}{}", it.parked.as_ref()?, place.unwrap_or_default()))
        })
    }
}

/// The end of a workflow.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WorkflowResult {
    /// Whether the goal has succeeded.
    pub ok: bool,
    /// `ok(Goal)` or `error(Why)`.
    pub text: String,
    /// `Goal` or `Why` as JSON.
    pub value: serde_json::Value,
    /// When it has ended (RFC 3339, UTC).
    pub time: String,
    /// The signals that no wait has taken.
    #[serde(default)]
    pub untaken_signals: Vec<String>,
    /// Its error and where that was, for people, in several lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<String>,
}

/// A step of a workflow that the agent could not take.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WorkflowLetter {
    /// The position of the dead letter.
    pub position: String,
    /// Why it is one.
    pub reason: String,
    /// The reason for people, in several lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<String>,
}

/// A goal of a workflow that waits.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct WorkflowBranch {
    /// The number of branches above it.
    pub depth: u32,
    /// `forward`, `stopping`, `compensating` or `ending`.
    pub phase: String,
    /// What it waits for; if it is parked, what it has waited for last.
    pub waits_for: String,
    /// Where, as `FILE:LINE`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub place: Option<String>,
    /// The deadline, or the next attempt of the activity (RFC 3339, UTC).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub due: Option<String>,
    /// How many attempts of the activity have failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attempts: Option<u64>,
    /// Why the last of them has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// Whether the time or the result has come, and the agent has yet to handle it.
    pub is_over: bool,
    /// The error that has parked it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parked: Option<String>,
    /// How `await_all/1` or `await_first/1` will end, once the branches that are left have stopped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub decided: Option<String>,
    /// The clause that waits, and then its callers. One that is in its last call is not kept.
    pub clauses: Vec<WorkflowClause>,
    /// Why it is parked and where, or its last error, for people, in several lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<String>,
}

/// A clause that has begun.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WorkflowClause {
    /// `NAME/ARITY`.
    pub predicate: String,
    /// The goal at which it stands, as `FILE:LINE` in the program that has begun it.
    pub place: String,
    /// The values of its bound variables.
    pub bindings: BTreeMap<String, String>,
}

/// An entry of a timeline.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WorkflowStep {
    /// When (RFC 3339, UTC).
    pub time: String,
    /// Where, as `FILE:LINE`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<String>,
    /// The wait that has ended, or what else has happened.
    pub what: String,
    /// With which outcome, if that tells anything.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<String>,
}
