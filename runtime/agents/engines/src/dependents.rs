//! What a new version of an agent or a module takes away from those who use it.
//!
//! Users are found in the texts that this node has, and by the claims of those that import all exports. One that is missed
//! loses nothing: an event whose handler calls what is gone becomes a dead letter.

use std::collections::{BTreeMap, BTreeSet};
use synod_api::EngineKind;
use synod_context::agent::exports::Exports;
use synod_context::{Context, deployed};
use synod_core::module_text;
use synod_programs::annotations::{exports_of, imports_of};
use synod_programs::deployment::Seen;
use synod_prolog::frame::Export;
use synod_prolog::lint::uses;
use synod_space::Space;

const LETTERS: &str = "Events that need it become dead letters";

/// Returns a sentence for each export and each output that an agent has, and that its new program lacks.
pub(crate) async fn of_exports(
    context: &Context,
    space: &Space,
    agent: &str,
    new: &[Export],
) -> Vec<String> {
    // Such a program restricts no calls.
    if new.is_empty() {
        return Vec::new();
    }
    let name = agent.to_owned();
    let claimed = space.read_state(move |state| exports_of(state, &name)).await.flatten();
    let mut gone = claimed.unwrap_or_default();
    gone.retain(|it| it != "true/0" && new.iter().all(|new| new.predicate != *it));
    let programs = if gone.is_empty() { BTreeMap::new() } else { programs(context, space).await };
    let mut all = Vec::new();
    for predicate in gone {
        let mut users = importers(space, agent, &programs, &predicate).await;
        let is_user =
            |texts: &[String]| uses::names(texts, agent) && uses::calls(texts, &predicate);
        users.extend(programs.iter().filter(|it| is_user(it.1)).map(|it| it.0.clone()));
        users.remove(agent);
        all.push(match Vec::from_iter(users).join(", ") {
            users if users.is_empty() => format!("{predicate} is no longer exported"),
            users => {
                format!("{predicate} is no longer exported, but is used by {users}. {LETTERS}")
            }
        });
    }
    let before = context.agent(agent).filter(|it| it.space.is(space)).map(|it| it.status.routes());
    let after = Exports::of(new.to_vec(), &Exports::default());
    for (old, _) in before.iter().flat_map(|it| &it.routes) {
        let Some((new, _)) = after.route(&old.name) else { continue };
        let gone = old.lost_outputs(new).into_iter();
        all.extend(gone.map(|it| format!("{} no longer has the output {it}", old.name)));
    }
    all
}

/// Returns a warning for each predicate that a module's new text no longer exports, and that its `loaders` use.
pub async fn of_module(
    context: &Context,
    space: &Space,
    module: &str,
    text: &str,
    loaders: &[(String, EngineKind)],
) -> Vec<String> {
    let name = module.to_owned();
    let old = space.read_state(move |state| Some(state.modules().get(&name)?.text.clone()));
    let (old, new) = (old.await.flatten().unwrap_or_default(), uses::exported_by(text));
    let gone: Vec<_> = uses::exported_by(&old).into_iter().filter(|it| !new.contains(it)).collect();
    if gone.is_empty() {
        return Vec::new();
    }
    let programs = programs(context, space).await;
    let warnings = gone.into_iter().filter_map(|predicate| {
        // A program that does not name the module has it from another one, which may call anything.
        let may_call = |it: &Vec<String>| !uses::names(it, module) || uses::calls(it, &predicate);
        let users = loaders.iter().map(|it| base_name(&it.0));
        let users: BTreeSet<_> =
            users.filter(|it| programs.get(*it).is_none_or(may_call)).collect();
        let users = Some(Vec::from_iter(users).join(", ")).filter(|it| !it.is_empty())?;
        Some(format!(
            "{predicate} is no longer exported, but may be used by {users}. {LETTERS}; `synod \
             module revert {module}` brings it back"
        ))
    });
    warnings.collect()
}

/// Returns the running agents that have imported a predicate with all others, and whose texts are not at hand.
async fn importers(
    space: &Space,
    callee: &str,
    programs: &BTreeMap<String, Vec<String>>,
    predicate: &str,
) -> BTreeSet<String> {
    let (callee, predicate) = (callee.to_owned(), predicate.to_owned());
    let look = space.read_state(move |state| {
        let held = state.agents().iter().filter(|it| it.1.holder.is_some());
        let has_it = |it: &&str| {
            imports_of(state, it, None, &callee).is_some_and(|it| it.contains(&predicate))
        };
        held.map(|it| base_name(it.0)).filter(has_it).map(str::to_owned).collect::<Vec<_>>()
    });
    look.await.into_iter().flatten().filter(|it| !programs.contains_key(it)).collect()
}

/// Returns the texts of the agents that are deployed in a space, or run on this node.
async fn programs(context: &Context, space: &Space) -> BTreeMap<String, Vec<String>> {
    let look = space.read_state(|state| {
        let names: BTreeSet<_> = state.agents().keys().map(|it| base_name(it)).collect();
        let current =
            |it: &str| Some((it.to_owned(), Seen::of(state, it).deployment.current()?.clone()));
        names.into_iter().filter_map(current).collect::<Vec<_>>()
    });
    let mut all = BTreeMap::new();
    for (name, version) in look.await.unwrap_or_default() {
        if let Ok(text) = deployed::text_of(space, &name, &version).await {
            let further: Vec<_> = module_text::split(&text).1.into_iter().map(|it| it.1).collect();
            all.insert(name, [vec![text], further].concat());
        }
    }
    for agent in context.agents().iter().filter(|it| it.space.is(space) && it.status.is_alive()) {
        let files = agent.side_engines.accepted().unwrap_or_default();
        let texts = || files.iter().map(|it| synod_prolog::source_text(&it.bytes)).collect();
        if agent.definition.has_shapes() {
            all.entry(agent.definition.name.clone()).or_insert_with(texts);
        }
    }
    all
}

/// Returns the agent of an instance or a partition.
fn base_name(name: &str) -> &str {
    name.split(['@', '#']).next().unwrap_or(name)
}
