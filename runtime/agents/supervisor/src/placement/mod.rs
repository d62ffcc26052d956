//! Keeps the agents of this node as their deployment records and its owner want them. [`synod_agent_core::placement`] decides.

mod kept;
pub(crate) mod placed;
mod steps;
pub mod troubles;

use crate::Agents;
pub use kept::{disable_in, keep_running, spaces, start_all, start_in};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use synod_agent_core::placement::{Local, Owner, Phase, Retry, Step, decide};
use synod_api::hex::hex;
use synod_context::AgentHandle;
use synod_context::agent::status::State;
use synod_context::folders::read_definition;
use synod_core::registry::Registry;
use synod_core::time::Time;
use synod_programs::definition::check_name;
use synod_programs::deployment::{Seen, agent_of};
use synod_space::Space;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep};
pub use troubles::{declined, missing, missing_grants, troubles};

const INTERVAL: Duration = Duration::from_millis(100);
/// The pause after the space has not taken a write.
const CHORE_PAUSE: Duration = Duration::from_secs(1);

/// A task for each agent that has to be watched.
#[derive(Default)]
pub(crate) struct Watchers {
    tasks: JoinSet<()>,
    by_agent: BTreeMap<([u8; 32], String), AbortHandle>,
    is_ended: bool,
}

/// Begins to watch the agents that are new in a space.
pub async fn look(agents: &Agents, space: &Space) {
    let mut names = registered_in(space).await;
    // A deployment may have been removed while the node was down, and a placed agent may not be registered yet.
    let context = &agents.context;
    let own = context.agents().into_iter().filter(|it| {
        it.space.is(space)
            && (it.status.state() == State::Queued
                || it.side_engines.is_deployed.load(Relaxed)
                || context.is_of_deployment(&it.definition)
                || it.status.is_alive() && context.has_version(it)
                || it.status.is_alive() && context.is_placed(&it.definition))
    });
    names.extend(own.map(|it| it.definition.name.clone()));
    names.into_iter().for_each(|name| watch(agents, space, name));
}

/// Queues the deployed agents of a space that start with the node. So it answers for them from its first request, as for those
/// that it keeps.
pub async fn queue_deployed(agents: &Agents, space: &Space) {
    let context = &agents.context;
    for name in registered_in(space).await.iter().filter(|it| context.agent(it).is_none()) {
        let Ok(seen) = Seen::read(space, name).await else { return };
        let (deployment_record, host) =
            (seen.deployment_record(&context.node), context.host(space, name, &seen));
        let local = local(agents, space, name, None);
        // If its files cannot be written, its start reports that.
        if let Some(Step::Start(Some(version))) =
            decide(&deployment_record, &host, &local, &Retry::default(), Time::ZERO).step
            && local.owner == Owner::Space
            && let Ok(definition) = steps::definition_for(context, space, name, version).await
        {
            kept::queue(agents, space, definition);
        }
    }
}

/// Starts and changes no more agents, before the node shuts down.
pub async fn end(agents: &Agents) {
    let ended = Watchers { is_ended: true, ..Watchers::default() };
    let mut watchers = std::mem::replace(&mut *agents.watchers.lock(), ended);
    watchers.tasks.shutdown().await;
}

fn watch(agents: &Agents, space: &Space, name: String) {
    let mut watchers = agents.watchers.lock();
    let Watchers { tasks, by_agent, is_ended: false } = &mut *watchers else { return };
    while tasks.try_join_next().is_some() {}
    by_agent.retain(|_, task| !task.is_finished());
    let task = by_agent.entry((space.id(), name.clone()));
    task.or_insert_with(|| tasks.spawn(follow(agents.clone(), space.clone(), name)));
}

/// Returns the agents that are deployed or placed in a space.
async fn registered_in(space: &Space) -> BTreeSet<String> {
    if space.is_observed() || space.is_left_behind() {
        return BTreeSet::new();
    }
    let entries = space.read_state(|state| Registry::Deployments.entries(state.kb())).await;
    let names = entries.iter().flatten().map(|it| agent_of(&it.key));
    names.filter(|it| check_name(it).is_ok()).map(str::to_owned).collect()
}

async fn follow(agents: Agents, space: Space, name: String) {
    let (context, origin) = (&agents.context, Instant::now());
    let now = || Time::ZERO + origin.elapsed();
    let (mut retry, mut swept, mut chores_from) = (Retry::default(), None, origin);
    // The last deployment from before the agent was stopped. One that is stopped already was so before its first.
    let mut before_stop = Default::default();
    while let Ok(seen) = Seen::read(&space, &name).await {
        let known = context.agent(&name);
        let mut local = local(&agents, &space, &name, known.as_ref());
        if local.phase == Phase::Stopped {
            // It may have been deployed and then stopped since the last look.
            let stopped_at =
                known.as_ref().map_or(0, |it| it.side_engines.stopped_at.load(Relaxed));
            local.is_deployed_again =
                seen.last_request() != before_stop && seen.changed_at() > stopped_at;
        } else {
            before_stop = seen.last_request();
        }
        // The deployment record is stale there. An agent that the node keeps is started, and says why it does not run.
        let is_starting = matches!(local.phase, Phase::Queued | Phase::Failed);
        if space.is_left_behind() && !(is_starting && local.owner == Owner::Node) {
            return;
        }
        let (deployment_record, host) =
            (seen.deployment_record(&context.node), context.host(&space, &name, &seen));
        let decision = decide(&deployment_record, &host, &local, &retry, now());
        if let Some(known) = known.filter(|it| it.space.is(&space)) {
            let engines = &known.side_engines;
            engines.is_deployed.store(deployment_record.is_deployed(), Relaxed);
            engines.is_left_out.store(decision.is_left_out, Relaxed);
            engines.wants_file.fetch_and(deployment_record.deployment.current().is_none(), Relaxed);
        }
        if let Some(newest) = deployment_record.deployment.target(true)
            && swept.replace(newest.version) != Some(newest.version)
        {
            steps::sweep(context, &name, deployment_record.deployment.clone()).await;
        }
        if let Some(step) = decision.step {
            let has_succeeded = steps::take(&agents, &space, &name, &seen, step).await;
            retry.note(&step, has_succeeded, now());
        }
        // After a step, what was decided may no longer hold.
        if let Some(chore) = decision.chore.filter(|_| decision.step.is_none())
            && Instant::now() >= chores_from
            && steps::write(context, &space, &name, chore).await.is_err()
        {
            chores_from = Instant::now() + CHORE_PAUSE;
        }
        sleep(INTERVAL).await;
        if decision.is_done {
            return;
        }
    }
}

/// Observes what this node has of an agent in a space.
fn local(agents: &Agents, space: &Space, name: &str, known: Option<&AgentHandle>) -> Local {
    let context = &agents.context;
    let saved = || read_definition(&context.folders.of(name)).and_then(Result::ok);
    let definition = known.map(|it| it.definition.clone()).or_else(|| saved().map(Into::into));
    let (is_kept, state) = (context.is_kept(name), known.map(|it| it.status.state()));
    let is_elsewhere = definition.as_ref().is_some_and(|it| it.space != space.name());
    let is_broken = definition.as_ref().is_none_or(|it| it.program.as_os_str().is_empty());
    let here = known.filter(|it| it.space.is(space));
    let phase = match state {
        _ if agents.swaps.is_swapping(name) => Phase::Busy,
        None | Some(State::Failed) if is_elsewhere && is_kept && !is_broken => Phase::Busy,
        None => Phase::Absent,
        // This node has opened the space anew since.
        Some(State::Failed | State::Stopped) if here.is_none() => Phase::Absent,
        _ if known.is_some_and(|it| it.space.is_closed() && context.is_queued_version(it)) => {
            Phase::Absent
        }
        Some(_) if here.is_none() => Phase::Busy,
        Some(State::Loading) => Phase::Busy,
        Some(State::Queued) => Phase::Queued,
        Some(State::Failed) => Phase::Failed,
        Some(State::Stopped) => Phase::Stopped,
        Some(State::Running | State::Waiting | State::Standby | State::Paused) => Phase::Alive,
    };
    let own = definition.filter(|it| !is_elsewhere && !context.is_of_deployment(it));
    let owner = match &own {
        Some(_) if is_kept && !is_broken => Owner::Node,
        Some(_) => Owner::Command,
        None => Owner::Space,
    };
    Local {
        phase,
        program: here.and_then(|it| it.side_engines.program()).map(|it| hex(&it)),
        has_version: here.is_some_and(|it| context.has_version(it)),
        owner,
        placing: placed::placing(context, name, own.as_deref().filter(|_| is_kept), phase),
        is_leader: space.leader().role == "leader",
        is_deployed_again: false,
    }
}
