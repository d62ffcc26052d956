//! Where the time of exports and handlers goes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;

/// The most predicates and keys that are listed for one export or handler.
const MAX_LISTED: usize = 8;

/// The runs of one export or handler since its program was loaded.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Insight {
    /// The agent.
    pub agent: String,
    /// `name/arity` of an export, or a kind of trigger, such as `event deposit/2`.
    pub name: String,
    /// `export` or `handler`.
    pub kind: String,
    /// `file:line` of its first clause.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<String>,
    /// How often it has run, not counting repeats after conflicts.
    pub runs: u64,
    /// The sum of their times.
    pub seconds: Phases,
    /// The facts that its calls have looked at.
    pub scanned: u64,
    /// Those that have matched.
    pub used: u64,
    /// The same for the predicates of which it has looked at most.
    pub scans: Vec<FactScan>,
    /// How often a run was repeated, because another transaction had changed what it read.
    pub conflicts: u64,
    /// What they were about, the most frequent first.
    pub hot_keys: Vec<HotKey>,
}

/// Seconds by phase.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Phases {
    /// Waiting for an engine. For a handler: since its event was logged.
    pub queue: f64,
    /// Running, with its calls to other agents and systems.
    pub engine: f64,
    /// Waiting for the commit, and for its turn after a conflict.
    pub commit: f64,
}

/// The calls of one replicated predicate.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FactScan {
    /// `name/arity`.
    pub predicate: String,
    /// The facts that they have looked at.
    pub scanned: u64,
    /// Those that have matched.
    pub used: u64,
    /// The key that would spare most of that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advice: Option<String>,
}

/// What transactions have conflicted over.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct HotKey {
    /// `account/2 key alice`, or only the predicate.
    pub key: String,
    /// How often.
    pub conflicts: u64,
}

impl Phases {
    /// The time of all phases.
    pub fn total(&self) -> f64 {
        self.queue + self.engine + self.commit
    }
}

impl Insight {
    /// Adds further runs.
    pub fn add(&mut self, other: Self) {
        let add = |sum: &mut u64, more: u64| *sum = sum.saturating_add(more);
        add(&mut self.runs, other.runs);
        add(&mut self.scanned, other.scanned);
        add(&mut self.used, other.used);
        add(&mut self.conflicts, other.conflicts);
        self.seconds.queue += other.seconds.queue;
        self.seconds.engine += other.seconds.engine;
        self.seconds.commit += other.seconds.commit;
        for more in other.scans {
            match self.scans.iter_mut().find(|it| it.predicate == more.predicate) {
                Some(own) => {
                    add(&mut own.scanned, more.scanned);
                    add(&mut own.used, more.used);
                    own.advice = more.advice.or(own.advice.take());
                }
                None => self.scans.push(more),
            }
        }
        for more in other.hot_keys {
            let known = self.hot_keys.iter().position(|it| it.key == more.key);
            match known {
                Some(at) => add(&mut self.hot_keys[at].conflicts, more.conflicts),
                // A new key takes the place of the rarest, or one that becomes hot later would never be listed.
                None if self.hot_keys.len() >= MAX_LISTED => self.hot_keys[MAX_LISTED - 1] = more,
                None => self.hot_keys.push(more),
            }
            self.hot_keys.sort_by_key(|it| Reverse(it.conflicts));
        }
        self.scans.sort_by_key(|it| Reverse(it.scanned));
        self.scans.truncate(MAX_LISTED);
    }
}
