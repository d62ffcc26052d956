//! A whole space, as its members report it.

use crate::{AgentInfo, ExportInfo};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The members and the agents of a space.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Overview {
    /// Its name.
    pub space: String,
    /// Its members.
    pub members: Vec<MemberOverview>,
    /// Its agents.
    pub agents: Vec<AgentOverview>,
    /// The voters that are up, and without any one of which nothing could be written.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub indispensable: Vec<String>,
    /// What is wrong with them, apart from what this node says of itself.
    pub warnings: Vec<String>,
}

/// A member of a space.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct MemberOverview {
    /// Its name.
    pub node: String,
    /// `voter`, `learner`, or `admitted`.
    pub role: String,
    /// Whether this node hears from it.
    pub up: bool,
    /// Its version of Synod, if it has told it.
    pub version: Option<String>,
    /// The last index that it has applied.
    pub index: Option<u64>,
    /// The median time of its last writes to the disk, in milliseconds.
    pub sync_ms: Option<f64>,
    /// Its own retention of the space, if it has set one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_retain: Option<String>,
    /// As in its [`SpaceInfo`](crate::SpaceInfo).
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub declined: BTreeMap<String, u64>,
    /// Those of them for which it has another program.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outdated: Vec<String>,
}

/// An agent of a space. One that runs on each node has an entry for each.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct AgentOverview {
    /// Its name; `NAME@NODE` for an instance.
    pub name: String,
    /// Its state on `node`; `nowhere` if no member runs it, and `unknown` if that one does not tell.
    pub state: String,
    /// The member that runs it.
    pub node: Option<String>,
    /// The members that stand by with the same program.
    pub standby: Vec<String>,
    /// Why it does not run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// Its deployed version.
    pub version: Option<u64>,
    /// The number of commands from its first event that is not handled.
    pub lag: u64,
    /// The age of that event, in seconds.
    #[serde(default)]
    pub lag_seconds: f64,
    /// As in [`AgentInfo`].
    #[serde(default)]
    pub missed: u64,
    /// For how long it has had work and finished none, in seconds.
    pub stalled_seconds: f64,
    /// The triggers handled per second.
    pub handled_per_s: f64,
    /// The calls of its exports that the members within reach have served.
    #[serde(default)]
    pub calls: u64,
    /// How many of them have ended in an error.
    #[serde(default)]
    pub call_errors: u64,
    /// The number of its dead letters.
    pub letters: u64,
    /// As in [`AgentInfo`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events: Option<Vec<String>>,
    /// As in [`AgentInfo`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exports: Vec<ExportInfo>,
}

impl AgentOverview {
    /// Takes over what the member that runs it reports.
    pub fn take(&mut self, info: &AgentInfo) {
        let AgentInfo { state, why, lag, stalled_seconds, handled_per_s, events, exports, .. } =
            info.clone();
        *self = Self {
            state,
            why,
            lag,
            // The holder also knows the changes that it watches, and one of 0.5.0 tells no other member what it has missed.
            lag_seconds: self.lag_seconds.max(info.lag_seconds),
            missed: self.missed.max(info.missed),
            stalled_seconds,
            handled_per_s,
            events,
            exports,
            ..std::mem::take(self)
        };
    }
}
