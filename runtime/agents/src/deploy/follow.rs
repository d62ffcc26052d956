//! Keeps this node's agents at the versions that are deployed.

use crate::agent::status::State;
use crate::context::AgentHandle;
use crate::program::definition::check_name;
use crate::program::deployment::{Seen, give_up, update};
use crate::{Agents, StartReason};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use synod_agent_core::LoadReason;
use synod_api::hex::hex;
use synod_api::{AgentOptions, Code, Deployment, ErrorBody, RunRequest, Version, error, lock};
use synod_core::registry::Registry;
use synod_space::Space;
use tokio::task::{AbortHandle, JoinSet, spawn_blocking};
use tokio::time::{Instant, sleep};

/// The pause after a version has not loaded, unless another one comes.
const RETRY_DELAY: Duration = Duration::from_secs(3);
/// How long the folder of a version stays that the history lacks. It may be about to get there.
const KEPT_TIME: Duration = Duration::from_secs(600);
const INTERVAL: Duration = Duration::from_millis(100);

/// A task for each deployed agent. They end with it.
#[derive(Default)]
pub struct Follower {
    tasks: JoinSet<()>,
    by_agent: BTreeMap<([u8; 32], String), AbortHandle>,
}

impl Follower {
    /// Begins to follow the deployments that are new in a space.
    pub async fn look(&mut self, agents: &Agents, space: &Space) {
        while self.tasks.try_join_next().is_some() {}
        self.by_agent.retain(|_, task| !task.is_finished());
        let mut names = names_in(space).await;
        // Its deployment may have been removed while the node was down.
        let own = agents
            .context
            .agents()
            .into_iter()
            .filter(|it| it.space.is(space) && is_following(agents, it));
        names.extend(own.map(|it| it.definition.name.clone()));
        for name in names {
            let task = self.by_agent.entry((space.id(), name.clone()));
            task.or_insert_with(|| self.tasks.spawn(follow(agents.clone(), space.clone(), name)));
        }
    }
}

fn is_following(agents: &Agents, agent: &AgentHandle) -> bool {
    agent.side_engines.is_deployed.load(Relaxed)
        || agents.context.is_of_deployment(&agent.definition)
}

/// Says which deployed agents this node should have and lacks, and why.
pub async fn missing(agents: &Agents, space: &Space) -> Vec<String> {
    let (context, mut all) = (&agents.context, Vec::new());
    for name in names_in(space).await {
        let seen = Seen::read(space, &name).await.unwrap_or_default();
        if seen.deployment.current().is_some_and(|it| context.takes(space, &name, it)) {
            let why = context
                .agent(&name)
                .map_or(Some("the agent is starting".to_owned()), |it| it.status.why_not_running());
            all.extend(why.map(|why| format!("the agent {name}: {why}")));
        }
    }
    all
}

async fn names_in(space: &Space) -> BTreeSet<String> {
    if space.is_observed() || space.is_left_behind() {
        return BTreeSet::new();
    }
    let entries = space.read_state(|state| Registry::Deployments.entries(state.kb())).await;
    entries.into_iter().flatten().map(|it| it.key).filter(|it| check_name(it).is_ok()).collect()
}

async fn follow(agents: Agents, space: Space, name: String) {
    let (context, mut failed) = (&agents.context, None::<(u64, Instant)>);
    let mut swept = None;
    while let Ok(seen) = Seen::read(&space, &name).await
        && !space.is_left_behind()
    {
        let here = context.agent(&name).filter(|it| it.space.is(&space));
        let Some(newest) = seen.deployment.target(true) else {
            return release(&agents, &name, here).await;
        };
        if let Some(AgentHandle { side_engines: engines, status, .. }) = &here {
            let lacks = |it: &Version| {
                engines.program().is_some_and(|own| ![&it.hash, &newest.hash].contains(&&hex(&own)))
                    && (!status.is_alive()
                        || failed.is_some_and(|(version, _)| version == it.version)
                        || !context.takes(&space, &name, it))
            };
            engines.is_deployed.store(true, Relaxed);
            engines.is_left_out.store(seen.deployment.current().is_some_and(lacks), Relaxed);
        }
        if swept.replace(newest.version) != Some(newest.version) {
            let (folder, kept) = (context.folders.deployed(&name), seen.deployment.clone());
            drop(spawn_blocking(move || sweep(&folder, &kept)).await);
        }
        if seen.is_unsettled && space.leader().role == "leader" {
            drop(update(&space, &name, |_| ()).await);
        }
        let is_due = |it: &&Version| {
            failed.is_none_or(|(version, until)| version != it.version || Instant::now() >= until)
        };
        if let Some(target) = seen.target(&context.node).filter(is_due) {
            let holds = seen.holder.as_ref() == Some(&context.node);
            if let Err(why) = take(&agents, &space, &name, target, holds).await {
                tracing::warn!(
                    "agent {name}: cannot run version {} on this node: {why}",
                    target.version
                );
                // What any other node cannot load may well run on the one that has checked it.
                if holds || target.author.rsplit('@').next() == Some(&context.node) {
                    give_up(&space, &name, &target.hash, &context.node, &why).await;
                }
                failed = Some((target.version, Instant::now() + RETRY_DELAY));
            }
        }
        sleep(INTERVAL).await;
    }
}

/// Starts or reloads an agent, if that is what it takes to have a version here.
async fn take(
    agents: &Agents,
    space: &Space,
    name: &str,
    version: &Version,
    holds: bool,
) -> Result<(), ErrorBody> {
    let context = &agents.context;
    if !context.takes(space, name, version) {
        let why = "this node runs the agent, but does not accept deployments from other nodes: start \
             the node with `--accept members` (`--accept deploys` if the agent has permissions), \
             or run `synod deploy` on that node";
        return if holds && version.index.is_none() {
            Err(error(Code::Refused, why))
        } else {
            Ok(())
        };
    }
    let known = context.agent(name);
    match known.as_ref().map(|it| (it, it.space.is(space), it.status.state())) {
        Some((_, _, State::Queued | State::Loading) | (_, true, State::Stopped)) => return Ok(()),
        Some((_, _, State::Failed | State::Stopped)) | None => {}
        Some((agent, true, _))
            if agent.side_engines.program().is_some_and(|it| hex(&it) != version.hash) =>
        {
            return agents.load(agent, LoadReason::Reload).await.transpose().map(drop);
        }
        Some(_) => return Ok(()),
    }
    // It starts with the node, and with its owner's options.
    if known.is_none() && context.folders.has_autostart(name) {
        return Ok(());
    }
    let (_, file) = context
        .deployed
        .provide(&context.folders, space, name, version)
        .await
        .map_err(|e| e.body())?;
    let run = match known.filter(|it| it.space.id() == space.id()) {
        Some(known) => agents.run_request(&known.definition),
        None => {
            let (program, options) = (file.to_string_lossy().into_owned(), AgentOptions::default());
            RunRequest {
                program,
                name: Some(name.to_owned()),
                space: None,
                options,
                keep: false,
                from: None,
                elapsed_ms: None,
            }
        }
    };
    match agents.start_for(space.clone(), run, StartReason::Deployed).await {
        Err(why) if why.code != Code::Exists => Err(why),
        _ => Ok(()),
    }
}

/// Ends an agent that is no longer deployed. One that its owner has started goes on, with its own file from its next engine on.
async fn release(agents: &Agents, name: &str, here: Option<AgentHandle>) {
    let Some(agent) = here else { return };
    agent.side_engines.is_deployed.store(false, Relaxed);
    agent.side_engines.is_left_out.store(false, Relaxed);
    if agents.context.is_of_deployment(&agent.definition) && agents.stop(name).await.is_ok() {
        agents.context.unregister(name);
        lock(&agents.context.deployed.paths).retain(|(agent, _), _| agent != name);
        let folder = agents.context.folders.deployed(name);
        drop(spawn_blocking(move || sweep(&folder, &Deployment::default())).await);
    }
}

/// Removes the folders of versions that have left the history. Blocks.
fn sweep(folder: &Path, kept: &Deployment) {
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let age =
            entry.metadata().and_then(|it| it.modified()).ok().and_then(|it| it.elapsed().ok());
        if age > Some(KEPT_TIME) && kept.versions.iter().all(|it| entry.file_name() != *it.hash) {
            drop(std::fs::remove_dir_all(entry.path()));
        }
    }
}
