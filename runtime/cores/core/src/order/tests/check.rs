//! The invariants of a group, checked after each output.

use crate::order::*;
use raft::Storage;
use std::collections::{BTreeMap, BTreeSet};

/// The outputs of all members so far.
#[derive(Default)]
pub(super) struct Checker {
    leaders: BTreeMap<u64, u64>,
    /// The terms of the last entries of all commits, by index.
    terms: BTreeMap<u64, u64>,
    /// The committed entries, by index.
    committed_entries: BTreeMap<u64, Committed>,
    /// The last index that each member has committed since it started.
    committed_by: BTreeMap<u64, u64>,
    /// Proposed data by request. All data is different.
    proposals: BTreeMap<u64, Bytes>,
    dropped: BTreeSet<Bytes>,
    /// Appended data by index and term, with the leader.
    appended: BTreeMap<(u64, u64), (u64, Bytes)>,
    seen: BTreeSet<Bytes>,
    /// The last committed index at the time of each read.
    reads: BTreeMap<u64, u64>,
    pub(super) counts: Counts,
}

/// Numbers of events, by which a test checks that enough has happened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Counts {
    pub(super) elections: u64,
    pub(super) entries: u64,
    pub(super) changes: u64,
    pub(super) reads: u64,
    pub(super) snapshots: u64,
    pub(super) fetches: u64,
    pub(super) rejected: u64,
}

impl Counts {
    fn all(&self) -> [u64; 7] {
        let Self { elections, entries, changes, reads, snapshots, fetches, rejected } = *self;
        [elections, entries, changes, reads, snapshots, fetches, rejected]
    }

    pub(super) fn covers(&self, least: &Self) -> bool {
        self.all().iter().zip(least.all()).all(|(count, least)| *count >= least)
    }

    pub(super) fn add(&mut self, more: &Self) {
        self.elections += more.elections;
        self.entries += more.entries;
        self.changes += more.changes;
        self.reads += more.reads;
        self.snapshots += more.snapshots;
        self.fetches += more.fetches;
        self.rejected += more.rejected;
    }
}

impl Checker {
    /// The last committed index.
    pub(super) fn committed(&self) -> u64 {
        self.terms.last_key_value().map_or(0, |(index, _)| *index)
    }

    pub(super) fn proposed(&mut self, request_id: u64, data: &Bytes) {
        self.proposals.insert(request_id, data.clone());
    }

    pub(super) fn read(&mut self, request_id: u64) {
        self.reads.insert(request_id, self.committed());
    }

    /// Notes that a member starts with the state at `applied`, and a log up to `last`. It may replace entries that it
    /// had appended after `last`, if no other member has them.
    pub(super) fn started(&mut self, node: u64, applied: u64, last: u64) {
        self.committed_by.insert(node, applied);
        self.appended.retain(|(index, _), (by, _)| *by != node || *index <= last);
    }

    pub(super) fn output(&mut self, node: u64, order: &Order, output: &Output) {
        match output {
            Output::Appended { request_id, term, index } => {
                if let Some(data) = self.proposals.remove(request_id) {
                    let other = self.appended.insert((*index, *term), (node, data));
                    assert_eq!(other, None, "two proposals at {index}/{term}");
                }
            }
            Output::Commit { entries, through } => self.commit(node, entries, *through),
            Output::Dropped { request_id, .. } => {
                self.dropped.extend(self.proposals.remove(request_id))
            }
            Output::Fetch { .. } => self.counts.fetches += 1,
            Output::Persist(Persist { snapshot: Some(snapshot), .. }) => {
                self.installed(node, snapshot);
            }
            Output::ReadReady { request_id, index } => {
                let floor = self.reads.remove(request_id).expect("two replies to a read");
                assert!(*index >= floor, "{node} reads at {index}, but {floor} was committed");
                self.counts.reads += 1;
            }
            // A leader that was removed, and does not know that. The coordinator does not pass its messages on.
            Output::Refused { from, why: MessageError::SecondLeader } => {
                let mut since = self.leaders.range(order.hard_state().term..);
                assert!(since.all(|(_, leader)| leader != from), "{from} leads beside {node}");
                assert!(!order.members().contains(*from), "{node} rejects the member {from}");
            }
            Output::Refused { why, .. } => {
                // Correct members cause no other rejections.
                let expected = matches!(why, MessageError::NotMember | MessageError::Unexpected);
                assert!(expected, "{node} rejects: {why}");
                self.counts.rejected += 1;
            }
            Output::Role { role: Role::Leader, term, .. } => self.elected(node, order, *term),
            Output::Persist(_)
            | Output::Role { .. }
            | Output::Send { .. }
            | Output::SnapshotWanted { .. } => {}
        }
    }

    /// Election safety and leader completeness (Raft §5.4).
    fn elected(&mut self, node: u64, order: &Order, term: u64) {
        let leader = *self.leaders.entry(term).or_insert(node);
        assert_eq!(leader, node, "two leaders in term {term}");
        if let Some((&index, &committed)) = self.terms.last_key_value() {
            let own = order.raft.store().term(index);
            assert_eq!(own, Ok(committed), "{node} leads term {term} and misses {index}");
        }
        self.counts.elections += 1;
    }

    /// State machine safety (Raft §5.4.3): all members commit the same entries, without gaps.
    fn commit(&mut self, node: u64, entries: &[Committed], through: Position) {
        let before = self.committed_by.insert(node, through.index).unwrap_or(0);
        assert!(before < through.index, "{node} commits {} after {before}", through.index);
        let known = self.committed();
        self.check_term(through.index, through.term);
        for entry in entries {
            assert!((before + 1..=through.index).contains(&entry.index));
            self.check_term(entry.index, entry.term);
            match self.committed_entries.get(&entry.index) {
                Some(committed) => assert_eq!(committed, entry, "{node} disagrees"),
                None => self.first_commit(node, entry, known),
            }
        }
        let count = self.committed_entries.range(before + 1..=through.index).count();
        assert_eq!(count, entries.len(), "{node} omits some of {before}..{through:?}");
    }

    fn first_commit(&mut self, node: u64, entry: &Committed, known: u64) {
        let Committed { index, term, data, members } = entry;
        assert!(*index > known, "{node} commits {index}, which others skipped");
        if members.is_none() {
            assert!(self.seen.insert(data.clone()), "{data:?} is committed twice");
            assert!(!self.dropped.contains(data), "{data:?} was dropped and is committed");
            let appended = self.appended.get(&(*index, *term));
            assert!(
                appended.is_none_or(|(_, appended)| appended == data),
                "{data:?} is not what was appended here"
            );
            self.counts.entries += 1;
        } else {
            self.counts.changes += 1;
        }
        self.committed_entries.insert(*index, entry.clone());
    }

    fn check_term(&mut self, index: u64, term: u64) {
        let committed = *self.terms.entry(index).or_insert(term);
        assert_eq!(committed, term, "two terms committed at {index}");
    }

    fn installed(&mut self, node: u64, snapshot: &SnapshotMeta) {
        let Position { index, term } = snapshot.position;
        self.check_term(index, term);
        let changes = self.committed_entries.range(..=index).rev();
        if let Some(members) = changes.filter_map(|(_, entry)| entry.members.as_ref()).next() {
            assert_eq!(
                members, &snapshot.members,
                "{node} receives other members than those at {index}"
            );
        }
        let before = self.committed_by.insert(node, index).unwrap_or(0);
        assert!(before < index, "{node} receives an old snapshot of {index} at {before}");
        self.counts.snapshots += 1;
    }
}
