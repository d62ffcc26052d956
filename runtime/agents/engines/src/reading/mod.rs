//! Refuses a program that would read stored terms differently than the one before it, unless it says how to read them.
//!
//! That follows from another engine, and from a `read_as` rule or the flag `double_quotes` that the program has lost. The
//! claims of agents say how their programs read, so nothing is scanned while that stays the same. Other columns may have the same
//! effect ([`declarations`]).

mod changes;
pub mod declarations;
mod stored;

use changes::Changes;
use futures_util::future::BoxFuture;
use synod_api::stopping;
use synod_api::{ErrorBody, REBUILD_SUFFIX};
use synod_context::{AgentHandle, Context};
use synod_core::apply::{Agent, State};
use synod_core::command::{Declaration, Mode};
use synod_core::kb::{Indicator, Position};
use synod_core::migration::is_same_agent;
use synod_programs::alias::prefix;
use synod_programs::annotations::{is_annotation, reading_of};
use synod_programs::{LoadError, Loaded, shapes};
use synod_prolog::reading::Reading;

/// What a program is about to read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// It solves goals.
    Facts,
    /// It runs the agent, and so also gets the events that wait in the log, as dead letters and as schedules.
    FactsAndEvents,
}

/// Checks a program against the one that the space last had for its agent.
pub fn check<'a>(
    context: &'a Context,
    handle: &'a AgentHandle,
    loaded: &'a Loaded,
    scope: Scope,
) -> BoxFuture<'a, Result<(), LoadError>> {
    Box::pin(async move {
        if !handle.definition.has_shapes() {
            return Ok(());
        }
        let checked = check_program(&context.node, handle, loaded, scope).await;
        checked.map_err(|why| LoadError::Migration(why.into()))
    })
}

async fn check_program(
    node: &str,
    handle: &AgentHandle,
    loaded: &Loaded,
    scope: Scope,
) -> Result<(), ErrorBody> {
    let (space, name) = (&handle.space, handle.definition.name.clone());
    let instance = (loaded.mode == Mode::Each).then(|| format!("{name}@{node}"));
    let mut predicates: Vec<_> = loaded.declared.iter().map(|it| it.predicate.clone()).collect();
    // Their rules read the old facts. Migrations that do not fit are refused elsewhere.
    let due = shapes::due(space, loaded).await.unwrap_or_default();
    declarations::check(space, loaded, &due).await?;
    predicates.extend(due.into_iter().map(|it| it.from));
    let now = loaded.reading.clone();
    let look = space.read_state(move |state| {
        let last = last_claim(state, &name, instance.as_deref());
        let own = last.map(|(name, agent)| (name.clone(), reading_of(state, name, agent)));
        let before = |of: &Indicator| {
            let is_own = last.is_some_and(|(_, agent)| declares(agent, of));
            let left = if is_own { None } else { reading_of_stopped(state, of) };
            let before = left.as_ref().or(own.as_ref().map(|(_, reading)| reading))?;
            now.may_differ_from(before).then(|| before.clone())
        };
        let facts: Vec<_> =
            predicates.into_iter().filter_map(|of| Some((before(&of)?, of))).collect();
        (facts, own.filter(|(_, before)| now.may_differ_from(before)))
    });
    let (facts, own) = look.await.ok_or_else(stopping)?;
    let mut changes = Changes::new(loaded.reading.clone(), loaded.events.clone());
    for (before, of) in facts {
        changes = stored::facts(space, changes, &before, of).await?;
    }
    if let Some((agent, before)) = own.filter(|_| scope == Scope::FactsAndEvents) {
        changes = stored::waiting_events(space, changes, &before, agent).await?;
    }
    changes.refusal(&handle.definition.name).map_or(Ok(()), Err)
}

/// Checks the program of a rebuild against the agent's, for the events from a position on and for the agent's facts, which
/// show what the rebuild will make of these events.
pub async fn check_new_rebuild(
    agent: &AgentHandle,
    loaded: &Loaded,
    from: Position,
) -> Result<(), ErrorBody> {
    let changes = Changes::new(loaded.reading.clone(), loaded.events.clone());
    check_rebuild(agent, changes, &loaded.declared, Some(from)).await
}

/// Checks the program that a rebuild has by now against the facts that the agent has by now.
pub async fn check_swap(agent: &AgentHandle) -> Result<(), ErrorBody> {
    let name = format!("{}{REBUILD_SUFFIX}", agent.definition.name);
    let look = agent.space.read_state(move |state| {
        let rebuild = state.agents().get(&name)?;
        Some((reading_of(state, &name, rebuild), rebuild.declared.clone()))
    });
    let Some((now, declared)) = look.await.ok_or_else(stopping)? else { return Ok(()) };
    check_rebuild(agent, Changes::new(now, None), &declared, None).await
}

async fn check_rebuild(
    agent: &AgentHandle,
    mut changes: Changes,
    declared: &[Declaration],
    events_from: Option<Position>,
) -> Result<(), ErrorBody> {
    let (space, name) = (&agent.space, &agent.definition.name);
    let of = name.clone();
    let look =
        space.read_state(move |state| Some(reading_of(state, &of, state.agents().get(&of)?)));
    let before = look.await.ok_or_else(stopping)?.filter(|it| changes.now.may_differ_from(it));
    let Some(before) = before else { return Ok(()) };
    let prefix = prefix(name);
    for stored in declared.iter().map(|it| &it.predicate).filter(|it| !is_annotation(it)) {
        let known = stored.name.strip_prefix(&*prefix).unwrap_or(&stored.name);
        changes =
            stored::facts(space, changes, &before, Indicator::new(known, stored.arity)).await?;
    }
    if let Some(from) = events_from {
        changes = stored::logged_events(space, changes, &before, from).await?;
    }
    changes.refusal(name).map_or(Ok(()), Err)
}

/// Returns the claim that a program follows: that of its own instance, since instances switch one by one, or else the
/// newest one of its agent.
fn last_claim<'a>(
    state: &'a State,
    name: &str,
    instance: Option<&str>,
) -> Option<(&'a String, &'a Agent)> {
    let known = instance.filter(|it| state.agents().contains_key(*it));
    let claims = state.agents().iter().filter(|(other, _)| {
        let is_own = known.is_none_or(|it| *other == it || *other == name);
        is_own && is_same_agent(other, name) && !other.contains('#')
    });
    claims.max_by_key(|(_, agent)| agent.epoch)
}

/// Returns how a predicate was last read, if all agents that declare it are stopped. A program that takes their facts over
/// under another name is their successor.
fn reading_of_stopped(state: &State, of: &Indicator) -> Option<Reading> {
    let all = || {
        let agents = state.agents().iter();
        agents.filter(|(name, it)| !name.ends_with(REBUILD_SUFFIX) && declares(it, of))
    };
    let (name, last) = all().max_by_key(|(_, it)| it.epoch)?;
    all().all(|(_, it)| it.holder.is_none()).then(|| reading_of(state, name, last))
}

fn declares(agent: &Agent, of: &Indicator) -> bool {
    agent.declared.iter().any(|it| it.predicate == *of)
}
