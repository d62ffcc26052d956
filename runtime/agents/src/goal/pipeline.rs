//! Whether the transactions of an agent's clients are worth pipelining.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// So many transactions make up for one conflict. With more conflicts, groups are faster.
const CONFLICT_COST: u32 = 16;
/// The debt from which on nothing is pipelined, and the most.
const MIN_PAUSING_DEBT: u32 = 4 * CONFLICT_COST;
const MAX_DEBT: u32 = 1024;
/// The most kinds of goals that are remembered.
const MAX_KINDS: usize = 1024;

#[derive(Debug, Default)]
pub(crate) struct Pipeline {
    experience: Mutex<Experience>,
    hasher: RandomState,
}

#[derive(Debug, Default)]
struct Experience {
    debt: u32,
    /// The kinds of goals that have called others.
    callers: BTreeSet<u64>,
}

impl Pipeline {
    pub(crate) fn admits(&self, goal: &str) -> bool {
        let mut known = self.lock();
        known.debt = known.debt.saturating_sub(1);
        known.debt < MIN_PAUSING_DEBT && !known.callers.contains(&self.kind(goal))
    }

    pub(crate) fn note_conflict(&self) {
        let mut known = self.lock();
        known.debt = MAX_DEBT.min(known.debt + CONFLICT_COST);
    }

    pub(crate) fn note_caller(&self, goal: &str) {
        let mut known = self.lock();
        if known.callers.len() >= MAX_KINDS {
            known.callers.clear();
        }
        // Finding out has cost an engine, and the next goal may begin with other text.
        known.debt = MAX_DEBT.min(known.debt + 2 * MIN_PAUSING_DEBT);
        known.callers.insert(self.kind(goal));
    }

    /// Goals are of a kind if they begin with the same name.
    fn kind(&self, goal: &str) -> u64 {
        self.hasher.hash_one(goal.split('(').next())
    }

    fn lock(&self) -> MutexGuard<'_, Experience> {
        self.experience.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
