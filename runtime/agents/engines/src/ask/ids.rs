//! The ids of `new_id/1`. A node reserves a block of them by a command that reads and writes nothing, and so cannot conflict:
//! the index of that command names the block, and no other command has that index.
//!
//! After a restore or a recovery, the lost commands have had those indexes, and other systems may know their ids. There the
//! time names the block, and a fact keeps two nodes from taking the same one.

use std::ops::Range;
use synod_core::command::Op;
use synod_core::kb::{End, Indicator, key};
use synod_core::runs::{FIRST_UNSTORED_ID, NEXT_ID};
use synod_core::transaction::Draft;
use synod_programs::errors::{not_newest, resource_error_term};
use synod_space::{Committed, Space, commit_draft};
use synod_term::{Term, shape};

/// The ids of one block.
const BLOCK_IDS: u64 = 1000;
/// The commands or milliseconds after which the rest of a block is given up, so that the ids of all nodes roughly ascend together.
const MAX_BLOCK_AGE: u64 = 10_000;
/// No index comes near the blocks that are named by a time in microseconds.
const FIRST_TIMED_ID: u64 = 1_000_000_000_000_000;

/// Returns `ids(First, End)` with at least one and at most `wanted` unused ids.
pub(super) async fn lease(space: &Space, wanted: u64) -> Result<Term, Term> {
    let mut left = space.unused_ids().lock().await;
    let now =
        if left.start < FIRST_TIMED_ID { space.feed().applied() } else { space.time() / BLOCK_IDS };
    if left.is_empty() || left.start / BLOCK_IDS + MAX_BLOCK_AGE < now {
        *left = if space.may_reuse_indexes() {
            reserve_by_time(space).await?
        } else {
            reserve(space).await?
        };
    }
    let first = left.start;
    left.start = left.end.min(first + wanted.clamp(1, BLOCK_IDS));
    Ok(Term::structure("ids", [first, left.start].map(Term::integer)))
}

async fn reserve(space: &Space) -> Result<Range<u64>, Term> {
    let draft = Draft { version: space.feed().applied(), reads: Vec::new(), ops: Vec::new() };
    match commit_draft(space, &[], draft).await {
        Committed::At(index) => block(index.saturating_mul(BLOCK_IDS)),
        other => Err(refusal(space, other)),
    }
}

async fn reserve_by_time(space: &Space) -> Result<Range<u64>, Term> {
    loop {
        let now = space.time().max(FIRST_TIMED_ID);
        let look = space.read_state(move |state| {
            let of = Indicator::new(NEXT_ID, 1);
            let old = state.kb().predicate(&of).and_then(|it| it.facts_after(None).next());
            let next = old.as_ref().and_then(|(_, it)| {
                match Term::decode(shape::argument(&it.bytes, 1)?) {
                    Ok(Term::Integer(next)) => u64::try_from(next).ok(),
                    _ => None,
                }
            });
            let first = next.unwrap_or(0).max(now);
            let fact =
                Term::structure(NEXT_ID, [Term::integer(first + BLOCK_IDS)]).encode().ok()?;
            let removal = old.map(|(order, _)| Op::Retract { predicate: of.clone(), order });
            let ops = removal.into_iter().chain([Op::Assert { end: End::Last, fact: fact.into() }]);
            Some((
                first,
                Draft {
                    version: state.index(),
                    reads: vec![key::whole(&of).0],
                    ops: ops.collect(),
                },
            ))
        });
        let (first, draft) = look.await.flatten().ok_or_else(|| not_newest(space))?;
        match commit_draft(space, &[], draft).await {
            Committed::At(_) => return block(first),
            // Another node has taken a block meanwhile.
            Committed::Conflict(_) => {}
            other => return Err(refusal(space, other)),
        }
    }
}

fn block(first: u64) -> Result<Range<u64>, Term> {
    let end = first.saturating_add(BLOCK_IDS);
    if end <= FIRST_UNSTORED_ID { Ok(first..end) } else { Err(resource_error_term("ids")) }
}

fn refusal(space: &Space, committed: Committed) -> Term {
    match committed {
        Committed::Refused(why) => resource_error_term(&why.message),
        _ => not_newest(space),
    }
}
