//! Agents that start with the node. Their definitions are in the data folder. A start that fails is repeated, since
//! what was missing may appear: another agent, a quorum, a network interface, the program's file.

use crate::context::AgentHandle;
use crate::context::folders::read_definition;
use crate::log::AgentLog;
use crate::program::definition::Definition;
use crate::{Agents, StartReason};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use synod_api::{AgentOptions, RunRequest};
use synod_space::Space;
use synod_store::folder::LOCAL;
use tokio::time::sleep;

/// The shortest and the longest delay before a failed start is repeated.
const RETRY_DELAY: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(30));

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
            Some(space) => start_in_background(agents, space, definition),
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
        start_in_background(agents, space.clone(), definition);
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

/// Returns the reason for each such agent that does not run or cannot write, unless it was stopped.
pub fn failures(agents: &Agents) -> Vec<String> {
    let missing = |agent: AgentHandle| {
        let full = || agent.space.why_disk_is_low().filter(|_| agent.status.is_alive());
        let (name, why) = (&agent.definition.name, agent.status.why_not_running().or_else(full)?);
        agents.context.folders.has_autostart(name).then(|| format!("the agent {name}: {why}"))
    };
    agents.context.agents().into_iter().filter_map(missing).collect()
}

/// Definitions that cannot be read were reported when the node started.
fn readable(agents: &Agents) -> impl Iterator<Item = Definition> {
    agents.context.folders.definitions().into_iter().filter_map(|(_, definition)| definition.ok())
}

/// Lists an agent, and starts it in its turn. An agent that runs already goes on.
fn start_in_background(agents: &Agents, space: Space, definition: Definition) {
    let log = AgentLog::open(&agents.context.folders.of(&definition.name));
    let handle = AgentHandle::idle(&agents.context, definition.clone(), space.clone(), log);
    handle.status.set_starting();
    if agents.context.register(&handle).is_ok() {
        let agents = agents.clone();
        tokio::spawn(async move { start_until_running(&agents, space, &definition).await });
    }
}

async fn start_until_running(agents: &Agents, space: Space, definition: &Definition) {
    let (name, mut wait) = (&definition.name, RETRY_DELAY.0);
    let runs = || agents.context.agent(name).is_some_and(|agent| agent.status.is_alive());
    let exchanged = definition.options.rebuild.as_ref().map_or(name, |of| &of.agent);
    loop {
        if let Err(e) = agents.exchanges.finish(&space, exchanged).await {
            tracing::error!("cannot finish the swap of {exchanged} with its rebuild: {e}");
        }
        if agents.exchanges.has_begun(exchanged) {
            tokio::select! {
                () = sleep(RETRY_DELAY.1) => continue,
                () = agents.context.wait_for_stop() => return,
            }
        }
        // An exchange changes it.
        let saved = read_definition(&agents.context.folders.of(name)).and_then(Result::ok);
        let definition = saved.as_ref().unwrap_or(definition);
        // Programs that load at the same time slow each other down.
        let Ok(permit) = Arc::clone(&agents.load_permits).acquire_owned().await else {
            return;
        };
        // The agent may have been stopped or started meanwhile. If its space was closed, it starts when that is
        // opened.
        let is_over =
            !agents.context.folders.has_autostart(name) || runs() || agents.context.is_stopping();
        if is_over || space.read_state(|_| ()).await.is_none() {
            return;
        }
        let run = RunRequest { keep: true, ..agents.run_request(definition) };
        let started = agents.start_for(space.clone(), run, StartReason::Autostart(permit)).await;
        let Err(e) = started else { return };
        if runs() || agents.context.is_stopping() {
            return;
        }
        tracing::error!("the agent {name} failed to start, and will be retried: {e}");
        agents.context.agent(name).iter().for_each(|agent| agent.status.set_failed(&e.to_string()));
        tokio::select! {
            () = sleep(wait) => wait = (wait * 2).min(RETRY_DELAY.1),
            () = agents.context.wait_for_stop() => return,
        }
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
