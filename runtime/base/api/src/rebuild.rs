//! Rebuilds: a changed program handles the history of an agent beside the old one, on facts of its own.

use crate::AgentInfo;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What an agent's name is followed by while it is rebuilt.
pub const REBUILD_SUFFIX: &str = ".rebuild";

/// A request to rebuild an agent.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RebuildRequest {
    /// Absolute path of the changed program.
    pub program: String,
    /// Where in the log it begins: `beginning`, an index or a time. The default is `beginning`, if the log is whole.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// For a deployed agent: absolute paths of further text files, which are deployed with the program.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub with: Vec<String>,
    /// Refuse a program that has lost all of the agent's `exported` declarations, and so opens all its predicates.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub strict: bool,
}

/// How a rebuild is to take its agent's place.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct AcceptQuery {
    /// Refuse the swap if the rebuild and the agent differ in their pending activities, or if past work was not repeated.
    pub strict: bool,
}

impl Default for AcceptQuery {
    fn default() -> Self {
        Self { strict: true }
    }
}

/// The agent whose history is handled again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RebuildOf {
    /// Its name.
    pub agent: String,
    /// The predicates that other agents declare as well, as `name/arity`. A rebuild reads them, and does not write them.
    pub shared: Vec<String>,
    /// Whether the space has all schedules and activities that the rebuild has held back. Version 0.3.0 did not keep them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub holds_agenda: bool,
}

/// How far a rebuild is, and how its facts differ from those of the agent.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct RebuildInfo {
    /// The agent.
    pub agent: String,
    /// The agent that handles its history, unless that is stopped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rebuild: Option<AgentInfo>,
    /// What its handlers would have sent, published or broadcast: how many terms. The log of the rebuild names them.
    pub held_back: u64,
    /// The predicates of both.
    pub predicates: Vec<FactsDifference>,
    /// The schedules that a swap would remove and add, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedules: Option<FactsDifference>,
    /// The pending work that a swap would not bring in line with the new facts, in words.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unmatched: Vec<String>,
    /// The subjects that were forgotten, and of which the rebuild has facts that the agent lacks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub revived: Vec<String>,
    /// The predicates that differ, if a subject of the agent was forgotten: its events may have changed them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recounted: Vec<String>,
    /// The calls and writes that it could not repeat, or that do not fit, in words. A strict swap is refused for these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<String>,
    /// The writes that it has carried over as they were, in words.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub carried: Vec<String>,
    /// The predicates of the writes that do not fit: an exchange would undo these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub undone: Vec<String>,
    /// The events for which the agent has sent nothing yet and the rebuild would not, in words.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unsent: Vec<String>,
    /// The shared predicates that it declares, and the agents and clocks that it calls: it sees them as they are now.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub read_now: Vec<String>,
    /// The agents to which calls were refused: these would change something, or the agent does not run on this node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refused_calls: Vec<String>,
    /// The shared predicates to which writes were held back, so that later handlers did not read them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unwritten: Vec<String>,
    /// If facts differ: what else than the program may be the cause, in words.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub doubts: Vec<String>,
    /// The index of the first event that was skipped, or is a letter of the rebuild alone, because its handler threw `error(_, _)`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_error: Option<u64>,
    /// The number of its handlers that failed or threw where those of the agent are not known to have, if any did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newly_failed: Option<u64>,
}

/// How the facts of a predicate differ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FactsDifference {
    /// `name/arity`.
    pub predicate: String,
    /// The number of facts that the agent has.
    pub old: u64,
    /// The number of facts that the rebuild has.
    pub new: u64,
    /// The number of facts that only the agent has.
    pub removed: u64,
    /// The number of facts that only the rebuild has.
    pub added: u64,
    /// Some of these: `-FACT` or `+FACT`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub examples: Vec<String>,
}

impl FactsDifference {
    /// Whether one of the two has facts that the other lacks.
    pub fn differs(&self) -> bool {
        self.removed + self.added > 0
    }
}
