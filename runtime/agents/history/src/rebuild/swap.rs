//! A rebuild takes the place of its agent, and back.

use super::difference::last_forgotten;
use super::exchange::Unfinished;
use super::exchange::finish;
use super::handover::{Handover, compare_work};
use super::loaded_files::LoadedFiles;
use super::predicates::{pairs, shared_by};
use super::previous::{PREVIOUS_FILE, PREVIOUS_FILES, has_previous};
use super::warnings::{has_changed, of_difference, of_doubts, of_held_back};
use super::{being_swapped, difference, doubts, events, not_rebuilt};
use super::{deployed, latecomers, standstill};
use super::{nodes, options_for, rebuild_of, rebuildable, stop, unsent, warnings};
use futures_util::future::BoxFuture;
use std::time::Duration;
use synod_agent_core::Release;
use synod_api::stopping;
use synod_api::{
    AgentInfo, AgentOptions, Code, ErrorBody, FactsDifference, Problem, REBUILD_SUFFIX, RunRequest,
    error,
};
use synod_bulk::staging::check;
use synod_context::{AgentHandle, Context};
use synod_core::command::Exchange;
use synod_engines::load::hazards::OPENS;
use synod_engines::reading;
use synod_programs::annotations::needs_of;
use synod_programs::definition::Definition;
use synod_programs::dialects::invariants_of;
use synod_programs::needs::{granted_by, missing_flags};
use synod_programs::rebuilder::check_no_other_rebuild;
use synod_programs::{deployment, rebuilt, warning};
use synod_space::Space;
use synod_store::past::PastError;
use synod_supervisor::Agents;
use synod_supervisor::lifecycle::info::info;
use tokio::time::timeout;

/// How far a rebuild may be behind when it takes the agent's place: the agent pauses for as long as that takes.
const MAX_LAG: u64 = 2000;

/// Has a rebuild take the place of its agent, with its facts. Returns the agent. With `is_strict`, the two must have the
/// same activities pending.
pub fn accept<'a>(
    agents: &'a Agents,
    name: &'a str,
    is_strict: bool,
) -> BoxFuture<'a, Result<AgentInfo, ErrorBody>> {
    Box::pin(async move {
        let agent = rebuildable(agents, name).await?;
        check_no_other_rebuild(&agents.context.node, &agent.space, name).await?;
        let rebuild = rebuild_of(&agents.context, name).ok_or_else(|| not_rebuilt(name))?;
        nodes::check_not_overtaken(&agents.context.node, &agent.space, name).await?;
        // The program from before the last exchange gets back the facts that it has written itself.
        if !has_previous(&agents.context.folders.of(&rebuild.definition.name)) {
            reading::check_swap(&agent).await?;
            reading::declarations::check_rebuilt(&agent, &rebuild).await?;
        }
        let kept = synod_prolog::invariant::relation::among(&rebuild.status.doubts().invariants);
        synod_engines::migrate::notes::dropped_columns(&agent.space, name, kept, Vec::new())
            .await?;
        swap(agents, agent, rebuild, is_strict).await
    })
}

/// Has the program and the facts from before the last exchange take the agent's place again. They handle first what has
/// come since.
pub fn take_back<'a>(
    agents: &'a Agents,
    name: &'a str,
) -> BoxFuture<'a, Result<AgentInfo, ErrorBody>> {
    Box::pin(async move {
        let agent = rebuildable(agents, name).await?;
        finish(agents, &agent.space, name).await?;
        deployed::fetch_previous(&agents.context, &agent).await?;
        // A rebuild that runs without this file is a new one, and no way back.
        let folder = agents.context.folders.of(&format!("{name}{REBUILD_SUFFIX}"));
        let previous = std::fs::read(folder.join(PREVIOUS_FILE)).map_err(|_| {
            let text = format!(
                "{name} has no previous program to go back to: it is gone after `drop` or another \
             rebuild, and only the node that did the swap has that of an agent which is not \
             deployed. To recompute the previous facts, run `synod rebuild {name} FILE` with that \
             program"
            );
            error(Code::NotFound, text)
        })?;
        check_no_other_rebuild(&agents.context.node, &agent.space, name).await?;
        nodes::check_not_overtaken(&agents.context.node, &agent.space, name).await?;
        let running = rebuild_of(&agents.context, name);
        let is_fresh = running.is_none();
        let rebuild = match running {
            Some(rebuild) => rebuild,
            None => {
                let previous: Definition = serde_json::from_slice(&previous)
                    .map_err(|e| error(Code::Damaged, format!("{PREVIOUS_FILE}: {e}")))?;
                let files = std::fs::read(folder.join(PREVIOUS_FILES)).unwrap_or_default();
                let files = synod_store::json::decode(&files).unwrap_or_default();
                check_way_back(&agent.space, name, &previous, files).await?;
                let run = agents.run_request(&previous);
                // The agent may have got other grants since.
                let granted = previous
                    .options
                    .rebuild
                    .clone()
                    .map(|of| options_for(&agents.context, &agent, of));
                let options = AgentOptions {
                    engine: previous.options.engine,
                    ..granted.unwrap_or(run.options)
                };
                let run = RunRequest { keep: true, options, ..run };
                agents.run(agent.space.clone(), run).await?;
                rebuild_of(&agents.context, name).ok_or_else(stopping)?
            }
        };
        catch_up(&agents.context, &rebuild).await?;
        unsent::check_all_sent(agents, &agent, &rebuild, is_fresh).await?;
        check_all_repeated(&agent, &rebuild).await?;
        swap(agents, agent, rebuild, true).await
    })
}

/// Waits until a rebuild has handled all that is there now, and has nearly caught up with what comes meanwhile.
async fn catch_up(context: &Context, rebuild: &AgentHandle) -> Result<(), ErrorBody> {
    let present = rebuild.space.feed().applied();
    loop {
        let wanted = rebuild.space.feed().applied().saturating_sub(MAX_LAG).max(present);
        let reached = rebuild.status.wait_until_handled(wanted);
        if timeout(Duration::from_secs(1), reached).await.is_ok() {
            return Ok(());
        }
        if context.is_stopping() {
            return Err(stopping());
        }
        if !rebuild.status.is_running() {
            let why = rebuild.status.run_state().why.unwrap_or_default();
            return Err(error(Code::Stopped, format!("the rebuild is not running: {why}")));
        }
    }
}

/// Has a rebuild take the place of its agent. That goes on if the client does not wait, or both would stay stopped.
async fn swap(
    agents: &Agents,
    agent: AgentHandle,
    rebuild: AgentHandle,
    is_strict: bool,
) -> Result<AgentInfo, ErrorBody> {
    let lag = agent.space.feed().applied().saturating_sub(rebuild.status.handled_index());
    if lag > MAX_LAG {
        let text = format!("the rebuild is {lag} commands behind: wait until it has caught up");
        return Err(error(Code::Behind, text));
    }
    let missed = rebuild.status.missed();
    if missed > 0 {
        let text = format!(
            "retention has removed {missed} commands before the rebuild handled them, so the \
             rebuilt facts lack their results: discard the rebuild with `synod rebuild drop {}`",
            agent.definition.name
        );
        return Err(error(Code::Refused, text));
    }
    // This reads all facts, so it is done while both still run.
    let shared = shared_by(&rebuild.definition);
    let difference = difference::of(&agent, Some(&rebuild), shared).await?;
    let remarks = of_difference(&rebuild, &difference);
    let held_back = of_held_back(&rebuild, &difference);
    let doubts = of_doubts(
        &rebuild,
        &doubts::doubts(&agents.letters, &agent, &rebuild, &difference.predicates).await?,
    );
    let agents = agents.clone();
    let swapped =
        tokio::spawn(async move { stop_and_swap(&agents, &agent, &rebuild, is_strict).await });
    let mut told = swapped.await.map_err(|_| stopping())??;
    told.warnings.extend(remarks.into_iter().chain(held_back).chain(doubts));
    Ok(told)
}

async fn stop_and_swap(
    agents: &Agents,
    agent: &AgentHandle,
    rebuild: &AgentHandle,
    is_strict: bool,
) -> Result<AgentInfo, ErrorBody> {
    let (space, name) = (&agent.space, &agent.definition.name);
    let _swapping = agents.swaps.mark(name).ok_or_else(|| being_swapped(name))?;
    let (mut handover, mut warnings) = match stop_and_check(agents, agent, rebuild, is_strict).await
    {
        Ok(stopped) => stopped,
        Err(why) => {
            stop::resume(agents, agent, rebuild).await;
            return Err(why);
        }
    };
    let (old, new) =
        (agents.run_request(&agent.definition), agents.run_request(&rebuild.definition));
    // Whoever follows the agent must not take it for stopped.
    agent.status.set_replaced();
    agents.end(agent, Release::No).await;
    agent.status.set_starting();
    let exchanged = handover.exchange(rebuild).await;
    let (file, is_deployed) = (new.program.clone(), handover.version.is_some());
    let work = std::mem::take(&mut handover.work);
    warnings.extend(work.unmatched().into_iter().map(|text| warning(&file, text)));
    match exchanged {
        Ok(()) => {}
        Err(Unfinished::NotNoted(why)) => warnings.push(warning(
            &file,
            format!(
                "the swap is done, but `synod rebuild back` works only after this node has \
                 recorded the swap: {}",
                why.message
            ),
        )),
        Err(Unfinished::Undecided(why)) => {
            let text = format!(
                "the swap has begun, and will be completed or abandoned when the node starts \
                 again: {}",
                why.message
            );
            return Err(error(Code::Unknown, text));
        }
        Err(Unfinished::Refused(why) | Unfinished::Overtaken(why)) => {
            // Both go on as they were.
            let ended =
                rebuild_of(&agents.context, name).is_none().then_some((rebuild, new, false));
            for (handle, run, is_deployed) in [(agent, old, is_deployed)].into_iter().chain(ended) {
                if let Err(e) = restart(agents, handle, run, is_deployed).await {
                    tracing::error!("cannot restart an agent after its swap was refused: {e}");
                }
            }
            return Err(why);
        }
    }
    if is_deployed {
        // The history gets the index of the exchange. Otherwise the leader notes that of a later claim.
        drop(deployment::update(space, name, |_| ()).await);
    }
    // A deployed agent takes its program from the space.
    let run = if is_deployed { old } else { RunRequest { program: new.program, ..old } };
    let mut told = match restart(agents, agent, run, is_deployed).await {
        Ok(told) => told,
        Err(why) => {
            let text = format!("the swap is done, but {name} has not started: {}", why.message);
            warnings.push(warning(&file, text));
            AgentInfo { program: file, version: None, ..info(&agents.context, agent).await }
        }
    };
    drop(handover);
    work.realign(space, name).await;
    nodes::release_rebuild(&agents.context.node, space, name).await;
    told.warnings.extend(warnings);
    told.warnings
        .extend(agents.warn_of_standbys(name, &told.program, space).filter(|_| !is_deployed));
    Ok(told)
}

/// Stops both, and checks what can be compared only then. Their tasks go on, so that a refusal costs them nothing.
async fn stop_and_check<'a>(
    agents: &'a Agents,
    agent: &'a AgentHandle,
    rebuild: &AgentHandle,
    is_strict: bool,
) -> Result<(Handover<'a>, Vec<Problem>), ErrorBody> {
    if is_strict && warnings::opens(agent, rebuild) {
        let name = &agent.definition.name;
        let text = format!(
            "nothing has changed, because {OPENS} To swap anyway, run `synod rebuild accept {name} --yes`"
        );
        return Err(error(Code::Refused, text));
    }
    check_needs(&agents.context, agent, rebuild).await?;
    let last = stop::together(agents, agent, rebuild).await?;
    // Writers go on afterwards: the agent cannot end while its timers and activities wait.
    let standstill = standstill::reach(agent, rebuild).await?;
    let work = compare_work(agent, rebuild, is_strict).await?;
    drop(standstill);
    check_invariants(agent, rebuild).await?;
    if is_strict {
        latecomers::check(agent, rebuild).await?;
    }
    let warnings = warnings::of_exchange(agents, agent, rebuild).await?;
    let version = deployed::prepare(&agents.context, agent, rebuild).await?;
    Ok((Handover { agents, agent, is_strict, last, version, work }, warnings))
}

/// Refuses facts that break an invariant, as the exchange would. That would restart the agent from its file, which may have the
/// new program by now.
async fn check_invariants(agent: &AgentHandle, rebuild: &AgentHandle) -> Result<(), ErrorBody> {
    let (space, name) = (&agent.space, &agent.definition.name);
    let reported = rebuild.status.doubts().invariants.clone();
    let own = invariants_of(name, &reported);
    let predicates = pairs(space, name, shared_by(&rebuild.definition)).await?;
    let (agent, with) = ((name.clone(), 0), (rebuild.definition.name.clone(), 0));
    let exchange = Exchange { agent, with, predicates, checked: None };
    check::of_exchange(space, &exchange, &own).await.map(drop)
}

/// Refuses a program that needs permissions which the agent lacks here. After the swap this node could run neither program.
async fn check_needs(
    context: &Context,
    agent: &AgentHandle,
    rebuild: &AgentHandle,
) -> Result<(), ErrorBody> {
    let name = rebuild.definition.name.clone();
    let look = agent.space.read_state(move |state| state.agents().get(&name).map(needs_of));
    let needed = look.await.ok_or_else(stopping)?.unwrap_or_default();
    let Some(flags) = missing_flags(&needed, &granted_by(&context.options_of(agent))) else {
        return Ok(());
    };
    let text = format!(
        "nothing has changed, because the program needs {flags}, which {} lacks on this node: \
         pass it to `synod up` if the agent is deployed, or else to `synod run`",
        agent.definition.name
    );
    Err(error(Code::Refused, text))
}

/// Starts an agent or a rebuild whose task has ended for a swap.
async fn restart(
    agents: &Agents,
    ended: &AgentHandle,
    run: RunRequest,
    is_deployed: bool,
) -> Result<AgentInfo, ErrorBody> {
    let space = ended.space.clone();
    // A standby may have taken a deployed agent over meanwhile, which is no failure.
    let started =
        if is_deployed { agents.resume(space, run).await } else { agents.run(space, run).await };
    // The start may have failed before it took the agent's place in the list.
    started.inspect_err(|why| ended.status.set_failed(&why.message))
}

/// Returns an error unless the program from before is still there, and so are the events that it has not handled.
async fn check_way_back(
    space: &Space,
    name: &str,
    previous: &Definition,
    files: LoadedFiles,
) -> Result<(), ErrorBody> {
    let (rebuild, file) = (previous.name.clone(), previous.program.display().to_string());
    let look =
        space.read_state(move |state| state.agents().get(&rebuild).map(|it| it.cursor.index));
    let next = look.await.flatten().ok_or_else(stopping)?;
    match space.history(next.saturating_sub(1)).await {
        Ok(_) => {}
        Err(PastError::Gone { first }) => {
            let text = format!(
                "the previous facts are as of index {next}, but the log begins at index {first}, \
                 so they would lack the results of the events in between. To use the previous \
                 program with the current facts, run `synod agent stop {name}`, then run that \
                 program"
            );
            return Err(error(Code::Refused, text));
        }
        Err(e) => return Err(e.body()),
    }
    let changed = has_changed(space, previous).await?.then_some(file);
    if let Some(file) = changed.or(files.first_changed().await) {
        let text = format!(
            "{file} no longer contains the previous program, and the node keeps no copy: restore \
             the file"
        );
        return Err(error(Code::Refused, text));
    }
    Ok(())
}

/// Refuses to go back if the facts from before have not made up for all that has happened since the exchange.
async fn check_all_repeated(agent: &AgentHandle, rebuild: &AgentHandle) -> Result<(), ErrorBody> {
    let (space, name) = (&agent.space, &agent.definition.name);
    let difference = difference::of(agent, Some(rebuild), shared_by(&rebuild.definition)).await?;
    warnings::check_nothing_skipped(name, rebuild)?;
    let of = name.clone();
    let look =
        space.read_state(move |state| (last_forgotten(state), rebuilt::stopped_at(state, &of)));
    let (forgotten_at, exchanged_at) = look.await.ok_or_else(stopping)?;
    let since = exchanged_at.unwrap_or(0);
    let mut doubts = doubts::of_handlers(agent, rebuild).await;
    doubts.extend(doubts::of_dropped(agent, rebuild, &difference.predicates, since).await?);
    if let failed @ 1.. = events::newly_failed(agent, rebuild).await? {
        doubts.push(format!("{failed} of the previous program's handlers failed or threw"));
    }
    let why = if !difference.recounted.is_empty() && forgotten_at > exchanged_at {
        format!(
            "the changes to {} by events of a subject that has since been forgotten",
            difference.recounted.join(", ")
        )
    } else if let Some(doubt) =
        doubts.first().filter(|_| difference.predicates.iter().any(FactsDifference::differs))
    {
        format!("later changes, because {doubt}")
    } else {
        return Ok(());
    };
    let text = format!(
        "nothing has changed, because the previous facts may lack {why}. See `synod rebuild diff \
         {name}`. To go back anyway, run `synod rebuild accept {name} --yes`"
    );
    Err(error(Code::Refused, text))
}
