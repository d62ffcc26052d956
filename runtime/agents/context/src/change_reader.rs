//! Reads changes from the feed or, if the agent is far behind, from the log's files.

use synod_agent_core::{Read, Unread};
use synod_core::command::Command;
use synod_space::{History, Space};
use synod_store::past::{At, Past, PastError};

/// Changes read from the log's files at a time.
const MAX_HISTORY_CHANGES: usize = 4096;
/// No further one is read after so many writes and events. Those of a migration would fill the memory.
const MAX_HISTORY_EFFECTS: usize = 1 << 16;
/// Bytes of changes taken from the feed at a time.
const MAX_FEED_BYTES: usize = 4 << 20;

/// Follows the changes of one space.
#[derive(Default)]
pub struct Reader {
    /// The index of the space at the first read.
    begun: Option<u64>,
    /// Kept open between reads, since opening it reads the log from a snapshot on.
    history: Option<History>,
    has_needed_facts: bool,
}

impl Reader {
    /// Returns the next changes after an index.
    pub async fn read(
        &mut self,
        space: &Space,
        after: u64,
        needs_facts: bool,
    ) -> Result<Read, Unread> {
        let (subjects, feed) = (space.subjects(), space.feed());
        let (lacked, begun) = (subjects.lacks_keys(), *self.begun.get_or_insert(feed.applied()));
        let open = self.history.take().filter(|history| history.index() == after);
        let whole = subjects.changes_after(feed, after, MAX_FEED_BYTES, begun);
        let has_facts = whole.is_some();
        // One that watches now and then would open the history each time.
        self.has_needed_facts |= needs_facts;
        let events = || (!self.has_needed_facts).then(|| space.earlier_events(after, begun))?;
        let (changes, history) = match whole.or_else(events) {
            Some(read) => {
                (Read { changes: read.changes, to: read.to, has_facts, steps: None }, None)
            }
            None => read_history(space, open, after).await.map_err(|e| match e {
                PastError::Gone { first } => Unread::Gone(first),
                e => Unread::Failed(e.to_string()),
            })?,
        };
        if subjects.has_unread_from(after + 1) || lacked && !subjects.lacks_keys() {
            return Err(Unread::Sealed);
        }
        self.history = history;
        Ok(changes)
    }
}

/// Also returns the history, unless it is at its end.
async fn read_history(
    space: &Space,
    open: Option<History>,
    after: u64,
) -> Result<(Read, Option<History>), PastError> {
    let mut history = match open {
        Some(history) => history,
        None => space.history(after).await?,
    };
    let read = tokio::task::spawn_blocking(move || {
        let (mut changes, mut effects, mut has_more) = (Vec::new(), 0, false);
        while !has_more && let Some(change) = history.next_change()? {
            effects += change.effects.len();
            changes.push(change);
            has_more = changes.len() == MAX_HISTORY_CHANGES || effects >= MAX_HISTORY_EFFECTS;
        }
        Ok((
            Read { changes, to: history.index(), has_facts: true, steps: None },
            has_more.then_some(history),
        ))
    });
    read.await.map_err(|_| PastError::Closed)?
}

/// Passes on the commands that a log still has, each with its index. Blocks.
pub fn each_command(past: &Past, mut take: impl FnMut(u64, Command)) -> Result<(), PastError> {
    let (place, mut commands) = match past.place_before(At::Index(0)) {
        Err(PastError::Gone { first }) => past.place_before(At::Index(first - 1)),
        whole => whole,
    }?;
    let mut index = place.index;
    while let Some((_, command)) = commands.next_command()? {
        index += 1;
        Command::decode(&command).into_iter().for_each(|command| take(index, command));
    }
    Ok(())
}
