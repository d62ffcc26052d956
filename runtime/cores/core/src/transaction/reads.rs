//! The set of keys that a transaction has read, within limits.

use crate::command::RangeRead;
use crate::kb::key::{self, Key};
use crate::kb::{Indicator, Range, Reads};
use bytes::Bytes;
use std::collections::BTreeMap;

/// The maximum number of keys of one predicate. Beyond it, the key of the whole predicate replaces them.
pub const MAX_KEYS_READ: usize = 1024;
/// The maximum number of keys of all predicates. Beyond it, the key of each whole predicate replaces them. The reads
/// must fit into a command with the writes.
pub const MAX_KEYS_READ_IN_ALL: usize = 1 << 16;

/// The maximum size of the ranges, in bytes of a command. Beyond it, the whole predicate counts as read.
const MAX_RANGE_BYTES: usize = 128 << 10;

/// What was read of a predicate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reading {
    /// The predicate.
    pub predicate: Indicator,
    /// The keys.
    pub keys: Vec<u64>,
    /// The ranges. If there are neither, all facts were read.
    pub ranges: Vec<Range>,
}

impl Reading {
    /// Whether it includes another one. The keys of both ascend.
    pub fn covers(&self, other: &Self) -> bool {
        let is_whole = |it: &Self| it.keys.is_empty() && it.ranges.is_empty();
        let has_all = || {
            other.keys.iter().all(|key| self.keys.binary_search(key).is_ok())
                && other.ranges.iter().all(|range| self.ranges.contains(range))
        };
        self.predicate == other.predicate && (is_whole(self) || !is_whole(other) && has_all())
    }
}

/// The keys that were read, each with a call that read it.
#[derive(Clone, Debug, Default)]
pub(super) struct ReadSet {
    predicates: BTreeMap<Indicator, PredicateReads>,
    /// For each predicate and start of a range, how far it was read, and by which call.
    ranges: BTreeMap<(Indicator, Range, bool), (RangeRead, Bytes)>,
    range_bytes: usize,
    /// Takes the place of [`MAX_KEYS_READ`] if it is more.
    pub(super) tracked: usize,
    /// The number of keys.
    len: usize,
    /// Whether there were too many keys, so that every predicate counts as read whole.
    is_coarse: bool,
    /// The keys of the last calls, each after that of its predicate, while somebody wants to know them.
    pub(super) log: Option<Vec<u64>>,
}

#[derive(Clone, Debug)]
enum PredicateReads {
    Keys { whole: Key, keys: BTreeMap<u64, Bytes> },
    Whole { whole: Key, call: Bytes },
}

impl ReadSet {
    /// Records that `goal` was called, which reads `reads`.
    pub(super) fn note(&mut self, indicator: &Indicator, reads: Reads, goal: &Bytes) {
        self.log(&reads);
        let (whole, new_keys) = match reads {
            Reads::Keys(whole, keys) if !self.is_coarse => (whole, keys),
            Reads::Keys(whole, _) | Reads::Whole(whole) => {
                return self.note_whole(indicator, whole, goal);
            }
        };
        let predicate = self
            .predicates
            .entry(indicator.clone())
            .or_insert_with(|| PredicateReads::Keys { whole, keys: BTreeMap::new() });
        let PredicateReads::Keys { keys, .. } = predicate else { return };
        let before = keys.len();
        for key in new_keys.iter() {
            keys.entry(key.0).or_insert_with(|| goal.clone());
        }
        self.len += keys.len() - before;
        if keys.len() > self.tracked.max(MAX_KEYS_READ) {
            self.note_whole(indicator, whole, goal);
        } else if self.len > MAX_KEYS_READ_IN_ALL {
            self.coarsen();
        }
    }

    /// Records how far a range was read. `count` tells how many facts the replica has there.
    pub(super) fn note_range(
        &mut self,
        mut read: RangeRead,
        descends: bool,
        goal: &Bytes,
        count: impl FnOnce(&Range) -> usize,
    ) {
        if self.log.is_some() {
            self.log(&Reads::Whole(key::whole(&read.predicate)));
        }
        let mut start = read.range.clone();
        if descends {
            start.low.clear()
        } else {
            start.high.clear()
        }
        let start = (read.predicate.clone(), start, descends);
        let known = self.ranges.get(&start).map(|(known, _)| known);
        let covers =
            |it: &RangeRead| it.range.low <= read.range.low && read.range.high <= it.range.high;
        if self.is_whole(&read.predicate) || known.is_some_and(covers) {
            return;
        }
        let bytes = self.range_bytes + read.bytes() - known.map_or(0, RangeRead::bytes);
        if bytes > MAX_RANGE_BYTES {
            return self.note_whole(&read.predicate, key::whole(&read.predicate), goal);
        }
        if !self.predicates.contains_key(&read.predicate) {
            self.note(
                &read.predicate,
                Reads::Keys(key::whole(&read.predicate), key::Keys::NONE),
                goal,
            );
        }
        (read.count, self.range_bytes) = (count(&read.range), bytes);
        self.ranges.insert(start, (read, goal.clone()));
    }

    fn log(&mut self, reads: &Reads) {
        let Some(log) = &mut self.log else { return };
        match reads {
            Reads::Whole(whole) => log.push(whole.0),
            Reads::Keys(whole, keys) => {
                log.extend([*whole].into_iter().chain(keys.iter()).map(|it| it.0))
            }
        }
        self.log.take_if(|it| it.len() > MAX_KEYS_READ_IN_ALL);
    }

    fn is_whole(&self, indicator: &Indicator) -> bool {
        matches!(self.predicates.get(indicator), Some(PredicateReads::Whole { .. }))
    }

    /// The ranges, each with a call that read it.
    pub(super) fn ranges(&self) -> impl Iterator<Item = &(RangeRead, Bytes)> {
        self.ranges.values().filter(|(read, _)| !self.is_whole(&read.predicate))
    }

    fn note_whole(&mut self, indicator: &Indicator, whole: Key, goal: &Bytes) {
        let all = PredicateReads::Whole { whole, call: goal.clone() };
        let before = self.predicates.insert(indicator.clone(), all);
        self.len += 1;
        self.len -= before.map_or(0, |before| before.len());
    }

    fn coarsen(&mut self) {
        self.is_coarse = true;
        for predicate in self.predicates.values_mut() {
            if let PredicateReads::Keys { whole, keys } = predicate {
                let call = keys.first_key_value().map(|(_, call)| call.clone());
                *predicate =
                    PredicateReads::Whole { whole: *whole, call: call.unwrap_or_default() };
            }
        }
        self.len = self.predicates.len();
    }

    /// All keys but those of ranges.
    pub(super) fn keys(&self) -> Vec<u64> {
        let mut all = Vec::with_capacity(self.len);
        for predicate in self.predicates.values() {
            match predicate {
                PredicateReads::Keys { keys, .. } => all.extend(keys.keys()),
                PredicateReads::Whole { whole, .. } => all.push(whole.0),
            }
        }
        all
    }

    /// What was read of each predicate.
    pub(super) fn by_predicate(&self) -> Vec<Reading> {
        let reading = |(predicate, reads): (&Indicator, &PredicateReads)| Reading {
            predicate: predicate.clone(),
            ranges: self
                .ranges()
                .filter(|it| it.0.predicate == *predicate)
                .map(|it| it.0.range.clone())
                .collect(),
            keys: match reads {
                PredicateReads::Keys { keys, .. } => keys.keys().copied().collect(),
                PredicateReads::Whole { .. } => Vec::new(),
            },
        };
        self.predicates.iter().map(reading).collect()
    }

    /// Returns one call for each of `keys` that was read.
    pub(super) fn calls_reading(&self, keys: &[u64]) -> Vec<Bytes> {
        keys.iter().filter_map(|&key| self.call_reading(key)).collect()
    }

    fn call_reading(&self, key: u64) -> Option<Bytes> {
        if let Some((_, call)) = self.ranges().find(|(read, _)| read.key().0 == key) {
            return Some(call.clone());
        }
        self.predicates.values().find_map(|predicate| match predicate {
            PredicateReads::Keys { keys, .. } => keys.get(&key).cloned(),
            PredicateReads::Whole { whole, call } => (whole.0 == key).then(|| call.clone()),
        })
    }
}

impl PredicateReads {
    fn len(&self) -> usize {
        match self {
            Self::Keys { keys, .. } => keys.len(),
            Self::Whole { .. } => 1,
        }
    }
}
