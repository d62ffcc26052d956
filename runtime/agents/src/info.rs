//! Agents as `agent list` and `status` show them.

use super::Agents;
use super::alias::prefix;
use super::context::AgentHandle;
use super::mailbox::MAILBOX_BYTES;
use super::status::RunState;
use super::task::dispatch::MAX_CURSOR_LAG;
use std::sync::atomic::Ordering;
use std::time::Instant;
use synod_api::{AgentBehind, AgentInfo, REBUILD_SUFFIX, near};
use synod_core::apply::{Agent, Effect, MAX_LETTER_BYTES, MAX_LETTERS, State};
use synod_core::kb::Position;
use synod_space::{Space, Unavailable};

impl Agents {
    pub(super) async fn info(&self, agent: &AgentHandle) -> AgentInfo {
        let name = agent.definition.name.clone();
        let instance = format!("{name}@{}", self.context.node);
        let look = agent.space.read_state(move |state| {
            let agents = state.agents();
            let known = agents.get(&name).or_else(|| agents.get(&instance)).cloned();
            (known, state.index())
        });
        let (known, index) = look.await.unwrap_or_default();
        let run_state = shown_state(agent);
        let (handled, failed, deaths) = agent.status.counts();
        let letters = known.as_ref().map_or(0, |known| known.letters.len() as u64);
        let kept = known.iter().flat_map(|known| known.letters.values());
        let letter_bytes = kept.map(|letter| letter.event.len() as u64).sum();
        let lag = known.as_ref().map_or(0, |known| {
            // The cursor follows commands that are not for its agent only now and then.
            index.saturating_sub(
                agent.status.handled_index().max(known.cursor.index.saturating_sub(1)),
            )
        });
        let (memory, max_memory) =
            (run_state.pid.and_then(resident), agent.definition.options.max_memory);
        let queue_bytes = agent.mailbox.bytes() as u64;
        let behind = (lag >= near::LAG).then(|| format!("behind: {lag} commands"));
        let near = [
            near::limit("memory", memory.unwrap_or(0), max_memory),
            near::limit("queue", queue_bytes, MAILBOX_BYTES as u64),
            near::limit("letters", letters, MAX_LETTERS as u64),
            near::limit("size of letters", letter_bytes, MAX_LETTER_BYTES as u64),
            behind,
        ];
        AgentInfo {
            name: agent.definition.name.clone(),
            space: agent.definition.space.clone(),
            state: if run_state.state.is_empty() { "starting" } else { run_state.state }.to_owned(),
            why: run_state.why,
            program: agent.definition.program.display().to_string(),
            holder: known.as_ref().and_then(|known| known.holder.clone()),
            epoch: known.as_ref().map_or(0, |known| known.epoch),
            cursor: known.as_ref().map_or_else(String::new, |known| known.cursor.to_string()),
            lag,
            catching_up: agent.status.catching_up(index),
            handled,
            handled_per_s: agent.status.rate(),
            failed,
            skipped: agent.status.skipped(),
            lag_seconds: agent.status.lag_seconds(index, Instant::now()),
            deaths,
            live_solved: agent.side_engines.live_solved.load(Ordering::Relaxed),
            restarts: agent.status.restarts(),
            missed: agent.status.missed(),
            letters,
            max_letters: MAX_LETTERS as u64,
            dropped: agent.mailbox.dropped(),
            queue_bytes,
            max_queue_bytes: MAILBOX_BYTES as u64,
            pid: run_state.pid,
            memory,
            max_memory,
            near: near.into_iter().flatten().collect(),
            warnings: agent.status.warnings(),
            is_misordered: agent.log.is_misordered(),
            events: agent.status.events(),
            exports: agent.status.exports(),
        }
    }

    /// Samples how much each agent has handled, for its rate.
    pub fn sample(&self, now: Instant) {
        for agent in self.context.agents() {
            agent.status.sample(now);
            agent.status.lag_seconds(agent.space.feed().applied(), now);
        }
    }
}

/// Returns the agents of a space that have not handled all of its log: those that run on no node, and those
/// that run and are far behind.
pub async fn agents_behind(space: &Space) -> Vec<AgentBehind> {
    let look = space.read_state(|state| {
        let place = |agent: &Agent| (agent.cursor, agent.holder.is_some());
        let all = state.agents().iter().filter(|(name, _)| !is_dropped_rebuild(state, name));
        all.map(|(name, agent)| (name.clone(), place(agent))).collect::<Vec<_>>()
    });
    let is_behind = |(agent, (cursor, is_held)): (String, (Position, bool))| {
        let lag = space.feed().applied().saturating_sub(cursor.index);
        // The cursor of a running agent follows commands that are not for it only now and then.
        let is_behind = (!is_held || lag > MAX_CURSOR_LAG) && has_event_from(space, cursor);
        is_behind.then_some(AgentBehind { agent, lag })
    };
    look.await.unwrap_or_default().into_iter().filter_map(is_behind).collect()
}

/// Warns of the agents with facts that run on no node, and whose next command this node no longer has.
pub async fn overtaken_warnings(space: &Space) -> Vec<String> {
    if space.has_changes_from(1) {
        return Vec::new();
    }
    let look = space.read_state(|state| {
        let idle = state.agents().iter().filter(|(name, agent)| {
            agent.holder.is_none() && !agent.declared.is_empty() && !name.ends_with(REBUILD_SUFFIX)
        });
        idle.map(|(name, agent)| (name.clone(), agent.cursor.index)).collect::<Vec<_>>()
    });
    let idle = look.await.unwrap_or_default().into_iter();
    let overtaken = idle.filter(|(_, next)| !space.has_changes_from(*next));
    let warning = |(name, next): (String, u64)| {
        format!(
            "{name} does not run, and retention has deleted commands here that it has not handled, from index {next} on; \
             if it is retired, run an empty file under its name once"
        )
    };
    overtaken.map(warning).collect()
}

/// The space keeps the cursor of a rebuild that was given up.
fn is_dropped_rebuild(state: &State, name: &str) -> bool {
    name.strip_suffix(REBUILD_SUFFIX).map(prefix).is_some_and(|prefix| {
        let mut own = state.kb().predicates().filter(|(of, _)| of.name.starts_with(&*prefix));
        own.all(|(_, facts)| facts.is_empty())
    })
}

/// Returns an agent's state. On a node that is out of the space no event arrives, so its task notices nothing.
fn shown_state(agent: &AgentHandle) -> RunState {
    let run_state = agent.status.run_state();
    let is_out = matches!(
        agent.space.check_requests(),
        Err(Unavailable::Removed(_) | Unavailable::Superseded(_))
    );
    if !is_out || !matches!(run_state.state, "running" | "standby") {
        return run_state;
    }
    let why = format!("this node is no longer a member of the space {}", agent.space.name());
    RunState { state: "waiting", why: Some(why), ..run_state }
}

/// Whether there is an event at a position or after it, or the feed does not go back so far.
fn has_event_from(space: &Space, from: Position) -> bool {
    let Some(behind) = space.feed().changes_after(from.index.saturating_sub(1), usize::MAX) else {
        return true;
    };
    behind.changes.iter().any(|change| {
        change.effects.iter().any(|(n, effect)| {
            let at = Position { index: change.index, n: *n };
            matches!(effect, Effect::Emitted { .. }) && at >= from
        })
    })
}

/// Returns a process's resident memory in bytes.
pub fn resident(pid: u32) -> Option<u64> {
    let statm = std::fs::read_to_string(format!("/proc/{pid}/statm")).ok()?;
    let pages: u64 = statm.split_whitespace().nth(1)?.parse().ok()?;
    Some(pages * rustix::param::page_size() as u64)
}
