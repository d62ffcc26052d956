//! Where the agents of a space stand, by its state and by what this node knows of them.

use super::verdict::{Handler, agent_of, has_name};
use synod_agent_core::partitions::Router;
use synod_api::{REBUILD_SUFFIX, TOPLEVEL_AGENT};
use synod_context::Context;
use synod_context::agent::status::State;
use synod_core::apply::{self, Partitioning};
use synod_core::command::whole_name;
use synod_core::kb::Position;
use synod_core::registry::Registry;
use synod_programs::annotations::filter_of;
use synod_programs::deployment::{Seen, is_retired};
use synod_space::Space;

/// Returns the index of the state and its agents, with their letters from an index on. `None` if the space is closed.
pub(super) async fn read(
    context: &Context,
    space: &Space,
    from: u64,
) -> Option<(u64, Vec<Handler>)> {
    // Read before the state, which has an agent by the time that it is no longer expected.
    let expected = context.expected.of(space);
    let look = space.read_state(move |state| {
        let agents =
            state.agents().iter().filter(|(name, _)| !agent_of(name).ends_with(REBUILD_SUFFIX));
        let agents = agents.filter(|(name, it)| !is_retired(state, name, it));
        let agents = agents.filter(|(name, _)| whole_name(name) == *name).map(|(name, agent)| {
            let letters = agent.letters.range(Position { index: from, n: 0 }..);
            let cursor = state.cursor_of(name).unwrap_or(agent.cursor);
            // A new agent goes back to the events that were committed while it started.
            let earliest = letters.clone().next().map_or(cursor, |(at, _)| cursor.min(*at));
            let handler = Handler {
                name: name.clone(),
                since: agent.first_epoch().unwrap_or(0).min(earliest.index.saturating_sub(1)),
                cursor,
                filter: filter_of(state, name),
                letters: letters.map(|(at, letter)| (*at, letter.reason.clone())).collect(),
                ..Handler::default()
            };
            (handler, agent.holder.clone(), agent.partitioning.clone())
        });
        (state.index(), agents.collect::<Vec<_>>(), coming(state, expected, from))
    });
    let (index, agents, coming) = look.await?;
    let known = |(handler, holder, of)| as_known_here(context, space, handler, holder, of);
    Some((index, agents.into_iter().filter_map(known).chain(coming).collect()))
}

/// Returns the new agents that are being started on this node or deployed, and may yet go back to the index `from`.
pub(super) fn coming(
    state: &apply::State,
    expected: Vec<(String, u64)>,
    from: u64,
) -> Vec<Handler> {
    let is_new = |name: &str| {
        let mut instances = state.agents().iter().filter(|(known, _)| has_name(known, name));
        instances.all(|(known, it)| it.epoch > from && !state.has_begun(known))
    };
    let deployed = Registry::Deployments.entries(state.kb()).into_iter();
    let deployed = deployed.filter(|it| is_new(&it.key)).filter_map(|it| {
        let begun = Seen::of(state, &it.key).deployment.target(true)?.begun?;
        Some((it.key, begun))
    });
    let started = expected.into_iter().filter(|(name, _)| is_new(name));
    let all = started.chain(deployed).filter(|(name, _)| !name.ends_with(REBUILD_SUFFIX));
    all.map(|(name, since)| Handler { name, since, ..Handler::default() }).collect()
}

/// `None` for the agent of a toplevel that has ended.
fn as_known_here(
    context: &Context,
    space: &Space,
    mut handler: Handler,
    holder: Option<String>,
    partitioning: Partitioning,
) -> Option<Handler> {
    for why in handler.letters.values_mut() {
        *why = space.subjects().open_text(why).unwrap_or_else(|| "forgotten".to_owned());
        // A sender need not have the right to see rules and values.
        why.truncate(synod_agent_core::reason_and_place(why).0.len());
    }
    let here = context.agent(agent_of(&handler.name)).filter(|it| it.space.is(space));
    if let Some(agent) =
        here.as_ref().filter(|it| partitioning.layout.count > 0 && it.status.is_alive())
    {
        let mut paused = agent.partitions.paused();
        paused.extend(agent.status.is_paused().then_some(0));
        handler.paused = (!paused.is_empty()).then(|| (Router::new(partitioning), paused));
        return Some(handler);
    }
    let is_member =
        |node: &String| space.membership().members().values().any(|it| it.node == *node);
    if holder.is_some_and(|node| node != context.node && is_member(&node)) {
        return Some(handler);
    }
    let stem = handler.name.trim_end_matches(|c: char| c.is_ascii_digit() || c == '-');
    handler.halt = match here.as_ref().map(|it| it.status.state()) {
        None if stem == TOPLEVEL_AGENT => return None,
        None | Some(State::Failed | State::Stopped) => Some("does not run"),
        Some(State::Paused) => Some("is paused"),
        Some(_) => None,
    };
    Some(handler)
}
