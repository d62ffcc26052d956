//! What a member starts from: a snapshot, and the log after it.

use super::{from_log, position};
use crate::group::resumed_hard_state;
use crate::log::disk::Disk;
use crate::log::{Log, ReadError};
use crate::order::{Entry, EntryKind, HardState, Members, Position, Recovered, SnapshotMeta};
use bytes::Bytes;

/// The log and the position with which a member starts.
#[derive(Clone, Debug)]
pub struct Resumed {
    /// The input of Raft.
    pub recovered: Recovered,
    /// The last entry that was applied.
    pub through: Position,
    /// Raft's members at that position.
    pub members: Members,
}

/// Reads the log after a snapshot. Passes committed entries to `apply` one by one, without Raft, so that they need not
/// fit into memory. If `is_all_committed`, these are all entries.
pub fn resume<D: Disk>(
    log: &Log<D>,
    member: u64,
    snapshot: &SnapshotMeta,
    is_all_committed: bool,
    mut apply: impl FnMut(Position, EntryKind, Bytes),
) -> Result<Resumed, ReadError> {
    let (applied, last, reader) = (snapshot.position, log.last().index, log.reader());
    let hard_state = log.hard_state();
    let commit = if is_all_committed { last } else { hard_state.commit };
    let commit = commit.clamp(applied.index, last.max(applied.index));
    let mut changes = Vec::new();
    for entry in reader.entries(commit + 1, last + 1)? {
        let Entry { term, index, kind, data } = from_log(entry?);
        changes.extend((kind == EntryKind::ConfChange).then_some((term, index, kind, data)));
    }
    let hard_state = HardState { term: hard_state.term, vote: hard_state.vote, commit };
    let hard_state = resumed_hard_state(member, hard_state, changes);
    let (mut through, mut members) = (applied, snapshot.members.clone());
    for entry in reader.entries(applied.index + 1, hard_state.commit + 1)? {
        let Entry { term, index, kind, data } = from_log(entry?);
        through = Position { index, term };
        if kind == EntryKind::ConfChange {
            members = members.after_change(&data);
        }
        let batch = Entry::batch(kind, &data);
        if !batch.is_empty() {
            apply(through, kind, batch);
        }
    }
    let mut entries = Vec::new();
    for entry in reader.entries(through.index + 1, last + 1)? {
        entries.push(from_log(entry?));
    }
    let before = log.before();
    let terms = log.terms(before.index).into_iter().filter(|run| run.index <= through.index);
    let recovered = Recovered {
        hard_state: HardState { commit: through.index, ..hard_state },
        members: members.clone(),
        applied: through.index,
        before: position(before),
        terms: terms.map(position).collect(),
        entries,
        snapshot: (applied.index > 0).then(|| snapshot.clone()),
    };
    Ok(Resumed { recovered, through, members })
}
