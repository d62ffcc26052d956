//! Changes that are no longer in the feed, recomputed from a snapshot and the log.

use super::subjects::SpaceSubjects;
use std::collections::VecDeque;
use std::sync::Arc;
use synod_core::apply::{Change, State};
use synod_core::kb::catch_damage;
use synod_store::past::{At, Commands, Past, PastError};

/// The changes after an index, in order. They are read on demand.
#[derive(Debug)]
pub struct History {
    past: Past,
    state: State,
    commands: Commands,
    ready: VecDeque<Arc<Change>>,
    after: u64,
    subjects: Arc<SpaceSubjects>,
}

impl History {
    /// Starts after index `after`. Blocks while it reads.
    pub(super) fn open(
        past: &Past,
        subjects: Arc<SpaceSubjects>,
        after: u64,
    ) -> Result<Self, PastError> {
        let (state, commands) = past.state_before(At::Index(after))?;
        Ok(Self { past: past.clone(), state, commands, ready: VecDeque::new(), after, subjects })
    }

    /// The index up to which all changes were returned.
    pub fn index(&self) -> u64 {
        self.ready.front().map_or(self.state.index(), |next| next.index.saturating_sub(1))
    }

    /// Returns the next change; none at the end of the log as it was when the history was opened. Blocks.
    pub fn next_change(&mut self) -> Result<Option<Arc<Change>>, PastError> {
        loop {
            if let Some(change) = self.ready.pop_front() {
                if change.index > self.after {
                    return Ok(Some(change));
                }
                continue;
            }
            let Some((stamp, command)) = self.commands.next_command()? else { return Ok(None) };
            let index = self.state.index();
            let Ok(applied) = catch_damage(|| self.state.apply_with_replacements(stamp, &command))
            else {
                // The damaged tables are discarded, so this begins with a snapshot.
                *self = Self::open(&self.past, Arc::clone(&self.subjects), self.after.max(index))?;
                continue;
            };
            self.ready
                .extend(applied.change.map(|change| Arc::new(self.subjects.open_change(change))));
        }
    }
}
