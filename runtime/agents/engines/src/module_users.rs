//! The agents that load published modules: which engines a new version has to suit, and which agents cannot load one.

use crate::load::load_side;
use futures_util::future::join_all;
use std::sync::Arc;
use std::time::Duration;
use synod_api::hex::hex;
use synod_api::stopping;
use synod_api::{EngineKind, ErrorBody};
use synod_context::agent::modules::LoadedModules;
use synod_context::{AgentHandle, Context};
use synod_core::apply::Agent;
use synod_programs::LoadError;
use synod_programs::annotations::loads;
use synod_programs::choice::engine_in;
use synod_programs::deployment::Seen;
use synod_space::{NotProposed, Space, proposal_error};
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// How long a health check waits for a program to load. The outcome is kept for the next check.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the agents that would load a new version of a module, each with its engine: those that any member runs, and
/// the deployed ones.
pub async fn users(space: &Space, module: &str) -> Result<Vec<(String, EngineKind)>, ErrorBody> {
    // Another member may have started one just now.
    space.read_index().await.ok_or_else(|| proposal_error(&NotProposed::NoQuorum))?;
    let module = module.to_owned();
    let look = space.read_state(move |state| {
        let is_deployed = |name: &str, agent: &Agent| {
            let seen = Seen::of(state, name.split('@').next().unwrap_or(name));
            seen.deployment.current().is_some_and(|it| it.hash == hex(&agent.program))
        };
        let users = state.agents().iter().filter(|(name, agent)| {
            loads(agent, &module) && (agent.holder.is_some() || is_deployed(name, agent))
        });
        users.map(|(name, agent)| (name.clone(), engine_in(&agent.program))).collect()
    });
    look.await.ok_or_else(stopping)
}

/// Says which agents of this node do not load with the modules as they are now, and why. Their engines go on with the
/// old versions, but no new engine starts, neither for goals nor after a failover.
pub async fn failures(context: &Arc<Context>) -> Vec<String> {
    let mut all = context.agents();
    // A rebuild loads the versions of the past, and a toplevel keeps its engine.
    all.retain(|it| it.status.is_alive() && it.definition.has_shapes());
    let found = join_all(all.iter().map(|it| failure(context, it))).await;
    found.into_iter().flatten().collect()
}

async fn failure(context: &Arc<Context>, agent: &AgentHandle) -> Option<String> {
    let modules =
        Some(Arc::clone(&agent.status.modules.lock())).filter(|it| !it.known.is_empty())?;
    let loaded = Arc::clone(&modules);
    let look = agent.space.read_state(move |state| {
        let is_newer = |name: &String, index| loaded.known.get(name).is_some_and(|it| index > *it);
        let newer = state.modules().iter().filter(|(name, it)| is_newer(name, it.index));
        // A newer version may load any other module.
        let last = state.modules().values().map(|it| it.index).max().unwrap_or(0);
        (newer.map(|(name, _)| name.clone()).collect::<Vec<_>>(), last)
    });
    let (newer, last) = look.await.filter(|(newer, _)| !newer.is_empty())?;
    drop(timeout(TRIAL_TIMEOUT, try_loading(context, agent, &modules, last)).await);
    let why = modules.failure.lock().clone()?;
    Some(format!(
        "the agent {} does not load with the new version of the module {}: {why}; publish a \
         version that loads, or run `synod module revert`",
        agent.definition.name,
        newer.join(", ")
    ))
}

/// Loads an agent's program as a goal would, once for each publication. A standby would not notice a failure by itself.
fn try_loading(
    context: &Arc<Context>,
    agent: &AgentHandle,
    modules: &Arc<LoadedModules>,
    publication: u64,
) -> JoinHandle<()> {
    let (context, agent, modules) = (Arc::clone(context), agent.clone(), Arc::clone(modules));
    tokio::spawn(async move {
        let mut tried = modules.tried.lock().await;
        if *tried >= publication {
            return;
        }
        let failure = match load_side(&context, &agent).await {
            Ok(_) => None,
            Err(
                why @ (LoadError::Program(_)
                | LoadError::Halted(_)
                | LoadError::HaltedWith(..)
                | LoadError::Died(_)
                | LoadError::TooSlow(_)),
            ) => Some(why.to_string()),
            // No module is to blame, so the next check tries again.
            Err(_) => return,
        };
        *tried = publication;
        *modules.failure.lock() = failure;
    })
}
