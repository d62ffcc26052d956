//! The predicates whose facts an agent and its rebuild exchange, and those that they leave to others.

use std::collections::BTreeSet;
use synod_api::stopping;
use synod_api::{ErrorBody, REBUILD_SUFFIX};
use synod_bulk::staging::{Pair, Stage};
use synod_core::apply::State;
use synod_core::kb::Indicator;
use synod_core::migration;
use synod_programs::annotations::is_annotation;
use synod_programs::definition::Definition;
use synod_programs::outside_answers;
use synod_space::Space;

/// Returns the predicates that an agent has declared, by their names in the space.
pub(super) fn declared<'a>(state: &'a State, agent: &str) -> BTreeSet<&'a Indicator> {
    let all = state.agents().get(agent).into_iter().flat_map(|known| &known.declared);
    all.map(|declared| &declared.predicate).filter(|it| !is_annotation(it)).collect()
}

/// Returns the predicates that other agents of a space declare, and that of the answers which all of them keep, as `name/arity`.
pub(super) async fn shared(space: &Space, agent: &str) -> Result<Vec<String>, ErrorBody> {
    let (own, rebuild) = (agent.to_owned(), format!("{agent}{REBUILD_SUFFIX}"));
    let look = space.read_state(move |state| {
        let others = state.agents().keys().filter(|name| **name != own && **name != rebuild);
        let answers = outside_answers::predicate();
        let all: BTreeSet<&Indicator> =
            others.flat_map(|name| declared(state, name)).chain([&answers]).collect();
        all.into_iter().map(Indicator::to_string).collect()
    });
    look.await.ok_or_else(stopping)
}

/// Returns those among the shared predicates that the rebuild of an agent declares.
pub(super) async fn declared_among(
    space: &Space,
    agent: &str,
    mut shared: Vec<String>,
) -> Result<Vec<String>, ErrorBody> {
    let rebuild = format!("{agent}{REBUILD_SUFFIX}");
    let look = space.read_state(move |state| {
        let own: Vec<String> = declared(state, &rebuild).iter().map(|of| of.to_string()).collect();
        shared.retain(|of| own.contains(of) && *of != outside_answers::predicate().to_string());
        shared
    });
    look.await.ok_or_else(stopping)
}

/// Returns the predicates that were shared when a rebuild began.
pub(super) fn shared_by(rebuild: &Definition) -> Vec<String> {
    rebuild.options.rebuild.as_ref().map(|of| of.shared.clone()).unwrap_or_default()
}

/// Returns the predicates that an agent and its rebuild exchange. Those that only the agent declares are among them, since
/// its program looks for their facts among the rebuild's on the way back. Names that an earlier rebuild has left are not.
pub(super) async fn pairs(
    space: &Space,
    agent: &str,
    shared: Vec<String>,
) -> Result<Vec<Pair>, ErrorBody> {
    let (agent, stage) = (agent.to_owned(), Stage::of_rebuild(agent));
    let look = space.read_state(move |state| {
        let filled = state.kb().predicates().filter(|(_, facts)| !facts.is_empty());
        let rebuild = declared(state, &format!("{agent}{REBUILD_SUFFIX}"));
        let of_rebuild = filled
            .map(|(stored, _)| stored)
            .chain(rebuild)
            .filter_map(|stored| stage.known(stored));
        let of_agent = declared(state, &agent).into_iter();
        let of_agent = of_agent.filter(|known| !shared.contains(&known.to_string()));
        let mut all: BTreeSet<Indicator> = of_rebuild.chain(of_agent.cloned()).collect();
        let marks =
            all.iter().map(migration::marks).filter(|of| state.kb().predicate(of).is_some());
        all.extend(marks.collect::<Vec<_>>());
        all.iter().map(|known| stage.pair(known)).collect()
    });
    look.await.ok_or_else(stopping)
}

/// Returns the predicates whose facts the swap with a rebuild replaces.
pub(super) async fn replaced(
    space: &Space,
    agent: &str,
    rebuild: &Definition,
) -> Result<Vec<Indicator>, ErrorBody> {
    Ok(pairs(space, agent, shared_by(rebuild)).await?.into_iter().map(|(known, _)| known).collect())
}
