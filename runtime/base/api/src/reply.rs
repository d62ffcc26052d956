//! What a sender that waits hears of its event.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// How long a sender waits unless it says otherwise, in milliseconds.
pub const DEFAULT_WAIT_MS: u64 = 30_000;
/// How long it may wait.
pub const MAX_WAIT_MS: u64 = 3_600_000;

/// How a sender waits for the handler of its event.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Wait {
    /// The only agent that counts. By default all of the space do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
    /// For how long after the commit, in milliseconds. The default is 30,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout_ms: Option<u64>,
}

/// What has become of an event that is committed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct EventReply {
    /// How it has ended.
    pub status: EventStatus,
    /// The agent that this is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
    /// The reply or the refusal as Prolog text. Otherwise a line for people.
    pub text: String,
    /// The reply or the refusal as JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<Value>,
    /// Whether the event is a dead letter, which can still be retried.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub letter: bool,
}

impl EventReply {
    /// Returns one without a term.
    pub fn remark(status: EventStatus, agent: Option<&str>, text: impl Into<String>) -> Self {
        Self {
            status,
            agent: agent.map(str::to_owned),
            text: text.into(),
            value: None,
            letter: false,
        }
    }
}

/// How an event has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum EventStatus {
    /// A handler has committed, with a reply.
    Replied,
    /// A handler has committed without a reply.
    Handled,
    /// A handler has refused it, and written nothing.
    Refused,
    /// A handler has failed or thrown, and written nothing.
    Failed,
    /// No agent has a clause for it.
    Unhandled,
    /// It is not handled yet, and may be later.
    Pending,
    /// An agent is past it, and the result cannot be read.
    #[serde(other)]
    Unknown,
}
