//! What a deployment changes in its space, and what it leaves behind.

use crate::{DeployComparison, PendingKind};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// What the switch to a version means for its space. Each text is one sentence for people.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct DeployPlan {
    /// The migrations that are due, in their order.
    pub migrations: Vec<String>,
    /// The predicates whose facts no program would read.
    pub orphaned_facts: Vec<String>,
    /// The columns, and fields of records, that keep their values under another name.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub renames: Vec<String>,
    /// The exports and outputs that the program no longer has, with the agents that use them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub removed_exports: Vec<String>,
    /// The declared schedules that are added, changed or removed.
    pub schedules: Vec<ScheduleChange>,
    /// The recurring schedules that an earlier `on(start)` has set, and that stay although this version does not set them.
    pub start_schedules: Vec<String>,
    /// The pending work that only the previous program has clauses for.
    pub unhandled: Vec<UnhandledWork>,
    /// The workflows whose stored goals use a predicate that the program lacks or migrates.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub workflows: Vec<String>,
    /// For a new agent: the other agents that handle the same events.
    pub overlaps: Vec<String>,
    /// The permissions that the program needs, each as `KIND:ARGUMENT`.
    pub needs: Vec<String>,
    /// The members that have not granted them.
    pub missing_grants: Vec<String>,
    /// After a dry run: why the deployment would be refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
    /// With `compare_ms`, unless there is a refusal: what the version would have done differently.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub comparison: Option<DeployComparison>,
}

impl DeployPlan {
    /// Returns its sentences about what may be a mistake. A reply also has them among its warnings.
    pub fn warnings(&self) -> Vec<String> {
        let Self { orphaned_facts, removed_exports, start_schedules, workflows, .. } = self;
        let texts = [orphaned_facts, removed_exports, start_schedules, workflows];
        let texts = texts.into_iter().flatten().cloned();
        texts.chain(self.unhandled.iter().map(UnhandledWork::to_string)).collect()
    }
}

/// What starting an agent would mean.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RunPlan {
    /// What it may send again for past events, in sentences for people.
    pub warnings: Vec<String>,
}

/// A declared schedule that is added, changed or removed.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ScheduleChange {
    /// Its event, as text.
    pub event: String,
    /// Its times so far, as text; absent if it is added.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<String>,
    /// Its times afterwards; absent if it is removed. They are the same if a handler had set the schedule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
}

impl fmt::Display for ScheduleChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let event = &self.event;
        match (&self.before, &self.after) {
            (None, Some(after)) => write!(f, "add {event} at {after}"),
            (Some(before), Some(after)) if before == after => {
                write!(f, "keep {event} at {after}, from now on as a declared schedule")
            }
            (Some(before), Some(after)) => write!(f, "change {event} from {before} to {after}"),
            (_, None) => write!(f, "remove {event}"),
        }
    }
}

/// Activities or scheduled events of one form, which no clause of the new program matches.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct UnhandledWork {
    /// Which of the two.
    pub kind: PendingKind,
    /// The form of their keys or events, such as `charge(_,_)`.
    pub pattern: String,
    /// How many there are, with the results and events that wait in the log.
    pub count: u64,
}

impl fmt::Display for UnhandledWork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, pattern, count } = self;
        let what = match (kind, count) {
            (PendingKind::Activity, 1) => "a result of 1 pending activity".to_owned(),
            (PendingKind::Activity, _) => format!("results of {count} pending activities"),
            (PendingKind::Schedule, 1) => "1 scheduled event".to_owned(),
            (PendingKind::Schedule, _) => format!("{count} scheduled events"),
        };
        write!(
            f,
            "only the previous program has a clause for {what} {pattern}. Without a clause they \
             become dead letters: see `synod pending` and `synod agent letters`"
        )
    }
}
