//! Pending schedules and activities.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The most entries of one reply.
pub const MAX_PENDING: u64 = 100_000;

/// Which of them are meant.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PendingRequest {
    /// The space.
    pub space: Option<String>,
    /// Only those whose event or key unifies with this Prolog text.
    pub pattern: Option<String>,
    /// Only those of this kind.
    pub kind: Option<PendingKind>,
    /// Only the activities of this agent.
    pub agent: Option<String>,
    /// How many are returned; 1,000 by default.
    pub limit: Option<u64>,
}

/// What is pending.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum PendingKind {
    /// Of `start_activity/3`.
    Activity,
    /// Of `schedule_event/2`.
    Schedule,
}

/// Those that were found or cancelled.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Pending {
    /// The first of them.
    pub entries: Vec<PendingEntry>,
    /// How many there are.
    pub total: u64,
}

/// A schedule or an activity.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PendingEntry {
    /// Which of the two.
    pub kind: PendingKind,
    /// The event or the key, as text.
    pub term: String,
    /// The time of the event or of the next retry (RFC 3339, UTC). A first attempt has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub due: Option<String>,
    /// How a schedule repeats, if it does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repeats: Option<String>,
    /// The agent of an activity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
    /// The agent that has set a schedule, or that has solved the goal that did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub set_by: Option<String>,
    /// The position of an activity's result, if it only waits for the handler of that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result_at: Option<String>,
    /// The beginning of its work, as text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub work: Option<String>,
    /// How many of its attempts have failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attempts: Option<u64>,
    /// Why the last of them has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// The last error for people, in several lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<String>,
}
