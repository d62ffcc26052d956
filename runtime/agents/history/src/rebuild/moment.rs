//! The facts of an agent and of its rebuild after the same commands. The rebuild follows the agent, and under load it is
//! always a little behind.

use bytes::Bytes;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_agent_core::history::Progress;
use synod_api::stopping;
use synod_api::{ErrorBody, REBUILD_SUFFIX};
use synod_context::AgentHandle;
use synod_context::agent::status::Status;
use synod_core::apply::{Change, Effect, State};
use synod_core::kb::{Indicator, Position};
use synod_space::Space;
use tokio::time::sleep;

/// For how long a good moment is waited for, and how often it is looked for.
const TIMEOUT: Duration = Duration::from_secs(1);
const INTERVAL: Duration = Duration::from_millis(3);
/// With more commands between them, the rebuild is not about to catch up, and its lag is shown.
const MAX_DISTANCE: u64 = 1000;

pub(super) struct Moment {
    /// For each pair of predicates, the facts of both in their order.
    pub(super) facts: Vec<[Vec<Bytes>; 2]>,
    /// Whether the agent's facts are those after further commands.
    pub(super) is_apart: bool,
}

/// Reads the facts of these predicates of an agent and its rebuild.
pub(super) async fn read(
    agent: &AgentHandle,
    rebuild: Option<&AgentHandle>,
    pairs: Vec<[Indicator; 2]>,
) -> Result<Moment, ErrorBody> {
    let known: Vec<Indicator> = pairs.iter().map(|[known, _]| known.clone()).collect();
    let look = move |state: &State, next: Option<Position>, may_wait: bool| {
        // The writes of a command cannot be taken back in part.
        let is_apart = next.is_some_and(|it| it.n > 0);
        let of_pair = |pair: &[Indicator; 2]| pair.each_ref().map(|of| facts_of(state, of));
        let ahead = next.map(|it| it.index..=state.index());
        (!is_apart || !may_wait).then(|| (pairs.iter().map(of_pair).collect(), ahead, is_apart))
    };
    let status = rebuild.map(|it| &it.status);
    let (mut facts, ahead, mut is_apart): (Vec<_>, _, _) =
        look_until(&agent.space, &agent.definition.name, status, look).await?;
    if let Some(ahead) = ahead.filter(|it| !it.is_empty()) {
        let own = known.iter().zip(facts.iter_mut().map(|[own, _]| own)).collect();
        is_apart |= take_back(&agent.space, ahead, own).await.is_none();
    }
    let facts = facts.into_iter().map(|both| both.map(|it| it.into_values().collect())).collect();
    Ok(Moment { facts, is_apart })
}

/// Undoes what some commands have done to facts, if the feed still has them.
async fn take_back(
    space: &Space,
    commands: RangeInclusive<u64>,
    mut facts: BTreeMap<&Indicator, &mut BTreeMap<i64, Bytes>>,
) -> Option<()> {
    space.wait_for_index(*commands.end()).await;
    let changes = space.feed().changes_after(commands.start() - 1, usize::MAX)?.changes;
    let changes = changes.iter().filter(|it| commands.contains(&it.index));
    for (_, effect) in changes.flat_map(|it| &it.effects).rev() {
        match effect {
            Effect::Asserted { predicate, order, .. } => {
                facts.get_mut(predicate).and_then(|it| it.remove(order));
            }
            Effect::Retracted { predicate, order, fact } => {
                facts.get_mut(predicate).and_then(|it| it.insert(*order, fact.clone()));
            }
            Effect::Emitted { .. } | Effect::Noted { .. } => {}
        }
    }
    Some(())
}

/// Calls `look` when a rebuild has repeated all that was written, or after a while. Without the rebuild's status both have
/// stopped, and it is called at once.
pub(super) async fn when_level<T: Send + 'static>(
    space: &Space,
    agent: &str,
    status: Option<&Arc<Status>>,
    look: impl Fn(&State) -> T + Send + Sync + 'static,
) -> Result<T, ErrorBody> {
    let (here, rebuild) = (space.clone(), format!("{agent}{REBUILD_SUFFIX}"));
    let look = move |state: &State, next: Option<Position>, may_wait: bool| {
        let is_ahead = |change: &Change| {
            !change.is_by(&rebuild) && change.effects.iter().any(|(_, it)| !it.is_trigger())
        };
        let is_apart = next.and_then(|it| here.feed().any_after(it.index - 1, is_ahead));
        (is_apart != Some(true) || !may_wait).then(|| look(state))
    };
    look_until(space, agent, status, look).await
}

/// Calls `look` until it has a result, with the next step of a rebuild that is near, and whether there is time to wait.
async fn look_until<T: Send + 'static>(
    space: &Space,
    agent: &str,
    status: Option<&Arc<Status>>,
    look: impl Fn(&State, Option<Position>, bool) -> Option<T> + Send + Sync + 'static,
) -> Result<T, ErrorBody> {
    let (look, since) = (Arc::new(look), Instant::now());
    loop {
        let (look, agent) = (Arc::clone(&look), agent.to_owned());
        let handled = status.filter(|it| it.is_running()).map(|it| it.handled_index());
        let may_wait = since.elapsed() < TIMEOUT;
        let found = space.read_state(move |state| {
            let stored = Progress::of(state, &agent).unwrap_or_default().0.next;
            let next = handled.map(|index| stored.max(Position { index: index + 1, n: 0 }));
            look(state, next.filter(|it| state.index() < it.index + MAX_DISTANCE), may_wait)
        });
        match found.await.ok_or_else(stopping)? {
            Some(found) => return Ok(found),
            None => sleep(INTERVAL).await,
        }
    }
}

fn facts_of(state: &State, predicate: &Indicator) -> BTreeMap<i64, Bytes> {
    let facts = state.kb().predicate(predicate).into_iter().flat_map(|of| of.facts_after(None));
    facts.map(|(order, fact)| (order, fact.bytes.clone())).collect()
}
