//! The ids of `new_id/1`. A node reserves a block of them by a command that reads and writes nothing, and so cannot conflict:
//! the index of that command names the block, and no other command has that index.

use crate::errors::{not_newest, resource_error_term};
use std::ops::Range;
use synod_core::runs::FIRST_UNSTORED_ID;
use synod_core::transaction::Draft;
use synod_space::{Committed, Space, commit_draft};
use synod_term::Term;

/// The ids of one block.
const BLOCK_IDS: u64 = 1000;
/// The commands after which the rest of a block is given up, so that the ids of all nodes roughly ascend together.
const MAX_BLOCK_AGE: u64 = 10_000;

/// Returns `ids(First, End)` with at least one and at most `wanted` unused ids.
pub(super) async fn lease(space: &Space, wanted: u64) -> Result<Term, Term> {
    let mut left = space.unused_ids().lock().await;
    if left.is_empty() || left.start / BLOCK_IDS + MAX_BLOCK_AGE < space.feed().applied() {
        *left = reserve(space).await?;
    }
    let first = left.start;
    left.start = left.end.min(first + wanted.clamp(1, BLOCK_IDS));
    Ok(Term::structure("ids", [first, left.start].map(Term::integer)))
}

async fn reserve(space: &Space) -> Result<Range<u64>, Term> {
    let draft = Draft { version: space.feed().applied(), reads: Vec::new(), ops: Vec::new() };
    match commit_draft(space, &[], draft).await {
        Committed::At(index) if index < FIRST_UNSTORED_ID / BLOCK_IDS => {
            Ok(index * BLOCK_IDS..(index + 1) * BLOCK_IDS)
        }
        Committed::At(_) => Err(resource_error_term("ids")),
        Committed::Refused(why) => Err(resource_error_term(&why.message)),
        _ => Err(not_newest(space)),
    }
}
