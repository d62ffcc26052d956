//! The ids of `new_id/1`. A node reserves a block of them by a command that writes nothing, and so conflicts with no other
//! such command: its index names the block, and no other command has that index.
//!
//! Where the indexes will not do, a fact counts the blocks, and keeps two nodes from taking the same one. After a restore or a
//! recovery, the lost commands have had those indexes, and other systems may know their ids, so the count goes on from the time.
//! It also passes over the integers that imports have brought.

use std::ops::Range;
use synod_bulk::import::magnitudes::{self, BLOCK_IDS, FIRST_TIMED_ID, Magnitudes};
use synod_core::apply::State;
use synod_core::command::Op;
use synod_core::kb::{End, Indicator, key};
use synod_core::level::Level;
use synod_core::runs::{FIRST_UNSTORED_ID, NEXT_ID};
use synod_core::transaction::Draft;
use synod_programs::errors::{not_newest, resource_error_term};
use synod_space::{Committed, Space, commit_draft};
use synod_term::cbor::Reader;
use synod_term::{Term, shape};

/// The blocks or milliseconds after which the rest of a block is given up, so that the ids of all nodes roughly ascend together.
const MAX_BLOCK_AGE: u64 = 10_000;

/// What a space says about its next ids.
struct Seen {
    index: u64,
    /// The clause order and the value of the fact that counts.
    count: Option<(i64, u64)>,
    imported: Magnitudes,
    has_old_imports: bool,
}

impl Seen {
    fn of(state: &State) -> Self {
        let fact = state.kb().predicate(&counter()).and_then(|it| it.facts_after(None).next());
        let count = fact.map(|(order, it)| {
            let next = shape::argument(&it.bytes, 1).and_then(|it| Reader::new(it).uint().ok());
            (order, next.unwrap_or(0))
        });
        // An older member would go on with the indexes, and so come to the blocks of the count.
        let imported = match state.level() >= Level::FIFTH {
            true => Magnitudes::noted(state.kb()),
            false => Magnitudes::default(),
        };
        Self {
            index: state.index(),
            count,
            imported,
            has_old_imports: magnitudes::has_old_imports(state.kb()),
        }
    }

    /// The lowest id that no block can have yet.
    fn next(&self) -> u64 {
        (self.index + 1).saturating_mul(BLOCK_IDS).max(self.count.map_or(0, |it| it.1))
    }

    fn is_free(&self, first: u64) -> bool {
        self.imported.first_free(first) == first
    }
}

fn counter() -> Indicator {
    Indicator::new(NEXT_ID, 1)
}

/// Returns `ids(First, End)` with at least one and at most `wanted` unused ids.
pub(super) async fn lease(space: &Space, wanted: u64) -> Result<Term, Term> {
    let mut left = space.unused_ids().lock().await;
    loop {
        let seen = space.read_state(Seen::of).await.ok_or_else(|| not_newest(space))?;
        if seen.has_old_imports && (space.is_alone() || space.level() >= Level::FIFTH) {
            magnitudes::note_old_imports(space).await.map_err(|_| not_newest(space))?;
            continue;
        }
        let now = seen.next().max(if left.start < FIRST_TIMED_ID { 0 } else { space.time() });
        let is_old = left.start + MAX_BLOCK_AGE * BLOCK_IDS < now;
        // An import may have come since the block was reserved.
        if !left.is_empty() && !is_old && seen.is_free(left.end - BLOCK_IDS) {
            break;
        }
        *left = reserve(space, &seen).await?;
        if !left.is_empty() && seen.is_free(left.start) {
            break;
        }
    }
    let first = left.start;
    left.start = left.end.min(first + wanted.clamp(1, BLOCK_IDS));
    Ok(Term::structure("ids", [first, left.start].map(Term::integer)))
}

/// Returns a block, or no ids if it has to be tried again.
async fn reserve(space: &Space, seen: &Seen) -> Result<Range<u64>, Term> {
    let by_time = space.may_reuse_indexes().then(|| space.time().max(FIRST_TIMED_ID));
    let first = seen.imported.first_free(seen.next().max(by_time.unwrap_or(0)));
    let mut ops = Vec::new();
    if seen.count.is_some() || first != seen.next() {
        let fact = Term::structure(NEXT_ID, [Term::integer(first + BLOCK_IDS)]).encode();
        ops.extend(seen.count.map(|(order, _)| Op::Retract { predicate: counter(), order }));
        ops.push(Op::Assert { end: End::Last, fact: fact.unwrap_or_default().into() });
    }
    let is_counted = !ops.is_empty();
    let draft = Draft { version: seen.index, reads: vec![key::whole(&counter()).0], ops };
    match commit_draft(space, &[], draft).await {
        Committed::At(index) if !is_counted => block(index.saturating_mul(BLOCK_IDS)),
        Committed::At(index) if seen.count.is_some() || first > index * BLOCK_IDS => block(first),
        // Another node has taken a block meanwhile, or could take this one by its index until the count began.
        Committed::At(_) | Committed::Conflict(_) => Ok(Range::default()),
        other => Err(refusal(space, other)),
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
