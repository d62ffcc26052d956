//! What a member's disk holds at a start, and why it may be of no use.

use super::members::{Members, MembersError};
use super::types::{Entry, HardState, Position, SnapshotMeta};

/// What was on the disk at the start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovered {
    /// The last persisted hard state.
    pub hard_state: HardState,
    /// The members as of `applied`.
    pub members: Members,
    /// The last applied index. Commits are reported from the next one on.
    pub applied: u64,
    /// The position before the log's first entry: where the log was compacted, or index 0 and term 0.
    pub before: Position,
    /// The first entry of each term, for those entries on disk that are not in `entries`. Empty if there are none.
    pub terms: Vec<Position>,
    /// The last entries of the log, contiguous. They include all entries after `applied`.
    pub entries: Vec<Entry>,
    /// The newest snapshot. Required if the log does not begin at index 1.
    pub snapshot: Option<SnapshotMeta>,
}

impl Recovered {
    /// An empty disk. `members` are the founders of the group, also for nodes that join later, which learn of the
    /// others from the log. A founder that has lost its disk must not start like this, since it could found the group a
    /// second time. It joins again, with a new id.
    pub fn empty(members: Members) -> Self {
        Self {
            hard_state: HardState::default(),
            members,
            applied: 0,
            before: Position::default(),
            terms: Vec::new(),
            entries: Vec::new(),
            snapshot: None,
        }
    }
}

/// The reason why a member cannot start.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StartError {
    /// The configuration is invalid.
    #[error("configuration: {0}")]
    Config(String),
    /// The members are invalid.
    #[error("members: {0}")]
    Members(#[from] MembersError),
    /// An entry is missing, or the terms are not in order.
    #[error("the log is not contiguous at index {0}")]
    Gap(u64),
    /// Committed entries are missing at the end of the log.
    #[error("the log ends at index {last} and index {known} has been committed")]
    Lost {
        /// The last index in the log.
        last: u64,
        /// The last index that was applied, or that is committed according to the hard state.
        known: u64,
    },
    /// The log was compacted, but there is no snapshot of the removed part.
    #[error("the log begins after index {0} and no snapshot reaches there")]
    NoSnapshot(u64),
}
