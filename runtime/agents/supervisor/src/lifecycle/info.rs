//! Agents as `agent list` and `status` show them.

use std::sync::atomic::Ordering;
use std::time::Instant;
use synod_agent_core::MAILBOX_BYTES;
use synod_api::{AgentInfo, near};
use synod_context::agent::missed;
use synod_context::agent::status::{RunState, State};
use synod_context::{AgentHandle, Context};
use synod_core::apply::MAX_LETTERS;
use synod_core::level::Level;
use synod_engine_client::resident;
use synod_programs::choice::engine_in;
use synod_programs::deployment::Seen;
use synod_programs::needs::granted_by;
use synod_space::Unavailable;

/// Returns an agent as `agent list` and `status` show it.
pub async fn info(context: &Context, agent: &AgentHandle) -> AgentInfo {
    let (node, name) = (context.node.as_str(), agent.definition.name.clone());
    let instance = format!("{name}@{node}");
    let program = agent.side_engines.program();
    // Before the state, which has the number by the time that the status no longer does.
    let own_missed = agent.status.missed();
    let look = agent.space.read_state(move |state| {
        let in_space = if state.agents().contains_key(&name) { name.clone() } else { instance };
        let found = state.agents().get(&in_space);
        let (mut known, letters) =
            (found.map(|it| it.without_letters()), found.map_or(0, |it| it.letters.len() as u64));
        known.iter_mut().for_each(|it| it.cursor = state.cursor_of(&name).unwrap_or(it.cursor));
        let version = program.and_then(|it| Seen::of(state, &name).version_of(&it));
        (known, letters, state.index(), version, missed::registered(state, &in_space), in_space)
    });
    let (known, letters, index, version, missed, in_space) = look.await.unwrap_or_default();
    let oldest = context.lag(&agent.space, &in_space).await;
    let run_state = shown_state(agent);
    let (handled, failed, deaths) = agent.status.counts();
    let (calls, call_errors) = agent.status.routes().totals();
    let lag = known.as_ref().map_or(0, |known| {
        let is_at_work = agent.status.is_starting()
            || agent.status.is_running() && !agent.status.is_idle.load(Ordering::Relaxed);
        let is_here = known.holder.as_ref().is_none_or(|it| it == node);
        if !(is_here && is_at_work) && agent.definition.options.rebuild.is_none() {
            return oldest.commands;
        }
        // A handler counts until its effects are carried out, and a rebuild also repeats what is no event.
        index.saturating_sub(agent.status.handled_index().max(known.cursor.index.saturating_sub(1)))
    });
    // The limit is that of each engine.
    let pids = agent.partitions.here().into_values().filter_map(|it| it.status.run_state().pid);
    let (memory, max_memory) =
        (pids.chain(run_state.pid).filter_map(resident).max(), agent.definition.max_memory());
    let dropped_triggers = agent.mailbox.lock().dropped();
    let echoes = agent.conversations.lock().echoes;
    let queue_bytes = agent.mailbox.lock().bytes() as u64;
    let near = [
        near::limit("memory", memory.unwrap_or(0), max_memory),
        near::limit("queue", queue_bytes, MAILBOX_BYTES as u64),
        program.filter(|it| version.is_none() && context.is_from_space(agent, *it)).and_then(
            |_| {
                let is_kept =
                    agent.status.is_alive() && !context.is_of_deployment(&agent.definition);
                is_kept.then(|| {
                format!(
                    "the agent runs the last version of its removed deployment: to run {} again, \
                     use `synod agent reload {}`",
                    agent.definition.program.display(),
                    agent.definition.name
                )
            })
            },
        ),
        (agent.side_engines.is_left_out.load(Ordering::Relaxed) && agent.status.is_alive()).then(
            || {
                "this node does not run the deployed version: see `synod agent logs`, and the \
                 node's --accept option"
                    .to_owned()
            },
        ),
    ];
    let mut info = AgentInfo {
        name: agent.definition.name.clone(),
        space: agent.definition.space.clone(),
        state: run_state.state.name().to_owned(),
        why: run_state.why,
        has_other_program: (run_state.state == State::Standby)
            .then(|| agent.status.has_other_program.load(Ordering::Relaxed)),
        program: agent.definition.program.display().to_string(),
        engine: agent.side_engines.accepted_program().map(|(_, hash)| engine_in(&hash)),
        holder: known.as_ref().and_then(|known| known.holder.clone()),
        epoch: known.as_ref().map_or(0, |known| known.epoch),
        cursor: known.as_ref().map_or_else(String::new, |known| known.cursor.to_string()),
        lag,
        catching_up: agent.status.catching_up(index),
        handled,
        handled_per_s: agent.status.rate(),
        failed,
        skipped: agent.status.skipped(),
        lag_seconds: oldest.seconds,
        calls,
        call_errors,
        deaths,
        version,
        grants: granted_by(&context.options_of(agent)).iter().map(ToString::to_string).collect(),
        stalled_seconds: agent.status.stalled_seconds(index, Instant::now()),
        live_solved: agent.side_engines.live_solved.load(Ordering::Relaxed),
        attempts: agent.status.attempts.load(Ordering::Relaxed),
        failed_attempts: agent.status.failed_attempts.load(Ordering::Relaxed),
        restarts: agent.status.restarts(),
        missed: missed.max(own_missed),
        echoes,
        letters,
        max_letters: if agent.space.level() < Level::FIFTH { MAX_LETTERS as u64 } else { 0 },
        dropped: dropped_triggers,
        queue_bytes,
        max_queue_bytes: MAILBOX_BYTES as u64,
        pid: run_state.pid,
        memory,
        max_memory,
        near: near.into_iter().flatten().collect(),
        warnings: agent.status.warnings(),
        is_misordered: agent.log.is_misordered(),
        fallbacks: agent.log.fallbacks().0.clone(),
        events: agent.status.events(),
        exports: agent.status.exports(),
        partitions: Vec::new(),
    };
    info.near.extend(info.far_behind());
    if known.is_some_and(|it| it.partitioning.layout.count > 0) {
        super::partitions::add_to(&mut info, node, agent).await;
    }
    info
}

/// Returns an agent's state. On a node that is out of the space no event arrives, so its task notices nothing.
fn shown_state(agent: &AgentHandle) -> RunState {
    let run_state = agent.status.run_state();
    let is_out = matches!(
        agent.space.check_requests(),
        Err(Unavailable::Removed(_) | Unavailable::Superseded(_))
    );
    if !is_out || !matches!(run_state.state, State::Running | State::Standby) {
        return run_state;
    }
    let why = format!("this node is no longer a member of the space {}", agent.space.name());
    RunState { state: State::Waiting, why: Some(why), ..run_state }
}
