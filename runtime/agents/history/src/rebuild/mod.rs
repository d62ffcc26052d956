//! Rebuilding an agent: a changed program handles its history beside the old one, and takes its place in one step of the
//! log.
//!
//! The rebuild is an agent of its own, `NAME.rebuild`. Its facts are in the space by other names than the program knows
//! (`program::alias`), so the old agent and everybody who reads its facts go on undisturbed. What it would send outside is held
//! back. When it has caught up, both stop at the same index, and one command exchanges their facts, cursors, letters and schedules.
//! What was there before is then the rebuild's, so the same exchange leads back.

mod agenda;
mod deployed;
mod difference;
mod doubts;
mod events;
mod exchange;
mod handover;
mod history;
mod latecomers;
mod letters;
mod loaded_files;
mod marks;
mod moment;
pub(crate) mod nodes;
mod predicates;
mod previous;
mod sealing;
mod standstill;
mod stop;
mod swap;
mod unsent;
mod warnings;

use difference::Difference;
pub use difference::was_forgotten;
pub use exchange::finish;
use futures_util::future::BoxFuture;
use std::path::Path;
use std::sync::Arc;
pub use swap::{accept, take_back};
use synod_agent_core::history::Reason;
use synod_api::stopping;
use synod_api::{
    AgentInfo, AgentOptions, Code, ErrorBody, REBUILD_SUFFIX, RebuildInfo, RebuildOf,
    RebuildRequest, RunRequest, error,
};
use synod_bulk::staging::{Stage, Watch};
use synod_context::{AgentHandle, Context};
use synod_core::command::Command;
use synod_engine_client::log::AgentLog;
use synod_engines::load::{beginning, hazards, load_as};
use synod_engines::reading;
use synod_programs::definition::definition_of;
use synod_programs::deployment::Seen;
use synod_programs::rebuilder::check_no_other_rebuild;
use synod_programs::warning;
use synod_prolog::frame::Role;
use synod_space::{Committed, Space};
use synod_supervisor::Agents;
use synod_supervisor::lifecycle::info::info;

/// How engines name the clock among what a record lacks.
const CLOCK: &str = "the clock";

/// Begins to rebuild an agent.
pub fn begin<'a>(
    agents: &'a Agents,
    name: &'a str,
    request: RebuildRequest,
) -> BoxFuture<'a, Result<AgentInfo, ErrorBody>> {
    Box::pin(async move {
        let agent = rebuildable(agents, name).await?;
        finish(agents, &agent.space, name).await?;
        if rebuild_of(&agents.context, name).is_some() {
            let text = format!(
                "{name} is already being rebuilt: switch to the new program with `synod rebuild \
             accept {name}`, or discard the rebuild with `synod rebuild drop {name}`"
            );
            return Err(error(Code::Exists, text));
        }
        check_no_other_rebuild(&agents.context.node, &agent.space, name).await?;
        let copy = deployed::copy_new(&agents.context, &agent, &request).await?;
        let from = match request.from {
            Some(from) => from,
            None => history::beginning_of(&agent.space, name).await?,
        };
        let shared = predicates::shared(&agent.space, name).await?;
        let of = RebuildOf { agent: name.to_owned(), shared, holds_agenda: true };
        let mut options = options_for(&agents.context, &agent, of);
        options.engine = copy.as_ref().map(|it| it.engine).or(options.engine);
        let run = RunRequest {
            program: copy.map_or(request.program, |it| it.file.to_string_lossy().into_owned()),
            name: Some(format!("{name}{REBUILD_SUFFIX}")),
            space: Some(agent.space.name().to_owned()),
            options,
            keep: true,
            from: Some(from),
            elapsed_ms: None,
        };
        try_program(&agents.context, &agent, &run, request.strict).await?;
        forget_rebuild(&agents.context, &agent.space, name).await?;
        deployed::remove_copies(&agents.context, name, Some(Path::new(&run.program)));
        agent.move_cursors().await;
        agents.run(agent.space.clone(), run).await
    })
}

/// Loads a program without running it, so that a wrong one does not cost the way back from the last rebuild.
async fn try_program(
    context: &Arc<Context>,
    agent: &AgentHandle,
    run: &RunRequest,
    is_strict: bool,
) -> Result<(), ErrorBody> {
    let space = &agent.space;
    let first = beginning::find(space, run.from.as_deref().unwrap_or(beginning::BEGINNING)).await?;
    let definition = definition_of(space, run)?;
    let folder = context.folders.make(&definition.name)?;
    let log = AgentLog::open_in(&folder, space);
    let handle = AgentHandle::idle(context, definition.clone(), space.clone(), log);
    let role = Role::Side { agent: definition.name.clone(), lasting: false };
    let loaded = load_as(context, &handle, role, None).await;
    handle.log.close();
    let (_, loaded) = loaded.map_err(|e| e.body())?;
    if is_strict && loaded.exports.is_empty() && !agent.status.exports().is_empty() {
        let text = format!(
            "{} is not rebuilt, because the new program has no exported/1, so members and token \
             holders could call all of its predicates: correct that, or add --no-strict",
            agent.definition.name
        );
        return Err(error(Code::Refused, text));
    }
    let name = &agent.definition.name;
    if let Some(idle) = hazards::new_idle_handlers(agent, name, &loaded).await?.first() {
        let text = format!(
            "{idle}\n{name} is not rebuilt. If the clause is meant, first use `synod deploy --confirm handler`"
        );
        return Err(error(Code::Refused, text));
    }
    sealing::check(agent, &definition, &loaded).await?;
    reading::check_new_rebuild(agent, &loaded, first).await
}

/// Returns how far a rebuild is, and how its facts differ from the agent's.
pub fn compare<'a>(
    agents: &'a Agents,
    name: &'a str,
) -> BoxFuture<'a, Result<RebuildInfo, ErrorBody>> {
    Box::pin(async move {
        agents.context.wait_for_start(name).await?;
        let agent = agents.context.find_in_open_space(name)?;
        let rebuild = rebuild_of(&agents.context, name);
        if rebuild.is_none() {
            check_no_other_rebuild(&agents.context.node, &agent.space, name).await?;
        }
        let shared = match &rebuild {
            Some(rebuild) => predicates::shared_by(&rebuild.definition),
            None => predicates::shared(&agent.space, name).await?,
        };
        let read_now = predicates::declared_among(&agent.space, name, shared.clone()).await?;
        let difference = difference::of(&agent, rebuild.as_ref(), shared).await?;
        let mut told = RebuildInfo { agent: name.to_owned(), read_now, ..RebuildInfo::default() };
        match &rebuild {
            Some(rebuild) => describe(agents, &agent, rebuild, &difference, &mut told).await?,
            None if difference.predicates.iter().any(|predicate| predicate.new > 0) => {}
            None => return Err(not_rebuilt(name)),
        }
        let Difference { predicates, revived, recounted, .. } = difference;
        Ok(RebuildInfo { predicates, revived, recounted, ..told })
    })
}

/// Adds what is known only of a rebuild that runs.
async fn describe(
    agents: &Agents,
    agent: &AgentHandle,
    rebuild: &AgentHandle,
    difference: &Difference,
    told: &mut RebuildInfo,
) -> Result<(), ErrorBody> {
    let met = rebuild.status.doubts().clone();
    (told.skipped, told.carried) = (met.unrepeated.skipped(), met.unrepeated.carried());
    let lost = [Reason::Unfit, Reason::Reshaped].map(|why| met.unrepeated.names(why));
    told.undone.extend(lost.into_iter().flatten().cloned());
    told.read_now.extend(met.called);
    told.read_now.extend(met.unrepeated.names(Reason::Missing).filter(|it| *it == CLOCK).cloned());
    told.refused_calls.extend(met.refused);
    told.unwritten.extend(met.unwritten);
    let first_letter =
        letters::first_erring(&letters::added(&agents.letters, agent, rebuild).await?);
    told.first_error = met.skipped.map(|at| at.index).into_iter().chain(first_letter).min();
    if unsent::may_send(rebuild) {
        told.unsent = unsent::unsent(agents, agent, rebuild).await?;
    }
    told.doubts = doubts::doubts(&agents.letters, agent, rebuild, &difference.predicates).await?;
    told.newly_failed = Some(events::newly_failed(agent, rebuild).await?).filter(|n| *n > 0);
    let work = agenda::difference(&agent.space, &rebuild.definition, Some(&rebuild.status)).await?;
    (told.schedules, told.unmatched) = (work.schedules(), work.unmatched());
    told.held_back = rebuild.status.held_back();
    let info = told.rebuild.insert(info(&agents.context, rebuild).await);
    info.warnings.extend(warnings::of_exchange(agents, agent, rebuild).await?);
    info.warnings.extend(told.unmatched.iter().map(|text| warning(&info.program, text.clone())));
    info.warnings.extend(warnings::of_difference(rebuild, difference));
    info.warnings.extend(warnings::of_doubts(rebuild, &told.doubts));
    if let Some(why) = nodes::why_overtaken(&agents.context.node, &agent.space, &told.agent).await?
    {
        info.warnings.push(warning(&info.program, why));
    }
    Ok(())
}

/// Gives a rebuild up, with its facts.
pub async fn give_up(agents: &Agents, name: &str) -> Result<(), ErrorBody> {
    let rebuild = format!("{name}{REBUILD_SUFFIX}");
    // The agent may have moved to another node.
    let space = agents
        .context
        .find_in_open_space(name)
        .or_else(|e| agents.context.agent(&rebuild).ok_or(e))?
        .space
        .clone();
    if agents.swaps.is_swapping(name) {
        return Err(being_swapped(name));
    }
    finish(agents, &space, name).await?;
    let was_here =
        rebuild_of(&agents.context, name).is_some() || agents.context.is_starting(&rebuild);
    if was_here {
        agents.stop(&rebuild).await?;
    }
    nodes::release_rebuild(&agents.context.node, &space, name).await;
    let folder = agents.context.folders.of(&rebuild);
    if (was_here || previous::has_previous(&folder))
        && nodes::why_overtaken(&agents.context.node, &space, name).await?.is_some()
    {
        // The facts are another node's.
        previous::forget_previous(&folder);
        return Ok(());
    }
    check_no_other_rebuild(&agents.context.node, &space, name).await?;
    forget_rebuild(&agents.context, &space, name).await?;
    deployed::remove_copies(&agents.context, name, None);
    agents.context.unregister(&rebuild);
    Ok(())
}

/// Returns the agent that rebuilds another one, if it runs.
fn rebuild_of(context: &Context, name: &str) -> Option<AgentHandle> {
    let rebuild = context.agent(&format!("{name}{REBUILD_SUFFIX}"));
    rebuild.filter(|rebuild| rebuild.status.is_alive())
}

/// Returns an agent whose main engine runs or is paused here.
async fn rebuildable(agents: &Agents, name: &str) -> Result<AgentHandle, ErrorBody> {
    let context = &*agents.context;
    context.wait_for_start(name).await?;
    if agents.swaps.is_swapping(name) {
        return Err(being_swapped(name));
    }
    let agent = context.find_in_open_space(name)?;
    if agent.definition.options.rebuild.is_some() {
        let text = format!("{name} is itself a rebuild: name the original agent");
        return Err(error(Code::Refused, text));
    }
    match agent.status.held_even_if_paused() {
        Some((known, _)) if known == name => Ok(agent),
        Some(_) => {
            let text = format!(
                "{name} cannot be rebuilt, because each node runs an instance of it on shared \
                 facts (`:- agent(each)`)"
            );
            Err(error(Code::Refused, text))
        }
        None => {
            let holder = Seen::read(&agent.space, name).await?.holder;
            let text = match holder.filter(|node| *node != context.node) {
                Some(node) if rebuild_of(context, name).is_some() => format!(
                    "{name} runs on node {node}, and its rebuild is on this node: run `synod agent \
                     move {name} {}` on {node}, or discard the rebuild with `synod rebuild drop \
                     {name}`",
                    context.node
                ),
                Some(node) => runs_elsewhere(name, &node),
                None => {
                    let why = agent.status.why_not_running().or(agent.status.run_state().why);
                    format!("{name} does not run on this node: {}", why.unwrap_or_default())
                }
            };
            Err(error(Code::Stopped, text))
        }
    }
}

/// Says where the commands of a rebuild have to be given.
pub fn runs_elsewhere(name: &str, node: &str) -> String {
    format!("{name} does not run on this node: it runs on node {node}, so run this command there")
}

/// Returns the options of an agent's rebuild, which has the agent's limits and grants.
fn options_for(context: &Context, agent: &AgentHandle, of: RebuildOf) -> AgentOptions {
    // Its multicast groups are the old program's.
    AgentOptions {
        rebuild: Some(of),
        multicast: Vec::new(),
        ..context.options_of(agent).into_owned()
    }
}

fn being_swapped(name: &str) -> ErrorBody {
    error(Code::Busy, format!("{name} is being swapped with its rebuild: try again"))
}

/// Removes what an earlier rebuild has left: facts, letters, what it held back, and the program from before.
async fn forget_rebuild(context: &Context, space: &Space, name: &str) -> Result<(), ErrorBody> {
    nodes::become_rebuilder(&context.node, space, name).await?;
    let rebuild = format!("{name}{REBUILD_SUFFIX}");
    previous::forget_previous(&context.folders.of(&rebuild));
    let of = rebuild.clone();
    let look = space.read_state(move |state| {
        let letters = state.agents().get(&of).map(|known| known.letters.keys().copied());
        letters.into_iter().flatten().collect::<Vec<_>>()
    });
    let positions = look.await.ok_or_else(stopping)?;
    if !positions.is_empty() {
        // Letters that stay are those of an earlier rebuild, and are listed as such.
        drop(space.commit(&Command::DropLetters { agent: rebuild, positions }).await);
    }
    agenda::clear(space, name).await?;
    Stage::of_rebuild(name).clear(space, &Watch::default()).await
}

/// Returns whether a draft was written, and has not met a conflict.
fn written(committed: Committed) -> Result<bool, ErrorBody> {
    match committed {
        Committed::At(_) => Ok(true),
        Committed::Conflict(_) => Ok(false),
        Committed::Refused(why) => Err(why),
        Committed::NotProposed(why) => Err(synod_space::proposal_error(&why)),
        Committed::Unknown(_) => Err(synod_space::unknown_outcome()),
    }
}

fn not_rebuilt(name: &str) -> ErrorBody {
    let text = format!(
        "{name} is not being rebuilt on this node: start a rebuild with `synod rebuild {name} \
         FILE`"
    );
    error(Code::NotFound, text)
}
