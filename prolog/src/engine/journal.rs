//! What a member of a group writes and reads in a fork. The engine starts from the same view, so the same writes in the same
//! order give it the same clause orders.

use crate::frame::ForkedWrite;
use bytes::Bytes;
use std::collections::BTreeMap;
use synod_core::transaction::{Draft, Savepoint};

/// The writes of this fork, or the reads of the engine's forks.
#[derive(Debug, Default)]
pub(super) struct Journal {
    /// Only in a fork: each write, with the point before it.
    writes: Option<Vec<(Savepoint, ForkedWrite)>>,
    /// The keys and ranges that the last fork knew to be read in the present view. They include those of earlier forks.
    reads_of_fork: Option<Draft>,
}

impl Journal {
    /// Has writes noted from now on.
    pub(super) fn start(&mut self) {
        self.writes = Some(Vec::new());
    }

    pub(super) fn note(&mut self, before: Savepoint, write: impl FnOnce() -> ForkedWrite) {
        if let Some(writes) = &mut self.writes {
            writes.push((before, write()));
        }
    }

    pub(super) fn roll_back(&mut self, to: Savepoint) {
        if let Some(writes) = &mut self.writes
            && let Some(first) = writes.iter().rposition(|(before, _)| *before == to)
        {
            writes.truncate(first);
        }
    }

    pub(super) fn replace_notes(&mut self, notes: &BTreeMap<Bytes, Bytes>) {
        for (_, write) in self.writes.iter_mut().flatten() {
            if let ForkedWrite::Note { note } = write
                && let Some(new) = notes.get(&note[..])
            {
                *note = new.to_vec();
            }
        }
    }

    pub(super) fn take(&mut self) -> Vec<ForkedWrite> {
        self.writes.take().into_iter().flatten().map(|(_, write)| write).collect()
    }

    pub(super) fn set_reads_of_fork(&mut self, reads: Draft) {
        self.reads_of_fork = Some(reads);
    }

    pub(super) fn end_view(&mut self) {
        self.reads_of_fork = None;
    }

    /// Makes a draft conflict with changes of what forks have read.
    pub(super) fn add_reads_to(&self, draft: &mut Draft) {
        let Some(Draft { reads, ops: ranges, .. }) = &self.reads_of_fork else { return };
        draft.reads.extend(reads);
        draft.reads.sort_unstable();
        draft.reads.dedup();
        for range in ranges {
            if !draft.ops.contains(range) {
                draft.ops.push(range.clone());
            }
        }
    }
}
