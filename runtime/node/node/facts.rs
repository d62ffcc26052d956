//! Reads facts from the state of a space, without an engine.

use super::{Node, stopping_error};
use bytes::Bytes;
use std::sync::Arc;
use synod_api::{ErrorBody, FactInfo, Facts, FactsRequest, error, json};
use synod_core::apply::{Goal, ReadError};
use synod_core::term::Term;
use synod_space::{Reading, Space};
use tokio::task::spawn_blocking;

/// Maximum, and default, number of facts in a reply.
const MAX_FACTS: usize = 10_000;
/// Maximum encoded size of the facts in a reply. The first fact may be larger.
const MAX_BYTES: usize = 4 << 20;
/// Maximum number of concurrent reads, since each takes time of the thread that applies commands.
pub(super) const MAX_READERS: usize = 8;
/// More facts are formatted in a blocking task.
const MAX_INLINE: usize = 64;

impl Node {
    /// Returns the facts that match a pattern.
    pub async fn facts(&self, request: FactsRequest, pattern: Term) -> Result<Facts, ErrorBody> {
        let space = self.space(request.space.as_deref())?;
        let goal = Goal::new(pattern).map_err(|e| error("bad_request", e.to_string()))?;
        let reading = if request.local { Reading::Own } else { Reading::Newest };
        space.check_reads(reading).map_err(|why| why.body())?;
        reach(&space, request.min_index, request.local).await?;
        let wanted = request.limit.and_then(|limit| usize::try_from(limit).ok());
        let max = wanted.unwrap_or(MAX_FACTS).min(MAX_FACTS);
        let _permit = self.0.fact_readers.acquire().await.map_err(|_| stopping_error())?;
        let subjects = Arc::clone(space.subjects());
        let read = space.read_state_mut(move |state| {
            // Keys and declarations change with the state, so they are taken together with it.
            let goal = if subjects.is_used() { goal.opened_by(&subjects.get()) } else { goal };
            state.read(&goal, max, MAX_BYTES)
        });
        let found = read.await.ok_or_else(stopping_error)?.map_err(|e| match e {
            ReadError::Scan(_) => error("too_large", e.to_string()),
            e => error("bad_request", e.to_string()),
        })?;
        let infos = |facts: Vec<Bytes>| facts.iter().map(|fact| info(fact)).collect::<Vec<_>>();
        let facts = match found.facts.len() {
            0..=MAX_INLINE => infos(found.facts),
            _ => spawn_blocking(move || infos(found.facts)).await.map_err(|_| stopping_error())?,
        };
        let stale = space.leaderless_for().filter(|_| request.local);
        Ok(Facts {
            facts,
            more: found.more,
            is_known: found.is_known,
            similar: found.similar,
            index: found.index,
            stale_ms: stale.map(|stale| u64::try_from(stale.as_millis()).unwrap_or(u64::MAX)),
        })
    }
}

/// Waits until the state is recent enough for a read.
async fn reach(space: &Space, min_index: u64, is_local: bool) -> Result<(), ErrorBody> {
    if !is_local && space.read_index().await.is_none() {
        let text = "no leader has answered in time, so that others may have written what this node has not \
                    seen: `synod space members` shows who is connected; with local (--local) it answers \
                    from what it has";
        return Err(error("no_quorum", text));
    }
    if !space.wait_for_index(min_index).await {
        let index = space.feed().applied();
        let mut text = format!("index {min_index} was asked for, and this node is at {index}");
        if !is_local {
            text.push_str(
                ", as the leader is. If that index was acknowledged, the space has lost writes; the command line asks \
                 for it until its file is removed: cli/ID.index in the data folder, with the space's id",
            );
        }
        return Err(error("behind", text));
    }
    Ok(())
}

fn info(fact: &[u8]) -> FactInfo {
    let args = match Term::decode(fact) {
        Ok(Term::Compound(_, args)) => args.iter().map(json::of).collect(),
        _ => Vec::new(),
    };
    FactInfo { text: json::text_of(fact), args }
}
