//! A rebuild takes the place of its agent, and back.

use super::difference::last_forgotten;
use super::exchange::{PREVIOUS_FILE, PREVIOUS_FILES, has_previous};
use super::loaded_files::LoadedFiles;
use super::predicates::shared_by;
use super::warnings::{has_changed, of_difference, of_doubts, of_held_back};
use super::{difference, doubts, events, not_rebuilt, transactions};
use super::{nodes, rebuild_of, rebuildable, unsent, warnings};
use crate::agent::request::request;
use crate::context::{AgentHandle, Context};
use crate::draft::commit;
use crate::errors::is_no_outside;
use crate::letters::opened;
use crate::program::definition::Definition;
use crate::program::rebuilt;
use crate::{Agents, reading, stopping};
use futures_util::future::BoxFuture;
use std::time::Duration;
use synod_agent_core::{Release, Request};
use synod_api::{AgentInfo, Code, ErrorBody, FactsDifference, REBUILD_SUFFIX, RunRequest, error};
use synod_core::command::{Command, Origin, Record, Transaction};
use synod_core::kb::Position;
use synod_space::Space;
use synod_store::past::PastError;
use tokio::time::timeout;

/// How far a rebuild may be behind when it takes the agent's place: the agent pauses for as long as that takes.
const MAX_LAG: u64 = 2000;
/// How long both may take to come to the same index.
const STOP_TIMEOUT: Duration = Duration::from_secs(60);

/// Has a rebuild take the place of its agent, with its facts. Returns the agent.
pub fn accept<'a>(
    agents: &'a Agents,
    name: &'a str,
) -> BoxFuture<'a, Result<AgentInfo, ErrorBody>> {
    Box::pin(async move {
        let agent = rebuildable(&agents.context, name).await?;
        nodes::check_no_other_rebuild(&agents.context.node, &agent.space, name).await?;
        let rebuild = rebuild_of(&agents.context, name).ok_or_else(|| not_rebuilt(name))?;
        nodes::check_not_overtaken(&agents.context.node, &agent.space, name).await?;
        // The program from before the last exchange gets back the facts that it has written itself.
        if !has_previous(&agents.context.folders.of(&rebuild.definition.name)) {
            reading::check_swap(&agent).await?;
        }
        swap(agents, agent, rebuild).await
    })
}

/// Has the program and the facts from before the last exchange take the agent's place again. They handle first what has
/// come since.
pub fn take_back<'a>(
    agents: &'a Agents,
    name: &'a str,
) -> BoxFuture<'a, Result<AgentInfo, ErrorBody>> {
    Box::pin(async move {
        let agent = rebuildable(&agents.context, name).await?;
        // A rebuild that runs without this file is a new one, and no way back.
        let folder = agents.context.folders.of(&format!("{name}{REBUILD_SUFFIX}"));
        let previous = std::fs::read(folder.join(PREVIOUS_FILE)).map_err(|_| {
        let text = format!(
            "{name} has no previous program to go back to: only the node that did the swap keeps \
             it, and backups do not. To recompute the previous facts, run `synod rebuild {name} \
             FILE` with that program"
        );
        error(Code::NotFound, text)
    })?;
        nodes::check_no_other_rebuild(&agents.context.node, &agent.space, name).await?;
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
                let run = RunRequest { keep: true, ..run };
                agents.run(agent.space.clone(), run).await?;
                rebuild_of(&agents.context, name).ok_or_else(stopping)?
            }
        };
        catch_up(&agents.context, &rebuild).await?;
        unsent::check_all_sent(agents, &agent, &rebuild, is_fresh).await?;
        check_all_repeated(&agent, &rebuild).await?;
        swap(agents, agent, rebuild).await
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
    let undone = transactions::undone(&agent, &difference.predicates).await?;
    let lost = transactions::warning_of(&rebuild, &undone);
    let held_back = of_held_back(&rebuild, &difference);
    let doubts = of_doubts(
        &rebuild,
        &doubts::doubts(&agents.letters, &agent, &rebuild, &difference.predicates).await?,
    );
    let agents = agents.clone();
    let swapped = tokio::spawn(async move { stop_and_swap(&agents, &agent, &rebuild).await });
    let mut info = swapped.await.map_err(|_| stopping())??;
    info.warnings.extend(remarks.into_iter().chain(lost).chain(held_back).chain(doubts));
    Ok(info)
}

async fn stop_and_swap(
    agents: &Agents,
    agent: &AgentHandle,
    rebuild: &AgentHandle,
) -> Result<AgentInfo, ErrorBody> {
    let (space, name) = (&agent.space, &agent.definition.name);
    let too_long = || {
        error(
            Code::Busy,
            "timed out while the events before the swap were being handled: try again",
        )
    };
    let stopped = timeout(STOP_TIMEOUT, stop_together(agent, rebuild)).await;
    let (old, new) =
        (agents.run_request(&agent.definition), agents.run_request(&rebuild.definition));
    // While a paused agent still says so.
    let warnings = warnings::of_exchange(agents, agent, rebuild).await;
    agents.end(agent, Release::No).await;
    agents.end(rebuild, Release::No).await;
    let exchanged = async {
        let last = stopped.map_err(|_| too_long())??;
        pass_handled_changes(agent, rebuild, last).await?;
        drop_unanswered(agent, rebuild).await?;
        let warnings = warnings?;
        agents.exchanges.exchange(agent, rebuild).await.map(|()| warnings)
    };
    let warnings = match exchanged.await {
        Ok(warnings) => warnings,
        Err(why) => {
            // Both go on as they were. An exchange that is still open is finished when the node starts.
            for run in [old, new].into_iter().filter(|_| !agents.exchanges.has_begun(name)) {
                if let Err(e) = agents.run(space.clone(), run).await {
                    tracing::error!("cannot restart an agent after its swap was refused: {e}");
                }
            }
            return Err(why);
        }
    };
    let run = RunRequest { program: new.program, from: None, ..old };
    let mut info = agents.run(space.clone(), run).await?;
    nodes::release_rebuild(&agents.context.node, space, name).await;
    info.warnings.extend(warnings);
    info.warnings.extend(agents.warn_of_standbys(&info.name, &info.program, space));
    Ok(info)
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
    let undone: Vec<_> =
        transactions::undone(agent, &difference.predicates).await?.into_keys().collect();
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
    let why = if !undone.is_empty() {
        format!(
            "what transactions, other agents, or handlers of messages and timers have written to {}",
            undone.join(", ")
        )
    } else if !difference.recounted.is_empty() && forgotten_at > exchanged_at {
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
         {name}`. To go back anyway, run `synod rebuild accept {name}`"
    );
    Err(error(Code::Refused, text))
}

/// Has both handle the events up to the same one, so that the new program does nothing again and misses nothing. Returns
/// that index.
async fn stop_together(agent: &AgentHandle, rebuild: &AgentHandle) -> Result<u64, ErrorBody> {
    // Neither begins another event while the last one is chosen. The rebuild may wait for the agent, so it is first.
    stop_after(rebuild, 0).await?;
    stop_after(agent, 0).await?;
    let last = agent.space.feed().applied();
    agent.status.set_last_index(last);
    stop_after(agent, last).await?;
    stop_after(rebuild, last).await?;
    if !agent.status.is_paused() {
        agent.status.wait_until_handled(last).await;
    }
    rebuild.status.wait_until_handled(last).await;
    Ok(last)
}

/// Moves a rebuild's cursor over the watched changes that the agent has handled after the last event. A rebuild watches
/// nothing, and the exchange gives the agent its cursor.
async fn pass_handled_changes(
    agent: &AgentHandle,
    rebuild: &AgentHandle,
    last: u64,
) -> Result<(), ErrorBody> {
    let (of, name) = (agent.definition.name.clone(), rebuild.definition.name.clone());
    let look = agent.space.read_state(move |state| {
        let (old, new) = (state.agents().get(&of)?, state.agents().get(&name)?);
        let (from, to) = (new.cursor, old.cursor.min(Position { index: last + 1, n: 0 }));
        let (epoch, seq) = (new.epoch, new.next_seq());
        let record = Record::default();
        (from < to).then_some(Origin::Agent { name, epoch, seq, from, to, record, letter: None })
    });
    let Some(origin) = look.await.ok_or_else(stopping)? else { return Ok(()) };
    let empty = Transaction::new(origin, 0, Vec::new(), Vec::new());
    commit(&agent.space, &Command::Transact(empty)).await
}

async fn stop_after(agent: &AgentHandle, index: u64) -> Result<(), ErrorBody> {
    let stopped = || error(Code::Stopped, format!("{} does not run", agent.definition.name));
    request(&agent.requests, Request::StopAfter(index)).await.map(drop).ok_or_else(stopped)
}

/// Drops the letters that a rebuild has because the agent has not called another system for the event, unless the agent has
/// that letter, too, or has not come to the event. Handed out again, they would make a call that somebody has given up, or that was never due.
async fn drop_unanswered(agent: &AgentHandle, rebuild: &AgentHandle) -> Result<(), ErrorBody> {
    let (space, name) = (&agent.space, rebuild.definition.name.clone());
    let names = [agent.definition.name.clone(), name.clone()];
    let look = space.read_state(move |state| {
        let [old, new] = names.map(|name| state.agents().get(&name));
        Some((old?.cursor, old?.letters.clone(), new?.letters.clone()))
    });
    let (next, old, new) = look.await.flatten().ok_or_else(stopping)?;
    let unanswered = opened(space, new).into_iter().filter(|(position, letter)| {
        *position < next && !old.contains_key(position) && is_no_outside(&letter.reason)
    });
    let positions: Vec<_> = unanswered.map(|(position, _)| position).collect();
    if positions.is_empty() {
        return Ok(());
    }
    let count = positions.len();
    commit(space, &Command::DropLetters { agent: name, positions }).await?;
    let text = format!(
        "{count} dead letters of the rebuild were dropped: once_outside/2 was never called for \
         their events"
    );
    agent.log.line("warning", &text);
    Ok(())
}
