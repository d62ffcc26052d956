//! The facts of an agent and of its rebuild at one moment, if possible one at which both have handled the same events.

use crate::stopping;
use bytes::Bytes;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_api::ErrorBody;
use synod_core::apply::{Change, State};
use synod_core::kb::{Indicator, Position};
use synod_space::Space;
use tokio::time::sleep;

/// For how long such a moment is waited for, and how often it is looked for.
const TIMEOUT: Duration = Duration::from_secs(1);
const INTERVAL: Duration = Duration::from_millis(3);
/// With more commands between them, one of the two is not about to catch up, and its lag is shown.
const MAX_DISTANCE: u64 = 1000;

pub(super) struct Moment {
    /// For each pair of predicates, the facts of both in their order.
    pub(super) facts: Vec<[Vec<Bytes>; 2]>,
    /// Whether one of the two was a few events ahead.
    pub(super) is_apart: bool,
}

/// `names` are those of the agent and its rebuild, and `pairs` their predicates.
pub(super) async fn read(
    space: &Space,
    names: [String; 2],
    pairs: Vec<[Indicator; 2]>,
) -> Result<Moment, ErrorBody> {
    let (asked, since) = (Arc::new((names, pairs)), Instant::now());
    loop {
        let (asked, here, may_wait) =
            (Arc::clone(&asked), space.clone(), since.elapsed() < TIMEOUT);
        let look = space.read_state(move |state| {
            let (names, pairs) = &*asked;
            let is_apart = are_apart(&here, state, names);
            let of_pair = |pair: &[Indicator; 2]| pair.each_ref().map(|of| facts_of(state, of));
            let moment = || Moment { facts: pairs.iter().map(of_pair).collect(), is_apart };
            (!is_apart || !may_wait).then(moment)
        });
        match look.await.ok_or_else(stopping)? {
            Some(moment) => return Ok(moment),
            None => sleep(INTERVAL).await,
        }
    }
}

fn facts_of(state: &State, predicate: &Indicator) -> Vec<Bytes> {
    let facts = state.kb().predicate(predicate).into_iter().flat_map(|of| of.facts_after(None));
    facts.map(|(_, fact)| fact.bytes.clone()).collect()
}

/// Whether there is an event between the cursors of two agents that run close to each other.
fn are_apart(space: &Space, state: &State, names: &[String; 2]) -> bool {
    let cursor =
        |name| state.agents().get(name).filter(|it| it.holder.is_some()).map(|it| it.cursor);
    let [Some(one), Some(other)] = names.each_ref().map(cursor) else { return false };
    let between = one.min(other)..one.max(other);
    let has_event = |change: &Change| {
        change.effects.iter().any(|(n, effect)| {
            effect.is_trigger() && between.contains(&Position { index: change.index, n: *n })
        })
    };
    state.index().saturating_sub(between.start.index) <= MAX_DISTANCE
        && space.feed().any_after(between.start.index.saturating_sub(1), has_event) == Some(true)
}
