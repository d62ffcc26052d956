//! Carries out what was decided about an agent.

use super::placed;
use crate::swaps::begun_file;
use crate::{Agents, StartReason};
use std::sync::Arc;
use std::time::Duration;
use synod_agent_core::LoadReason;
use synod_agent_core::placement::{Chore, Step};
use synod_api::stopping;
use synod_api::{Code, Deployment, ErrorBody, RunRequest, Version, error};
use synod_context::Context;
use synod_context::agent::status::State;
use synod_context::begun::Begun;
use synod_context::folders::read_definition;
use synod_programs::definition::Definition;
use synod_programs::deployment::{Seen, give_up, place, update};
use synod_space::Space;
use tokio::task::spawn_blocking;

/// How long the folder of a version stays that the history lacks. It may be about to get there.
const KEPT_TIME: Duration = Duration::from_secs(600);

/// Returns whether the step has succeeded. Its error is in the node's log.
pub(super) async fn take(
    agents: &Agents,
    space: &Space,
    name: &str,
    seen: &Seen,
    step: Step<'_>,
) -> bool {
    let context = &agents.context;
    let taken = match step {
        Step::Start(version) => start(agents, space, name, version).await,
        Step::Resume => {
            // As one that has failed, it is tried again.
            let stopped = context.agent(name).filter(|it| !it.status.is_alive());
            let text = "the agent is restarting with the deployed program";
            stopped.iter().for_each(|it| it.status.set_failed(text));
            Ok(())
        }
        Step::Reload(_) | Step::Revert => match context.agent(name) {
            Some(agent) => agents.load(&agent, LoadReason::Reload).await.transpose().map(drop),
            None => Ok(()),
        },
        Step::Decline(_) => Err(error(
            Code::Refused,
            "this node runs the agent, but does not accept deployments from other nodes: start \
             the node with `--accept members` (`--accept deploys` if the agent has permissions), \
             or run `synod deploy` on that node",
        )),
        Step::Adopt => placed::adopt(agents, space, name, seen).await,
        Step::Remove => remove(agents, name).await,
    };
    let Err(why) = taken else { return true };
    match step.version() {
        _ if context.is_stopping() => {}
        Some(version) => {
            let number = version.version;
            tracing::warn!("agent {name}: cannot run version {number} on this node: {why}");
            // What any other node cannot load may well run on the one that has checked it.
            let decides = [seen.holder.as_deref(), version.author.rsplit('@').next()];
            if decides.contains(&Some(&context.node)) {
                give_up(space, name, &version.hash, &context.node, &why).await;
            }
        }
        None => tracing::error!("the agent {name} failed to start, and will be retried: {why}"),
    }
    false
}

/// Writes a chore to the space.
pub(super) async fn write(
    context: &Context,
    space: &Space,
    name: &str,
    chore: Chore,
) -> Result<(), ErrorBody> {
    match chore {
        Chore::Settle => update(space, name, |_| ()).await,
        Chore::Release => {
            let (agent, node) = (name.to_owned(), context.node.clone());
            let look = space.read_state(move |state| {
                state.agents().get(&agent).filter(|it| it.holder == Some(node)).map(|it| it.epoch)
            });
            // If its owner has started it meanwhile, it is claimed again.
            if let Some(epoch) = look.await.flatten() {
                space
                    .proposer()
                    .release_agent(name.to_owned(), epoch)
                    .await
                    .ok_or_else(stopping)?;
            }
            Ok(())
        }
        Chore::Enlist => {
            let options = context.agent(name).map(|it| it.definition.options.clone());
            place(space, name, &context.node, options).await
        }
        Chore::Withdraw => place(space, name, &context.node, None).await,
    }
}

async fn start(
    agents: &Agents,
    space: &Space,
    name: &str,
    version: Option<&Version>,
) -> Result<(), ErrorBody> {
    let context = &agents.context;
    let rebuilt = context.agent(name).and_then(|it| it.definition.options.rebuild.clone());
    let swapped = rebuilt.as_ref().map_or(name, |of| &of.agent);
    if let Err(e) = (agents.finish_swap)(agents, space, swapped).await {
        let text = format!("cannot finish the swap of {swapped} with its rebuild: {e}");
        if begun_file(&agents.context, swapped).exists() {
            context.agent(name).iter().for_each(|it| it.status.set_failed(&text));
            return Err(error(Code::Busy, text));
        }
        tracing::error!("{text}");
    }
    // Programs that load at the same time slow each other down.
    let permit = Arc::clone(&agents.load_permits).acquire_owned().await.map_err(|_| stopping())?;
    // A swap changes the definition, and the agent may have been stopped or started meanwhile.
    let saved = read_definition(&context.folders.of(name)).and_then(Result::ok);
    let known = context.agent(name);
    let is_kept = context.is_kept(name);
    let here = known.as_ref().filter(|it| it.space.is(space));
    if known.as_ref().is_some_and(|it| it.status.is_alive())
        || !is_kept && here.is_some_and(|it| it.status.state() == State::Stopped)
    {
        return Ok(());
    }
    if !is_kept && version.is_none() {
        // It was queued for a version, and this node does not take the one that has replaced it.
        if here.is_some_and(|it| context.is_queued_version(it)) {
            context.unregister(name);
        }
        return Ok(());
    }
    let own = saved.filter(|it| it.space == space.name()).map(Arc::new);
    let own =
        own.or(known.filter(|it| it.space.id() == space.id()).map(|it| Arc::clone(&it.definition)));
    let (run, reason) = match (own.filter(|it| !it.program.as_os_str().is_empty()), version) {
        (Some(own), _) if is_kept => (agents.run_request(&own), StartReason::Kept(permit)),
        (Some(own), _) => (agents.run_request(&own), StartReason::Resumed),
        (None, Some(version)) => {
            let definition = definition_for(context, space, name, version).await?;
            (RunRequest { keep: false, ..agents.run_request(&definition) }, StartReason::Resumed)
        }
        (None, None) => return Ok(()),
    };
    let first = context.transient_agents.lock().get(name).cloned();
    let (begun, from) = first.unwrap_or_else(|| (Begun::of(space, &run), None));
    let agent = name.to_owned();
    let is_new = space.read_state(move |state| !state.agents().contains_key(&agent)).await;
    let run = RunRequest { from: from.filter(|_| is_new == Some(true)), ..run };
    let Err(why) = agents.start_since(space.clone(), run, reason, begun).await else {
        return Ok(());
    };
    match context.agent(name) {
        Some(agent) if agent.status.is_alive() => return Ok(()),
        Some(agent) => agent.status.set_failed(&why.to_string()),
        None => {}
    }
    Err(why)
}

/// Writes the files of a version, and defines an agent that is here only to run it.
pub(super) async fn definition_for(
    context: &Context,
    space: &Space,
    name: &str,
    version: &Version,
) -> Result<Definition, ErrorBody> {
    let provided = context.deployed.provide(&context.folders, space, name, version).await;
    Ok(Definition {
        name: name.to_owned(),
        space: space.name().to_owned(),
        program: provided.map_err(|e| e.body())?.1,
        options: context.deployed.options_in(space),
    })
}

/// Ends an agent that was here only because it was deployed.
async fn remove(agents: &Agents, name: &str) -> Result<(), ErrorBody> {
    let context = &agents.context;
    agents.stop(name).await?;
    context.unregister(name);
    context.deployed.paths.lock().retain(|(agent, _), _| agent != name);
    sweep(context, name, Deployment::default()).await;
    Ok(())
}

/// Removes the folders of versions that have left the history.
pub(super) async fn sweep(context: &Context, name: &str, kept: Deployment) {
    let folder = context.folders.deployed(name);
    let sweep = move || {
        for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
            let modified = entry.metadata().and_then(|it| it.modified());
            let is_old = modified.ok().and_then(|it| it.elapsed().ok()) > Some(KEPT_TIME);
            if is_old && kept.versions.iter().all(|it| entry.file_name() != *it.hash) {
                drop(std::fs::remove_dir_all(entry.path()));
            }
        }
    };
    drop(spawn_blocking(sweep).await);
}
