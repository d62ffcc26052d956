//! What the answers of a live goal depend on: what the goal has read itself, and what the goals that it called have.

use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use synod_core::kb::{Indicator, Range};
use synod_core::transaction::Reading;
use synod_prolog::frame::Passes;

/// The most keys and ranges of one predicate. With more, all of the predicate counts as read.
pub const MAX_KEYS: usize = 1 << 16;
/// The most callees that are watched for one goal. With more, the goal is polled.
pub const MAX_CALLEES: usize = 256;

/// A called agent, as one node has seen it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Callee {
    /// The name by which it was called.
    pub agent: String,
    /// The node that has given it the stamp.
    pub node: String,
    /// Changes when that node sees the agent start, stop, move or load a program.
    pub stamp: u64,
}

/// What some answers depend on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sources {
    /// The keys and ranges of each predicate. If there are neither, all its facts were read.
    facts: BTreeMap<Indicator, (BTreeSet<u64>, BTreeSet<Range>)>,
    /// The agents that were called.
    pub callees: BTreeSet<Callee>,
    /// Whether there is more, of whose changes nothing tells: another space, a lost call, or an answer of the node.
    pub needs_polling: bool,
}

impl Sources {
    /// Collects what an engine reports to have read.
    pub fn of(readings: impl IntoIterator<Item = Reading>) -> Self {
        let mut sources = Self::default();
        for Reading { predicate, keys, ranges } in readings {
            let (keys, ranges) = (keys.into_iter().collect(), ranges.into_iter().collect());
            sources.add_facts(predicate, keys, ranges, MAX_KEYS);
        }
        sources
    }

    /// Returns the facts that were read, one item for each predicate.
    pub fn readings(&self) -> Vec<Reading> {
        let each = self.facts.iter().map(|(predicate, (keys, ranges))| Reading {
            predicate: predicate.clone(),
            keys: keys.iter().copied().collect(),
            ranges: ranges.iter().cloned().collect(),
        });
        each.collect()
    }

    fn add_facts(
        &mut self,
        of: Indicator,
        keys: BTreeSet<u64>,
        ranges: BTreeSet<Range>,
        max_keys: usize,
    ) {
        let before = self.facts.get(&of).map(|it| it.0.len() + it.1.len());
        let (known, new) = (self.facts.entry(of).or_default(), keys.len() + ranges.len());
        if before == Some(0) || new == 0 || before.unwrap_or(0) + new > max_keys {
            *known = Default::default();
        } else if before.is_none() {
            *known = (keys, ranges);
        } else {
            known.0.extend(keys);
            known.1.extend(ranges);
        }
    }

    fn add_callee(&mut self, callee: Callee) {
        self.callees.insert(callee);
        if self.callees.len() > MAX_CALLEES {
            self.callees.pop_last();
            self.needs_polling = true;
        }
    }

    fn add(&mut self, other: &Self, max_keys: usize) {
        for (of, (keys, ranges)) in &other.facts {
            self.add_facts(of.clone(), keys.clone(), ranges.clone(), max_keys);
        }
        other.callees.iter().for_each(|it| self.add_callee(it.clone()));
        self.needs_polling |= other.needs_polling;
    }
}

/// Collects the sources of one goal. At any moment they cover the answers that the goal has given, since its caller may want
/// no others.
#[derive(Debug, Default)]
pub struct Reads(Mutex<Collected>);

#[derive(Debug, Default)]
struct Collected {
    /// The last report of the engine or the node that solves the goal.
    reported: Sources,
    /// What this node has noted, and the sources of calls that have ended.
    settled: Sources,
    calls: Vec<Arc<Reads>>,
    passes: Option<Box<Passes>>,
}

impl Reads {
    /// Takes a report in place of the one before.
    pub fn report(&self, sources: Sources) {
        self.0.lock().reported = sources;
    }

    /// Exchanges what the goal's engine has told of its passes.
    pub fn replace_passes(&self, passes: Option<Box<Passes>>) -> Option<Box<Passes>> {
        std::mem::replace(&mut self.0.lock().passes, passes)
    }

    /// Notes that the answers depend on something of whose changes nothing tells.
    pub fn poll(&self) {
        self.0.lock().settled.needs_polling = true;
    }

    /// Whether a call of this agent on this node is noted already.
    pub fn has_callee(&self, agent: &str, node: &str) -> bool {
        self.0.lock().settled.callees.iter().any(|it| it.agent == agent && it.node == node)
    }

    /// Notes an agent that the goal has called.
    pub fn add_callee(&self, callee: Callee) {
        self.0.lock().settled.add_callee(callee);
    }

    /// Returns the collector for a call that the goal makes.
    pub fn for_call(&self) -> Arc<Self> {
        let Collected { settled, calls, .. } = &mut *self.0.lock();
        for ended in calls.extract_if(.., |it| Arc::strong_count(it) == 1) {
            settled.add(&ended.sources(MAX_KEYS), MAX_KEYS);
        }
        let new = Arc::default();
        calls.push(Arc::clone(&new));
        new
    }

    /// Returns all sources so far. A predicate with more than `max_keys` counts as read whole.
    pub fn sources(&self, max_keys: usize) -> Sources {
        let (collected, mut all) = (self.0.lock(), Sources::default());
        all.add(&collected.reported, max_keys);
        all.add(&collected.settled, max_keys);
        collected.calls.iter().for_each(|it| all.add(&it.sources(max_keys), max_keys));
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(keys: &[u64]) -> Sources {
        Sources::of([Reading {
            predicate: Indicator::new("p", 1),
            keys: keys.to_vec(),
            ranges: Vec::new(),
        }])
    }

    #[test]
    fn calls_add_up_and_a_report_replaces_only_its_own() {
        let goal = Reads::default();
        goal.for_call().report(read(&[1]));
        let open = goal.for_call();
        open.report(read(&[]));
        goal.for_call().for_call().report(read(&[2]));
        assert_eq!(goal.sources(MAX_KEYS), read(&[]));
        open.report(read(&[3]));
        assert_eq!(goal.sources(MAX_KEYS), read(&[1, 2, 3]));
        assert_eq!(goal.sources(2), read(&[]));
        open.poll();
        assert!(goal.sources(MAX_KEYS).needs_polling);
    }
}
