//! What another program would have done in the place of an agent.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Which of the two runs has a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LineMark {
    /// Both runs.
    Same,
    /// Only the recorded run.
    Was,
    /// Only the changed program's run.
    Would,
}

/// A recorded run compared with the changed program's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Comparison {
    /// The index of the recorded run's command.
    pub index: u64,
    /// The time of the recorded run, in microseconds since 1970 (UTC).
    pub time: u64,
    /// The triggers: arguments of `on/1`, or `call(Goal,Caller)`.
    pub triggers: Vec<String>,
    /// What was written, emitted and sent, in order.
    pub lines: Vec<(LineMark, String)>,
    /// Handlers of the new program that failed or threw, and engines that died.
    pub notes: Vec<String>,
}

impl Comparison {
    /// Whether the changed program did something else.
    pub fn differs(&self) -> bool {
        self.lines.iter().any(|(mark, _)| *mark != LineMark::Same)
    }
}

/// What a new version would have done with the events and calls of a period.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct DeployComparison {
    /// The first index that was compared.
    pub from: u64,
    /// The agent's commits that were replayed.
    pub runs: u64,
    /// The events, other triggers and calls in these.
    pub triggers: u64,
    /// The runs in which the new version does something else.
    pub differ: u64,
    /// The first of those, shortened if they are long.
    pub differences: Vec<Comparison>,
    /// What could not be compared, and might differ. Each text is one sentence for people.
    pub skipped: Vec<String>,
    /// What else a reader should know.
    pub remarks: Vec<String>,
}

impl DeployComparison {
    /// Whether nothing differs, and nothing was skipped.
    pub fn is_clean(&self) -> bool {
        self.differ == 0 && self.skipped.is_empty()
    }
}
