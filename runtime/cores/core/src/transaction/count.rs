//! Counting facts without looking at them.

use super::{Step, View};
use crate::kb::index::ArgumentIndex;
use crate::kb::key::{Key, Keyer};
use crate::kb::{Indicator, Kb, Predicate};
use bytes::Bytes;
use std::collections::BTreeSet;
use synod_term::shape;

impl View {
    /// Returns the number of facts that match a goal, if it asks for all of a predicate, or for all of a key.
    pub fn count(&mut self, kb: &mut Kb, goal: &[u8]) -> Option<usize> {
        let (indicator, mut variables) = (Indicator::of(goal)?, BTreeSet::new());
        let plan = kb.prepare(&indicator, goal);
        self.reads.note(&indicator, plan.reads, &Bytes::copy_from_slice(goal));
        let mut given =
            shape::arguments(goal).filter(|it| !(shape::is_variable(it) && variables.insert(*it)));
        let Some(value) = given.next() else {
            let (added, removed) = self.writes.get(&indicator).map_or((0, 0), |it| it.counts());
            return Some(kb.predicate(&indicator).map_or(0, Predicate::len) + added - removed);
        };
        let (argument, keys) =
            plan.lookup().filter(|_| shape::is_ground(value) && given.next().is_none())?;
        let mut counts = keys.iter().map(|key| {
            self.count_written(kb, &indicator, argument, key)
                - self.count_removed(kb, &indicator, argument, key)
        });
        // The other keys are those of facts with variables there.
        counts.next().filter(|_| counts.all(|count| count == 0))
    }

    /// The number of facts under a key that the replica has, or the view has added.
    pub(super) fn count_written(
        &mut self,
        kb: &Kb,
        of: &Indicator,
        argument: u32,
        key: Key,
    ) -> usize {
        kb.predicate(of).map_or(0, |it| it.count(argument, key))
            + self.writes.get_mut(of).map_or(0, |it| it.count_own(kb.keyed_as(of), argument, key))
    }

    fn count_removed(&mut self, kb: &Kb, of: &Indicator, argument: u32, key: Key) -> usize {
        let Some(predicate) = kb.predicate(of).filter(|_| self.has_written(of)) else { return 0 };
        let new = || (0, ArgumentIndex::new(Keyer::new(kb.keyed_as(of), argument), argument));
        let (seen, index) = self.removed.entry((of.clone(), argument)).or_insert_with(new);
        for step in &self.steps[std::mem::replace(seen, self.steps.len())..] {
            if let Step::Removed(from, order) = step
                && from == of
                && let Some(fact) = predicate.fact(*order)
            {
                index.insert(&fact.bytes, *order, |_| {});
            }
        }
        index.count(key)
    }
}
