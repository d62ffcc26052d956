//! What a live goal has read before its view was renewed, as happens at each transaction and at `linearizable/1`.

use crate::frame::{Passes, Reading, Reads};
use std::collections::{BTreeMap, BTreeSet};
use synod_core::kb::Range;

#[derive(Clone, Debug, Default)]
pub(super) struct EarlierReads {
    /// The keys by predicate; `None` if all of it was read.
    keys: BTreeMap<(String, u32), Option<BTreeSet<u64>>>,
    ranges: BTreeMap<(String, u32), BTreeSet<Range>>,
    /// The version of the first read. Changes after it may concern the goal.
    version: Option<u64>,
    /// Set once the goal has ended, if it can be solved in part.
    pub(super) passes: Option<Box<Passes>>,
}

impl EarlierReads {
    pub(super) fn add(&mut self, version: u64, readings: Vec<Reading>) {
        for Reading { name, arity, keys, ranges } in readings {
            let is_whole = keys.is_empty() && ranges.is_empty();
            self.ranges
                .entry((name.clone(), arity))
                .or_default()
                .extend(ranges.into_iter().map(Range::from));
            self.version.get_or_insert(version);
            match self.keys.entry((name, arity)).or_insert_with(|| Some(BTreeSet::new())) {
                Some(known) if !is_whole => known.extend(keys),
                all => *all = None,
            }
        }
    }

    /// Returns all that was read, given the reads of the last view, and the oldest version that was.
    pub(super) fn finish(mut self, version: u64, last: Vec<Reading>) -> (Reads, u64) {
        if self.version.is_none() {
            return (Reads { facts: last, passes: self.passes }, version);
        }
        self.add(version, last);
        let reading = |(of, keys): ((String, u32), Option<BTreeSet<u64>>)| {
            let ranges = self.ranges.remove(&of).filter(|_| keys.is_some());
            let ranges = ranges.into_iter().flatten().map(Into::into).collect();
            Reading { name: of.0, arity: of.1, keys: keys.into_iter().flatten().collect(), ranges }
        };
        (
            Reads { facts: self.keys.into_iter().map(reading).collect(), passes: None },
            self.version.unwrap_or(version),
        )
    }
}
