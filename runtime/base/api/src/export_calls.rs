//! How the calls of exports have ended, and how long they took.

use crate::Insight;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most failures in one report.
const MAX_FAILURES: usize = 200;

/// The calls in a space.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct CallReport {
    /// The time of the report, in microseconds since 1970.
    pub time: u64,
    /// All exports, also those without calls.
    pub exports: Vec<ExportCalls>,
    /// The recent failures, the newest first.
    pub failures: Vec<CallFailure>,
    /// The members that have not answered, and whose calls are missing.
    pub missing: Vec<String>,
    /// The exports and handlers that have run, the one with the most time first.
    #[serde(default)]
    pub insights: Vec<Insight>,
}

/// The calls of one export since its agent was started.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ExportCalls {
    /// The agent.
    pub agent: String,
    /// `name/arity`.
    pub export: String,
    /// The number of calls by how they ended: `ok`, `no_answer`, `refused`, `rejected`, `error`, `unavailable` or `cancelled`.
    pub outcomes: BTreeMap<String, u64>,
    /// The number of calls whose time was measured: all but the rejected ones.
    pub timed: u64,
    /// The sum of their times.
    pub seconds: f64,
    /// The number of those that took at most so many seconds.
    pub up_to: Vec<(f64, u64)>,
    /// The minutes of the last hour that had calls, the oldest first.
    pub minutes: Vec<CallMinute>,
}

/// The calls of an export that ended in one minute.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct CallMinute {
    /// Minutes since 1970.
    pub minute: u64,
    /// The number of calls.
    pub calls: u64,
    /// Those with the outcome `error`.
    pub errors: u64,
    /// The time of the slowest, in seconds.
    pub slowest: f64,
}

/// Calls of an export that have failed in the same way on one node. `message`, `place` and `id` are those of a recent one.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CallFailure {
    /// The agent.
    pub agent: String,
    /// `name/arity`.
    pub export: String,
    /// The node.
    pub node: String,
    /// As in [`ExportCalls::outcomes`].
    pub outcome: String,
    /// How many there were.
    pub count: u64,
    /// When the last one ended, in microseconds since 1970.
    pub time: u64,
    /// How the last one came: `route`, `webhook`, `goal`, `agent` or `live`.
    pub via: String,
    /// What went wrong.
    pub message: String,
    /// Where in the program.
    pub place: Option<String>,
    /// The id that the caller got, under which the agent's log has the error.
    pub id: Option<String>,
    /// The message and the place for people, in several lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<String>,
}

/// The answer to the sender of a webhook.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "outcome", rename_all = "snake_case")]
pub enum WebhookOutcome {
    /// The export has succeeded, and its writes are committed.
    Committed,
    /// The delivery was committed before.
    Repeated,
    /// The export has failed, or the delivery is a ping. Nothing was written.
    Ignored,
}

impl CallReport {
    /// Adds the calls of another agent or node.
    pub fn add(&mut self, other: Self) {
        for more in other.exports {
            let is_same =
                |it: &&mut ExportCalls| it.export == more.export && it.agent == more.agent;
            match self.exports.iter_mut().find(is_same) {
                Some(own) => own.add(more),
                None => self.exports.push(more),
            }
        }
        for more in other.insights {
            match self.insights.iter_mut().find(|it| it.name == more.name && it.agent == more.agent)
            {
                Some(own) => own.add(more),
                None => self.insights.push(more),
            }
        }
        self.insights.sort_by(|a, b| b.seconds.total().total_cmp(&a.seconds.total()));
        self.failures.extend(other.failures);
        self.failures.sort_by_key(|it| std::cmp::Reverse(it.time));
        self.failures.truncate(MAX_FAILURES);
    }
}

impl ExportCalls {
    fn add(&mut self, other: Self) {
        let add = |sum: &mut u64, more: u64| *sum = sum.saturating_add(more);
        for (outcome, count) in other.outcomes {
            add(self.outcomes.entry(outcome).or_default(), count);
        }
        add(&mut self.timed, other.timed);
        self.seconds += other.seconds;
        // Another release may have other bounds.
        for (bound, count) in &mut self.up_to {
            add(count, other.up_to.iter().rfind(|it| it.0 <= *bound).map_or(0, |it| it.1));
        }
        self.minutes.extend(other.minutes);
        self.minutes.sort_by_key(|it| it.minute);
        self.minutes.dedup_by(|more, own| {
            if more.minute == own.minute {
                add(&mut own.calls, more.calls);
                add(&mut own.errors, more.errors);
                own.slowest = own.slowest.max(more.slowest);
            }
            more.minute == own.minute
        });
    }
}
