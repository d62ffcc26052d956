//! Reads and writes many facts in parts. Other writers get their turn in between, and agents stay within the feed.

use super::watch::{Watch, disturbed};
use bytes::Bytes;
use std::time::Duration;
use synod_api::ErrorBody;
use synod_api::stopping;
use synod_core::command::{Draft, Op};
use synod_core::kb::Indicator;
use synod_space::{Committed, NotProposed, Space, commit_draft, proposal_error, unknown_outcome};

/// The most facts of a batch, and the bytes after which it takes no further one.
pub const MAX_FACTS: usize = 4096;
pub(crate) const MAX_BYTES: usize = 256 << 10;
/// How often a batch is tried, and the pause if the space has no room for it.
pub(crate) const MAX_ATTEMPTS: usize = 100;
const PAUSE: Duration = Duration::from_millis(100);

/// What has become of a batch.
pub(crate) enum Batch {
    /// This node has applied it, at this index.
    Written(u64),
    /// What it has read has changed.
    Conflict,
    /// The space had no room for it, and may have by now.
    Postponed,
    /// It does not fit into a command. Sealing makes facts larger.
    TooLarge,
    /// It may or may not be committed.
    Unknown,
}

/// Proposes one batch.
pub(crate) async fn commit(space: &Space, draft: Draft) -> Result<Batch, ErrorBody> {
    Ok(match commit_draft(space, &[], draft).await {
        Committed::At(index) => {
            space.wait_for_index(index).await;
            Batch::Written(index)
        }
        Committed::Conflict(_) => Batch::Conflict,
        Committed::NotProposed(NotProposed::TooLarge) => Batch::TooLarge,
        Committed::NotProposed(NotProposed::Busy) => {
            tokio::time::sleep(PAUSE).await;
            Batch::Postponed
        }
        Committed::NotProposed(why) => return Err(proposal_error(&why)),
        Committed::Refused(why) => return Err(why),
        Committed::Unknown(_) => Batch::Unknown,
    })
}

impl Batch {
    /// Returns its index, or `None` if it is to be made anew. For a batch that can neither shrink nor be sent twice.
    pub(crate) fn index(self) -> Result<Option<u64>, ErrorBody> {
        match self {
            Self::Written(index) => Ok(Some(index)),
            Self::Conflict | Self::Postponed => Ok(None),
            Self::TooLarge => Err(proposal_error(&NotProposed::TooLarge)),
            Self::Unknown => Err(unknown_outcome()),
        }
    }
}

/// Commits operations in as many batches as they need, unless a watched predicate changes.
pub async fn write(space: &Space, watch: &Watch, mut ops: &[Op]) -> Result<(), ErrorBody> {
    let (mut most, mut attempts) = (MAX_FACTS, 1);
    while !ops.is_empty() {
        let size = |op: &&Op| if let Op::Assert { fact, .. } = op { fact.len() } else { 0 };
        let count = first_bytes(ops.iter().take(most), size).count();
        let draft = watch.draft(space, ops[..count].to_vec()).await?.map_err(disturbed)?;
        match commit(space, draft).await? {
            Batch::TooLarge if count > 1 => most = count / 2,
            Batch::Conflict | Batch::Postponed if attempts < MAX_ATTEMPTS => attempts += 1,
            ended => {
                ended.index()?.ok_or_else(|| disturbed("facts"))?;
                (ops, attempts) = (&ops[count..], 1);
            }
        }
    }
    Ok(())
}

/// Returns the next facts of a predicate as they are stored, each with its clause order and the index of its write.
pub async fn read(
    space: &Space,
    of: &Indicator,
    after: Option<i64>,
) -> Result<Vec<(i64, u64, Bytes)>, ErrorBody> {
    let of = of.clone();
    let look = space.read_state(move |state| {
        let facts = state.kb().predicate(&of).into_iter().flat_map(|it| it.facts_after(after));
        let facts = facts.map(|(order, fact)| (order, fact.id.index, fact.bytes));
        first_bytes(facts.take(MAX_FACTS), |(.., bytes)| bytes.len()).collect()
    });
    look.await.ok_or_else(stopping)
}

/// Returns items up to the one that reaches [`MAX_BYTES`].
fn first_bytes<T>(
    all: impl Iterator<Item = T>,
    size: impl Fn(&T) -> usize,
) -> impl Iterator<Item = T> {
    let mut bytes = 0;
    all.take_while(move |it| {
        let has_room = bytes < MAX_BYTES;
        bytes += size(it);
        has_room
    })
}
