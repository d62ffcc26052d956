//! Which writes are on disk. Raft counts *readies*, and the driver counts writes, of which one ready may need none or several.
//! [`Writes`] numbers them, and translates the driver's reports back into readies. The caller announces each ready before its
//! writes, and each write before it hands that to the driver.

use super::types::HardState;
use std::collections::VecDeque;

/// The writes of a member.
pub(super) struct Writes {
    /// The number of the last write.
    last_write: u64,
    /// What `last_write` was at the last tick.
    last_write_at_tick: u64,
    /// The writes that the driver has not reported as persisted.
    pending_writes: VecDeque<PendingWrite>,
    /// For each received snapshot that is not on disk: the number of its ready, and its index.
    pending_snapshots: VecDeque<(u64, u64)>,
    /// The number of Raft's last ready.
    last_ready: u64,
    /// The hard state of the last write that had one.
    written_hard_state: HardState,
}

/// A [`Persist`](super::Persist) that may not be on disk yet.
struct PendingWrite {
    number: u64,
    /// The number of Raft's ready that it is a part of.
    ready: u64,
    /// Whether it contains a new term or vote.
    has_vote: bool,
}

impl Writes {
    /// Begins with the hard state that is on disk.
    pub(super) fn new(written_hard_state: HardState) -> Self {
        Self {
            last_write: 0,
            last_write_at_tick: 0,
            pending_writes: VecDeque::new(),
            pending_snapshots: VecDeque::new(),
            last_ready: 0,
            written_hard_state,
        }
    }

    pub(super) fn begin_ready(&mut self, number: u64) {
        self.last_ready = number;
    }

    /// Notes that the current ready has a snapshot at an index.
    pub(super) fn begin_snapshot(&mut self, index: u64) {
        self.pending_snapshots.push_back((self.last_ready, index));
    }

    /// Adds a write to the current ready, and returns its number.
    pub(super) fn begin(&mut self, hard_state: Option<HardState>) -> u64 {
        self.last_write += 1;
        let (number, ready) = (self.last_write, self.last_ready);
        let old = self.written_hard_state;
        let new = hard_state.unwrap_or(old);
        self.written_hard_state = new;
        let has_vote = (old.term, old.vote) != (new.term, new.vote);
        self.pending_writes.push_back(PendingWrite { number, ready, has_vote });
        number
    }

    /// Notes that the writes up to a number are on disk. Returns the last ready that is there completely.
    pub(super) fn persisted(&mut self, number: u64) -> u64 {
        while self.pending_writes.front().is_some_and(|write| write.number <= number) {
            self.pending_writes.pop_front();
        }
        // Raft counts readies. Each consists of any number of writes.
        self.pending_writes.front().map_or(self.last_ready, |write| write.ready - 1)
    }

    /// Returns the index of the next snapshot that has reached the disk with the readies up to `done`.
    pub(super) fn take_snapshot(&mut self, done: u64) -> Option<u64> {
        self.pending_snapshots.front().filter(|(ready, _)| *ready <= done)?;
        self.pending_snapshots.pop_front().map(|(_, index)| index)
    }

    pub(super) fn has_pending_snapshot(&self) -> bool {
        !self.pending_snapshots.is_empty()
    }

    /// The number of the last write, unless all are on disk.
    pub(super) fn last_pending(&self) -> Option<u64> {
        self.pending_writes.back().map(|write| write.number)
    }

    /// Whether the term and the vote of a hard state are on disk.
    pub(super) fn is_vote_on_disk(&self, HardState { term, vote, .. }: HardState) -> bool {
        let written = (term, vote) == (self.written_hard_state.term, self.written_hard_state.vote);
        written && self.pending_writes.iter().all(|write| !write.has_vote)
    }

    /// Whether a hard state differs from the last one written.
    pub(super) fn is_new(&self, state: HardState) -> bool {
        state != self.written_hard_state
    }

    /// Whether all is on disk, and nothing was written since [`Self::end_tick`].
    pub(super) fn is_idle(&self) -> bool {
        self.last_write == self.last_write_at_tick && self.pending_writes.is_empty()
    }

    pub(super) fn end_tick(&mut self) {
        self.last_write_at_tick = self.last_write;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ready_with_its_snapshot_and_its_vote_is_on_disk_with_its_last_write() {
        let mut writes = Writes::new(HardState::default());
        let voted = HardState { term: 2, vote: 1, commit: 0 };
        writes.begin_ready(1);
        writes.begin_snapshot(40);
        let (first, second) = (writes.begin(None), writes.begin(Some(voted)));
        writes.begin_ready(2);

        assert_eq!((writes.persisted(first), writes.take_snapshot(0)), (0, None));
        assert!(!writes.is_vote_on_disk(voted));
        assert_eq!((writes.persisted(second), writes.take_snapshot(2)), (2, Some(40)));
        assert!(writes.is_vote_on_disk(voted) && !writes.has_pending_snapshot());
    }
}
