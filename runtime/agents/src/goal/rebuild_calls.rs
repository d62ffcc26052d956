//! The calls of a rebuild may only read: the agent has made them before. A write is refused and not discarded, since the
//! answers of later calls would lack it. The rebuild's status notes that, since a program may catch the error.

use crate::errors::refused_call;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use synod_api::REBUILD_SUFFIX;
use synod_core::kb::Position;
use synod_core::migration::Migration;
use synod_term::Term;

/// Why a call is refused.
pub(crate) const WHY: &str = "a rebuild can make only read-only calls, to agents that are running: wrap this call in \
     once_outside/2, which gives a rebuild the answer that the agent got";

/// Why the facts of a rebuild may not be those that its program would have made at the time.
#[derive(Clone, Debug, Default)]
pub(crate) struct Doubts {
    /// The other agents that it has called.
    pub(crate) called: BTreeSet<String>,
    /// The invariants of its program, which its facts have to keep at the exchange.
    pub(crate) invariants: Vec<Vec<u8>>,
    /// The migrations of its program, which its facts do not need.
    pub(crate) migrations: Vec<Migration>,
    /// The agents to which calls were refused.
    pub(crate) refused: BTreeSet<String>,
    /// The shared predicates to which writes were held back.
    pub(crate) unwritten: BTreeSet<String>,
    /// The first event that was skipped for an error, and not refused by a failure or a term of the program's own.
    pub(crate) skipped: Option<Position>,
    /// The events that were passed over since their handlers did not succeed. Agents note them, too, for the comparison.
    pub(crate) failed: BTreeSet<Position>,
    /// The number of letters that were dropped for newer ones.
    pub(crate) dropped_letters: u64,
    /// Whether `once_outside/2` has lacked the answer of its goal.
    pub(crate) lacks_answers: bool,
    /// The predicates that it has asked to watch. It is told of no change.
    pub(crate) watched: BTreeSet<String>,
    /// How many events of each kind it would have broadcast, and how many it has got from its agent.
    pub(crate) broadcast: BTreeMap<String, u64>,
    pub(crate) received: BTreeMap<String, u64>,
    /// What it has not repeated as it happened.
    pub(crate) unrepeated: synod_agent_core::history::Tally,
    /// The index at which it was told to begin.
    pub(crate) begins_at: Option<u64>,
    /// Whether it was loaded anew with another text.
    pub(crate) is_edited: bool,
    /// Whether it began before the node started, so that all this lacks what it met until then.
    pub(crate) is_resumed: bool,
}

impl Doubts {
    /// Failures beyond this many are only counted, so those of a rebuild count as its own.
    const MAX_FAILED: usize = 65_536;

    pub(crate) fn note_failed(&mut self, events: impl Iterator<Item = Position>) {
        self.failed.extend(events.take(Self::MAX_FAILED.saturating_sub(self.failed.len())));
    }
}

/// The rebuild that has called a goal, itself or through others. The default stands for one of another node.
#[derive(Clone, Debug, Default)]
pub(crate) struct CallingRebuild {
    /// The agent of this node that it rebuilds.
    pub(crate) of: Option<String>,
    pub(crate) doubts: Arc<Mutex<Doubts>>,
}

impl CallingRebuild {
    /// Returns who solves a goal for it on the node `here`. By its agent's name it means itself.
    pub(crate) fn callee(&self, named: String, here: &str) -> String {
        if let Some(of) = &self.of
            && (named == *of || named == format!("{of}@{here}"))
        {
            return format!("{of}{REBUILD_SUFFIX}");
        }
        self.doubts().called.insert(named.clone());
        named
    }

    /// Notes that a call is refused, and returns the error.
    pub(crate) fn refuse(&self, callee: &str) -> Term {
        self.note_refusal(callee);
        refused_call("agent", callee, WHY)
    }

    pub(crate) fn note_refusal(&self, callee: &str) {
        self.doubts().refused.insert(callee.to_owned());
    }

    /// Whether a call was refused since this was last asked.
    pub(crate) fn take_refusals(&self) -> bool {
        !std::mem::take(&mut self.doubts().refused).is_empty()
    }

    fn doubts(&self) -> MutexGuard<'_, Doubts> {
        self.doubts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
