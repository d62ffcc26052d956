//! Agents that the owner of this node wants to run: those whose definitions are in the data folder, and the transient one
//! of a `synod run` that is a node of a cluster.

use super::watch;
use crate::Agents;
use std::path::{Path, PathBuf};
use synod_api::{AgentOptions, ErrorBody, RunRequest};
use synod_context::AgentHandle;
use synod_context::begun::Begun;
use synod_engine_client::log::AgentLog;
use synod_programs::choice;
use synod_programs::definition::{Definition, definition_of};
use synod_space::Space;
use synod_store::folder::LOCAL;

/// Starts the agents that start with the node, in the background, as many at a time as there are processors.
/// Errors are in their logs.
pub fn start_all(
    agents: &Agents,
    space_of: impl Fn(&str) -> Option<Space>,
    is_closed: impl Fn(&str) -> bool,
) {
    for (folder, definition) in agents.context.folders.definitions() {
        let definition = match definition {
            Ok(definition) => definition,
            Err(why) => {
                tracing::error!("{why}");
                if let Some(space) = space_of(LOCAL) {
                    list_broken(agents, &folder, space, &why);
                }
                continue;
            }
        };
        let (name, of) = (&definition.name, &definition.space);
        match space_of(of) {
            Some(space) => start_in_background(agents, &space, definition),
            None if is_closed(of) => {
                tracing::warn!(
                    "the agent {name} was not started, because its space {of} is closed"
                );
            }
            None => tracing::error!(
                "the agent {name} belongs to the space {of}, which this node does not have"
            ),
        }
    }
}

/// Starts such agents of a space that was closed until now, unless they run.
pub fn start_in(agents: &Agents, space: &Space) {
    for definition in readable(agents).filter(|definition| definition.space == space.name()) {
        start_in_background(agents, space, definition);
    }
}

/// Returns the names of the spaces that have such agents.
pub fn spaces(agents: &Agents) -> Vec<String> {
    readable(agents).map(|definition| definition.space).collect()
}

/// Makes the agents of a closed space no longer start with the node.
pub fn disable_in(agents: &Agents, space: &str) -> Result<(), String> {
    for Definition { name, .. } in readable(agents).filter(|definition| definition.space == space) {
        agents.context.folders.disable_autostart(&name)?;
        tracing::warn!(
            "the agent {name} no longer starts with the node, because the node has left the space \
             {space}"
        );
    }
    Ok(())
}

/// Keeps an agent as those that start with the node, but only until the node ends. Returns its name.
pub async fn keep_running(
    agents: &Agents,
    space: Space,
    mut run: RunRequest,
) -> Result<String, ErrorBody> {
    let (context, begun) = (&agents.context, Begun::of(&space, &run));
    if let Some(inherited) = choice::inherit(&space, &mut run).await {
        tracing::warn!("{}: {}", inherited.file, inherited.text);
    }
    let definition = definition_of(&space, &run)?;
    let name = definition.name.clone();
    if context.folders.has_autostart(&name) {
        tracing::warn!(
            "a detached agent {name} starts with the node, with its own file and flags: to use \
             those of this command, run `synod agent stop {name}` and restart the node"
        );
        return Ok(name);
    }
    context.transient_agents.lock().insert(name.clone(), (begun, run.from));
    start_in_background(agents, &space, definition);
    Ok(name)
}

/// Definitions that cannot be read were reported when the node started.
fn readable(agents: &Agents) -> impl Iterator<Item = Definition> {
    agents.context.folders.definitions().into_iter().filter_map(|(_, definition)| definition.ok())
}

fn start_in_background(agents: &Agents, space: &Space, definition: Definition) {
    // `agent move` of release 0.3.0 has saved this for a deployed agent. It would hide the options of the node.
    if agents.context.is_of_deployment(&definition)
        && definition.options == AgentOptions::default()
        && agents.context.folders.disable_autostart(&definition.name).is_ok()
    {
        return;
    }
    queue(agents, space, definition);
}

/// Lists an agent, and starts it in its turn. An agent that runs already goes on.
pub(super) fn queue(agents: &Agents, space: &Space, definition: Definition) {
    let log = AgentLog::open(&agents.context.folders.of(&definition.name));
    let handle = AgentHandle::idle(&agents.context, definition.clone(), space.clone(), log);
    handle.status.set_starting();
    if agents.context.register(&handle).is_ok() {
        watch(agents, space, definition.name);
    }
}

/// Lists an agent whose definition cannot be read as failed.
fn list_broken(agents: &Agents, folder: &Path, space: Space, why: &str) {
    let name = folder.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let (options, program) = (AgentOptions::default(), PathBuf::new());
    let definition = Definition { name, space: LOCAL.to_owned(), program, options };
    let handle = AgentHandle::idle(&agents.context, definition, space, AgentLog::open(folder));
    handle.log.line("error", why);
    handle.status.set_failed(why);
    // Nothing runs under this name yet: the node is starting.
    drop(agents.context.register(&handle));
}
