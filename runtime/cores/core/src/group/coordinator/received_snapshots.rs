//! Snapshots from other members that are on disk, until Raft uses or ignores them.

use crate::order::{Position, SnapshotMeta};
use std::collections::VecDeque;

/// The maximum number of snapshots to remember. Raft uses a snapshot with the message that follows it, or never, so
/// older ones are of no use.
const MAX_SNAPSHOTS: usize = 8;

/// The snapshots, the newest last. `F` names the file.
#[derive(Debug, Default)]
pub struct ReceivedSnapshots<F> {
    files: VecDeque<(SnapshotMeta, F)>,
}

impl<F> ReceivedSnapshots<F> {
    /// Adds a snapshot.
    pub fn push(&mut self, meta: SnapshotMeta, file: F) {
        self.files.push_back((meta, file));
        if self.files.len() > MAX_SNAPSHOTS {
            self.files.pop_front();
        }
    }

    /// Returns the snapshot that Raft uses, and forgets all that do not end later, which it cannot use any more.
    pub fn take(&mut self, wanted: Position) -> Option<F> {
        let found = self.files.iter().position(|(meta, _)| meta.position == wanted);
        let file = found.and_then(|place| self.files.remove(place)).map(|(_, file)| file);
        self.files.retain(|(meta, _)| meta.position.index > wanted.index);
        file
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::order::Members;

    fn meta(index: u64) -> SnapshotMeta {
        let position = Position { index, term: 1 };
        SnapshotMeta { position, members: Members::default() }
    }

    fn some(of: &[u64]) -> ReceivedSnapshots<u64> {
        let mut snapshots = ReceivedSnapshots::default();
        of.iter().for_each(|&index| snapshots.push(meta(index), index));
        snapshots
    }

    #[test]
    fn raft_finds_its_snapshot_though_others_came_before_and_after() {
        let mut snapshots = some(&[5, 3, 9]);
        assert_eq!(snapshots.take(meta(5).position), Some(5));
        assert_eq!(snapshots.take(meta(3).position), None, "it ends before the one that was used");
        assert_eq!(snapshots.take(meta(9).position), Some(9));
    }

    #[test]
    fn they_are_bounded_and_the_oldest_is_forgotten() {
        let all: Vec<u64> = (1..=MAX_SNAPSHOTS as u64 + 1).collect();
        let mut snapshots = some(&all);
        assert_eq!(snapshots.files.len(), MAX_SNAPSHOTS);
        assert_eq!(snapshots.take(meta(1).position), None);
        assert_eq!(some(&all).take(meta(2).position), Some(2));
    }
}
