//! The changes of facts in a log, found without reading all of it.
//!
//! For each block of successive commands an index says which keys their facts have, so that only blocks in which a
//! matching fact may have changed are read. What is shown comes from the commands there, whose hash chain must be that
//! of the block. The index adds two things that follow from the state at that time: which transactions had no effect,
//! and which clause orders new facts got. Retractions name facts by these.

mod ahead;
mod block;
mod changes;
mod commands;
mod goal;
mod index;
#[cfg(test)]
mod tests;
mod writers;

use super::{Past, PastError};
pub use changes::FactChanges;
pub use goal::{FactGoal, NoFact};
use index::{Indexing, is_waited_for};
use std::path::Path;

/// The maximum size of a space's newest snapshot, and of its index, up to which it is indexed without being asked, since
/// both are in memory for that time. The facts then take several times their size.
const MAX_UNASKED_SNAPSHOT_BYTES: u64 = 32 << 20;
const MAX_UNASKED_INDEX_BYTES: u64 = 256 << 20;

impl Past {
    /// The index of the newest snapshot, if there is one.
    pub fn newest_snapshot(&self) -> Option<u64> {
        self.snapshots.newest().map(|saved| saved.index)
    }

    /// Brings the index of facts up to date before anybody asks, with the lowest priority, which the calling thread
    /// keeps. Does nothing if the state or the index is large. Returns what is left to do when a question comes
    /// meanwhile. Blocks.
    pub fn index_facts(&self) -> Result<Option<Unfinished>, PastError> {
        let Some(newest) = self.snapshots.newest() else { return Ok(None) };
        let size = |path: &Path| std::fs::metadata(path).map_or(0, |file| file.len());
        if size(&newest.path) > MAX_UNASKED_SNAPSHOT_BYTES
            || size(&index::path(self)) > MAX_UNASKED_INDEX_BYTES
        {
            return Ok(None);
        }
        // Without it, the thread only takes more of the time of others.
        let _ = rustix::process::nice(LOWEST);
        let mut indexing = Indexing::begin(self, u64::MAX, &mut |_| {})?;
        let is_complete = indexing.advance(|_| !is_waited_for())?;
        Ok((!is_complete).then_some(Unfinished(indexing)))
    }
}

/// An index of facts for which a question waits.
pub struct Unfinished(Indexing);

impl Unfinished {
    /// Completes it. Blocks.
    pub fn finish(mut self) -> Result<(), PastError> {
        self.0.advance(|_| true).map(drop)
    }
}

/// The lowest priority of a thread.
const LOWEST: i32 = 19;
