//! What an agent's goals have done lately, which decides how the next ones are tried. A wrong guess costs time, and never
//! changes a result.

use super::goal::{Name, Share};
use std::collections::BTreeSet;
use std::time::Duration;

/// The most names in each set. A full one is emptied.
const MAX_NAMES: usize = 1024;
/// So many held transactions make up for one conflict. With more conflicts, waiting for each commit is faster.
const CONFLICT_COST: u32 = 16;
/// The debt from which on nothing is held, and the most.
const MIN_PAUSING_DEBT: u32 = 4 * CONFLICT_COST;
const MAX_DEBT: u32 = 1024;
/// One conflict fails a whole held group. So it has one member for this many transactions since the last conflict.
const CALM_PER_MEMBER: usize = 64;
/// Reads are not spread over several engines while one solves them all in this time.
const GROUP_TIME: Duration = Duration::from_millis(2);

#[derive(Debug, Default)]
pub(super) struct Habits {
    /// The goals whose last run for this share did not fit into a group.
    unfit: BTreeSet<(Name, Share)>,
    /// Those whose last run for anybody did not.
    suspects: BTreeSet<Name>,
    /// Those that have done what cannot be held back.
    acting: BTreeSet<Name>,
    debt: u32,
    /// The held transactions since the last conflict.
    calm: usize,
    /// The mean time of a read.
    read_time: Duration,
}

fn remember<T: Ord>(set: &mut BTreeSet<T>, item: T) {
    if set.len() >= MAX_NAMES {
        set.clear();
    }
    set.insert(item);
}

impl Habits {
    pub(super) fn is_unfit(&self, name: Name, share: &Share) -> bool {
        !self.unfit.is_empty() && self.unfit.contains(&(name, share.clone()))
    }

    pub(super) fn is_suspect(&self, name: Name) -> bool {
        self.suspects.contains(&name)
    }

    pub(super) fn has_suspects(&self) -> bool {
        !self.suspects.is_empty()
    }

    /// Notes whether a goal has fitted into a group, or would have.
    pub(super) fn note(&mut self, name: Name, share: &Share, has_fitted: bool) {
        if has_fitted {
            self.suspects.remove(&name);
            self.unfit.remove(&(name, share.clone()));
        } else {
            remember(&mut self.suspects, name);
            remember(&mut self.unfit, (name, share.clone()));
        }
    }

    /// Whether a new transaction on a slow link is worth holding.
    pub(super) fn may_hold(&mut self, name: Name) -> bool {
        (self.debt, self.calm) = (self.debt.saturating_sub(1), self.calm.saturating_add(1));
        self.debt < MIN_PAUSING_DEBT && !self.acting.contains(&name)
    }

    pub(super) fn most_held(&self) -> usize {
        (self.calm / CALM_PER_MEMBER).max(1)
    }

    pub(super) fn note_conflict(&mut self) {
        (self.debt, self.calm) = (MAX_DEBT.min(self.debt + CONFLICT_COST), 0);
    }

    pub(super) fn note_acting(&mut self, name: Name) {
        // Finding out has cost an engine, and the next goal may begin with other text.
        self.debt = MAX_DEBT.min(self.debt + 2 * MIN_PAUSING_DEBT);
        remember(&mut self.acting, name);
    }

    pub(super) fn note_reads(&mut self, time: Duration, count: usize) {
        self.read_time = (self.read_time * 3 + time / count.max(1) as u32) / 4;
    }

    /// How many reads are not worth a second engine.
    pub(super) fn quick_reads(&self) -> usize {
        (GROUP_TIME.as_micros() / self.read_time.as_micros().max(1)) as usize
    }
}
