//! A goal that names an index waits for the agent's handlers of the events up to there.

use std::time::Duration;
use synod_agent_core::filter::Filter;
use synod_api::{Code, ErrorBody, error};
use synod_context::agent::status::State;
use synod_context::{AgentHandle, AgentParts, Context};
use synod_core::apply::{Change, Effect};
use synod_core::datagrams::Datagram;
use synod_core::kb::Position;
use synod_programs::annotations::filter_of;
use synod_programs::deployment::Seen;
use tokio::time::{Instant, sleep, timeout};

/// How long a goal waits for an agent that starts or works.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How long it waits for other triggers than events, and for an agent that is not expected to catch up soon.
const SHORT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long it waits for an agent of which a part is paused.
const PAUSE_TIMEOUT: Duration = Duration::from_millis(100);
const INTERVAL: Duration = Duration::from_millis(10);
/// Bytes of the feed that are searched at a time.
const MAX_FEED_BYTES: usize = 64 << 10;

/// Waits for an agent. Returns its present handle, and whether it still has events up to `index` to handle.
pub(super) async fn wait(
    agent: &AgentHandle,
    context: &Context,
    index: u64,
) -> (AgentHandle, bool) {
    let (mut agent, since) = (agent.clone(), Instant::now());
    // An agent that does not go on is behind the events of others, too, and that costs no waiting.
    let is_paused = agent.status.state() == State::Paused;
    let index = if is_paused { index.max(agent.space.feed().applied()) } else { index };
    if index > 0 && agent.status.is_running() && agent.partitions.paused().is_empty() {
        drop(timeout(SHORT_TIMEOUT, agent.status.wait_until_handled(index)).await);
    }
    loop {
        let has_letters =
            index > 0 && agent.status.is_running() && agent.status.begins_with_letters();
        if !has_letters && !is_behind(&agent, context, index).await {
            return (agent, false);
        }
        if since.elapsed() >= TIMEOUT {
            agent.status.set_overdue_index(index);
            return (agent, true);
        }
        if context.is_stopping() || since.elapsed() >= patience(&agent, context).await {
            return (agent, true);
        }
        sleep(INTERVAL).await;
        // A start or a reload registers another handle.
        let present = context.agent(&agent.definition.name);
        agent = present.filter(|it| it.space.id() == agent.space.id()).unwrap_or(agent);
    }
}

/// The error of a goal whose `min_index` the agent has not reached.
pub(crate) fn not_handled(agent: &str, index: u64) -> ErrorBody {
    let text = format!(
        "the goal was not run, since {agent} has not handled all events up to index {index}: `synod status` says why. \
         Try again, or leave out min_index to use the facts as they are"
    );
    error(Code::Behind, text)
}

/// The command line and pages name an index with every goal, so an agent that is stuck must not hold up each of them.
async fn patience(agent: &AgentHandle, context: &Context) -> Duration {
    let AgentParts { status, space, .. } = &**agent;
    let state = status.state();
    // The other partitions go on, and may be about to handle what the goal is after.
    if !agent.partitions.paused().is_empty()
        || state == State::Paused && agent.partitions.through().is_some()
    {
        return PAUSE_TIMEOUT;
    }
    if matches!(state, State::Paused | State::Stopped | State::Failed) {
        return Duration::ZERO;
    }
    let is_late = state == State::Waiting
        || space.leaderless_for().is_some()
        || status.catching_up(space.feed().applied()).is_some()
        || is_behind(agent, context, status.overdue_index()).await;
    if is_late { SHORT_TIMEOUT } else { TIMEOUT }
}

/// Whether an event up to `index` is beyond the agent's cursor, which is known here even if another node runs it.
pub(super) async fn is_behind(agent: &AgentHandle, context: &Context, index: u64) -> bool {
    let AgentParts { status, space, definition, .. } = &**agent;
    let through = agent.partitions.through();
    let handled = status.handled_index().max(through.unwrap_or(0));
    if handled >= index {
        return false;
    }
    let names = [format!("{}@{}", definition.name, context.node), definition.name.clone()];
    let is_starting = status.is_starting();
    let started = agent.begun.filter(|_| is_starting).map(|it| it.after);
    let look = space.read_state(move |state| {
        let cursor = names.iter().filter_map(|name| state.cursor_of(name)).max();
        if names.iter().any(|name| state.has_begun(name)) {
            let last = names.iter().max_by_key(|name| state.agents().get(*name).map(|it| it.epoch));
            // An agent that starts may have another program than its last claim.
            let filter = last.filter(|_| !is_starting).map(|name| filter_of(state, name));
            return cursor.zip(Some(filter.unwrap_or_default()));
        }
        // A new agent has yet to go back to where its start began.
        let deployed = Seen::of(state, &names[1]).deployment.target(true).and_then(|it| it.begun);
        let first = started.into_iter().chain(deployed).map(|at| Position { index: at + 1, n: 0 });
        first.chain(cursor).min().zip(Some(Filter::default()))
    });
    let Some((cursor, filter)) = look.await.flatten().filter(|(cursor, _)| cursor.index <= index)
    else {
        return false;
    };
    let mut after = cursor.index.saturating_sub(1).max(handled);
    if status.state() == State::Standby && through.is_none() {
        // The cursor of an idle agent may stay before the feed, and nothing here would ever say that it is through.
        after = after.max(space.feed().base());
    }
    while after < index {
        let Some(found) = space.feed().changes_after(after, MAX_FEED_BYTES) else { return true };
        if found
            .changes
            .iter()
            .any(|change| change.index <= index && has_event(change, cursor, &filter))
        {
            return true;
        }
        after = if found.more { found.to } else { index };
    }
    false
}

fn has_event(change: &Change, from: Position, filter: &Filter) -> bool {
    change.effects.iter().any(|(n, effect)| {
        matches!(effect, Effect::Emitted { event }
            if !Datagram::is_one(&change.by, event) && filter.takes(change, event))
            && Position { index: change.index, n: *n } >= from
    })
}
