//! The calls of a rebuild may only read: the agent has made them before. A write is refused and not discarded, since the
//! answers of later calls would lack it. The rebuild's status notes that, since a program may catch the error.

use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use synod_api::REBUILD_SUFFIX;
use synod_core::kb::Position;
use synod_core::migration::Migration;
use synod_programs::errors::refused_call;
use synod_term::Term;

/// Why a call is refused.
pub const WHY: &str = "a rebuild can make only read-only calls, to agents that are running: wrap this call in \
     once_outside/2, which gives a rebuild the answer that the agent got";

/// Why the facts of a rebuild may not be those that its program would have made at the time.
#[derive(Clone, Debug, Default)]
pub struct Doubts {
    /// The other agents that it has called.
    pub called: BTreeSet<String>,
    /// The invariants of its program, which its facts have to keep at the exchange.
    pub invariants: Vec<Vec<u8>>,
    /// The migrations of its program, which its facts do not need.
    pub migrations: Vec<Migration>,
    /// The agents to which calls were refused.
    pub refused: BTreeSet<String>,
    /// The shared predicates to which writes were held back.
    pub unwritten: BTreeSet<String>,
    /// The first event that was skipped for an error, and not refused by a failure or a term of the program's own.
    pub skipped: Option<Position>,
    /// The events that were passed over since their handlers did not succeed. Agents note them, too, for the comparison.
    pub failed: BTreeSet<Position>,
    /// Whether `once_outside/2` has lacked the answer of its goal.
    pub lacks_answers: bool,
    /// The predicates that it has asked to watch. It is told of no change.
    pub watched: BTreeSet<String>,
    /// How many events of each kind it would have broadcast.
    pub broadcast: BTreeMap<String, u64>,
    /// How many events of each kind it has got from its agent.
    pub received: BTreeMap<String, u64>,
    /// What it has not repeated as it happened.
    pub unrepeated: synod_agent_core::history::Tally,
    /// The index at which it was told to begin.
    pub begins_at: Option<u64>,
    /// Whether it was loaded anew with another text.
    pub is_edited: bool,
    /// Whether it began before the node started, so that all this lacks what it met until then.
    pub is_resumed: bool,
}

impl Doubts {
    /// Failures beyond this many are only counted, so those of a rebuild count as its own.
    const MAX_FAILED: usize = 65_536;

    /// Notes events whose handlers have failed, up to `MAX_FAILED` in all.
    pub fn note_failed(&mut self, events: impl Iterator<Item = Position>) {
        self.failed.extend(events.take(Self::MAX_FAILED.saturating_sub(self.failed.len())));
    }
}

/// The rebuild that has called a goal, itself or through others. The default stands for one of another node.
#[derive(Clone, Debug, Default)]
pub struct CallingRebuild {
    /// The agent of this node that it rebuilds.
    pub of: Option<String>,
    /// Where refused calls are noted.
    pub doubts: Arc<Mutex<Doubts>>,
}

impl CallingRebuild {
    /// Returns who solves a goal for it on the node `here`. By its agent's name it means itself.
    pub fn callee(&self, named: String, here: &str) -> String {
        if let Some(of) = &self.of
            && (named == *of || named == format!("{of}@{here}"))
        {
            return format!("{of}{REBUILD_SUFFIX}");
        }
        self.doubts().called.insert(named.clone());
        named
    }

    /// Notes that a call is refused, and returns the error.
    pub fn refuse(&self, callee: &str) -> Term {
        self.note_refusal(callee);
        refused_call("agent", callee, WHY)
    }

    /// Notes that a callee has refused to write for the rebuild.
    pub fn note_refusal(&self, callee: &str) {
        self.doubts().refused.insert(callee.to_owned());
    }

    /// Whether a call was refused since this was last asked.
    pub fn take_refusals(&self) -> bool {
        !std::mem::take(&mut self.doubts().refused).is_empty()
    }

    fn doubts(&self) -> MutexGuard<'_, Doubts> {
        self.doubts.lock()
    }
}
