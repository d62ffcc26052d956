//! A model of a space: counters, the numbers of clients, and the deployed program. The node's copy lags behind.

use std::collections::BTreeMap;
use synod_agent_core::goals::Verdict;
use synod_core::command::{Draft, Op};
use synod_term::Term;

/// What a client wants done once, however often it asks.
pub(crate) type JobId = usize;

#[derive(Debug, Default)]
pub(crate) struct Space {
    /// The end of the log, the last index that a client was told anywhere, and what the node has applied.
    pub(crate) index: u64,
    pub(crate) acknowledged: u64,
    pub(crate) applied: u64,
    pub(crate) program: u64,
    /// For each key, the index of each increment.
    history: BTreeMap<u64, Vec<u64>>,
    /// The index at which each job was committed, and the value that it has written.
    pub(crate) done: BTreeMap<JobId, (u64, u64)>,
    /// The jobs whose numbers are used.
    numbers: BTreeMap<JobId, u64>,
    pub(crate) commits: usize,
}

/// A command on its way to the log.
#[derive(Debug)]
pub(crate) struct Command {
    pub(crate) draft: Draft,
    pub(crate) numbers: Vec<JobId>,
    pub(crate) program: u64,
}

/// Returns the write by which a job increments a key.
pub(crate) fn increment(job: JobId, key: u64) -> Op {
    let event = Term::structure("add", [Term::integer(job as u64), Term::integer(key)]);
    Op::Emit { event: event.encode().unwrap().into() }
}

fn increment_in(op: &Op) -> (JobId, u64) {
    let Op::Emit { event } = op else { panic!("{op:?}") };
    match Term::decode(event).unwrap().parts().collect::<Vec<_>>()[..] {
        [Term::Integer(job), Term::Integer(key)] => (*job as JobId, *key as u64),
        _ => panic!("{op:?}"),
    }
}

impl Space {
    pub(crate) fn value(&self, key: u64, at: u64) -> u64 {
        self.history.get(&key).map_or(0, |all| all.partition_point(|it| *it <= at)) as u64
    }

    /// Returns the index and the answer of a job, if the node has applied its number.
    pub(crate) fn outcome(&self, job: JobId) -> Option<(u64, u64)> {
        self.numbers.get(&job).filter(|index| **index <= self.applied).map(|_| self.done[&job])
    }

    /// A client of another node increments a key.
    pub(crate) fn write_elsewhere(&mut self, key: u64) {
        self.index += 1;
        self.acknowledged = self.index;
        self.history.entry(key).or_default().push(self.index);
    }

    pub(crate) fn apply(&mut self, Command { draft, numbers, program }: Command) -> Verdict {
        self.index += 1;
        let mut distinct = numbers.clone();
        distinct.sort_unstable();
        distinct.dedup();
        assert_eq!(distinct.len(), numbers.len(), "a command has a number twice");
        if let Some(index) = numbers.iter().find_map(|job| self.numbers.get(job)) {
            return Verdict::Earlier(*index);
        }
        if program != self.program {
            return Verdict::Fenced;
        }
        let is_stale = |key: &u64| self.value(*key, draft.version) != self.value(*key, self.index);
        let stale: Vec<u64> = draft.reads.iter().copied().filter(is_stale).collect();
        if !stale.is_empty() {
            return Verdict::Conflict(draft, stale);
        }
        for (job, key) in draft.ops.iter().map(increment_in) {
            let history = self.history.entry(key).or_default();
            history.push(self.index);
            let before = self.done.insert(job, (self.index, history.len() as u64));
            assert_eq!(before, None, "job {job} has taken effect twice");
        }
        for job in numbers {
            assert!(
                self.done.contains_key(&job),
                "the number of job {job} is used without its write"
            );
            self.numbers.insert(job, self.index);
        }
        self.commits += 1;
        Verdict::At(self.index)
    }
}
