//! Starts the engines of goals, and finds out whether one that has waited is still of use.

use super::swapped;
use std::sync::Arc;
use synod_agent_core::goals::{Conditions, Loss, Response};
use synod_api::{Code, ErrorBody, error};
use synod_context::{AgentHandle, Context};
use synod_engine_client::engine::{Engine, EngineError};
use synod_engine_client::resident;
use synod_engines::load::{load_past, load_side};
use synod_prolog::Death;

/// How often past facts are written for an engine, if their tables turn out damaged.
const MAX_ATTEMPTS: usize = 3;

pub(super) fn conditions(context: &Context, agent: &AgentHandle) -> Conditions {
    let options = context.options_of(agent);
    Conditions {
        is_toplevel: options.toplevel,
        acts_itself: !options.sandbox || options.allow_net || !options.allow_write.is_empty(),
        slow_commit: agent.space.proposer().slow_commit(),
        is_contended: agent.space.reservations().is_contended(),
    }
}

/// Whether an engine that has waited still has the agent's program and can follow its space.
pub(super) async fn is_current(agent: &AgentHandle, engine: &Engine) -> bool {
    let is_toplevel = agent.definition.options.toplevel;
    let program = agent.side_engines.program().filter(|_| !is_toplevel);
    !engine.has_ended()
        && !engine.has_old_subjects()
        && (engine.fixed_version.is_some() || !engine.is_behind())
        && program.is_none_or(|it| it == engine.program)
        && (is_toplevel || engine.newer_module().await.is_none())
}

pub(super) async fn start(
    agent: &AgentHandle,
    context: &Arc<Context>,
) -> Result<Engine, ErrorBody> {
    let name = &agent.definition.name;
    let (mut engine, loaded) = load_side(context, agent).await.map_err(|e| e.body())?;
    engine.is_replaced = swapped::is_replaced(agent, engine.program).await;
    let facts = loaded.declared.iter().map(|of| &of.predicate).chain(engine.predicates());
    agent.space.subjects().check_readable(facts).map_err(|why| why.body())?;
    // The space must know all keys that the engine reads by: otherwise none of its transactions is valid.
    let look = agent.space.read_state(move |state| state.keeps_versions_of(&loaded.declared));
    if look.await.unwrap_or(true) {
        return Ok(engine);
    }
    let text = format!(
        "the program declares a key that it did not have when {name} was started: apply the key \
         with `synod agent restart {name}`"
    );
    Err(error(Code::Program, text))
}

/// Starts an engine on the facts of an index.
pub(super) async fn start_in_past(
    agent: &AgentHandle,
    context: &Arc<Context>,
    index: u64,
) -> Result<Engine, ErrorBody> {
    let mut attempts = 0;
    loop {
        attempts += 1;
        let (may_retry, damaged) =
            (attempts < MAX_ATTEMPTS, agent.space.scrubber().damaged_tables());
        let base = agent.space.write_state_at(index).await.map_err(|e| e.body())?;
        match load_past(context, agent, &base, index).await {
            Err(_) if may_retry && agent.space.scrubber().damaged_tables() > damaged => {}
            loaded => return loaded.map_err(|e| e.body()),
        }
    }
}

/// Returns the memory of an engine. One that works may have forked for its goal, and the copy counts, too.
pub(super) fn memory_of(pid: u32, is_working: bool) -> Option<u64> {
    let own = resident(pid)?;
    let threads = is_working.then(|| std::fs::read_dir(format!("/proc/{pid}/task")).ok()).flatten();
    let lists = threads.into_iter().flatten().flatten().map(|it| it.path().join("children"));
    let children: String = lists.flat_map(std::fs::read_to_string).collect();
    Some(own + children.split_whitespace().flat_map(str::parse).filter_map(resident).sum::<u64>())
}

/// Says why an engine cannot go on. `has_caller` is whether an export may have lowered its limits.
pub(super) fn lost(agent: &AgentHandle, e: &EngineError, has_caller: bool) -> Response {
    let definition = &agent.definition;
    let own_limit = if has_caller { ", or a lower limit in its exported/2" } else { "" };
    let (loss, why) = match e {
        EngineError::Dead(death @ Death::Time) => {
            let seconds = definition.options.max_time_ms as f64 / 1000.0;
            (Loss::Dead, format!("{death}: {seconds} s (--max-time of the agent){own_limit}"))
        }
        EngineError::Dead(death @ Death::Memory) => {
            let most = definition.max_memory() >> 20;
            (Loss::Dead, format!("{death}: {most} MiB (--max-memory of the agent){own_limit}"))
        }
        EngineError::Dead(death) => (Loss::Dead, death.to_string()),
        EngineError::Drained => {
            let name = &definition.name;
            let text = format!(
                "{name} is being stopped on this node, and can no longer call other systems"
            );
            return Response::Lost(Loss::Drained, text);
        }
        EngineError::Damaged => (Loss::Damaged, format!("{e}; the node has rebuilt the file")),
        EngineError::Behind => {
            let why = "could not keep up with the changes in the space, or the program has changed";
            (Loss::Behind, why.to_owned())
        }
    };
    Response::Lost(loss, format!("the goal's engine {why}"))
}
