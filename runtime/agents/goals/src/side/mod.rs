//! Side engines solve goals of clients and of other agents, with an agent's program and the same facts. So a goal
//! never delays the agent, and an engine that is no longer needed can be killed.
//!
//! [`synod_agent_core::goals`] decides what becomes of a goal. `driver` and `runner` carry that out.

pub(crate) mod catch_up;
mod commit;
mod driver;
mod engines;
pub(crate) mod kept;
mod outcome;
mod past;
mod runner;
pub(crate) mod swapped;
pub(crate) mod switch;
mod unavailable;

use crate::metering;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use synod_agent_core::goals::{self, Input};
use synod_api::{Code, ErrorBody, error};
use synod_context::goals::Client;
use synod_context::{AgentHandle, Context};
use synod_engine_client::goal::{Goal, SideEvent};
use synod_net::Rights;
use synod_space::{Reading, Space};
use tokio::sync::{mpsc, oneshot};

/// Capacity of the queue of a goal's events. When it is full, the engine waits.
const MAX_QUEUED_EVENTS: usize = 64;

/// Carries out [`AgentHandle::solve`].
pub fn solve(
    agent: &AgentHandle,
    context: &Arc<Context>,
    goal: Goal,
) -> Result<mpsc::Receiver<SideEvent>, ErrorBody> {
    agent.space.check_reads(Reading::Own).map_err(|why| why.body())?;
    agent.space.voters().check_confirmed().map_err(|why| why.body())?;
    let (events, receiver) = mpsc::channel(MAX_QUEUED_EVENTS);
    tokio::spawn(attend(agent.clone(), Arc::clone(context), goal, events));
    Ok(receiver)
}

/// Hands a goal to the state machine, and tells that when the client leaves.
async fn attend(
    mut agent: AgentHandle,
    context: Arc<Context>,
    goal: Goal,
    events: mpsc::Sender<SideEvent>,
) {
    let (call, since) = (metering::begin(&agent, &goal), synod_api::clock::unix_micros());
    let label = tokio::select! {
        biased;
        reached = reach_index(&mut agent, &context, &goal) => reached,
        () = events.closed() => return,
    };
    let label = match label {
        Ok(label) => label,
        Err(last) => {
            metering::observe(&context, &agent, &goal, call.as_ref(), &last);
            return drop(events.send(*last).await);
        }
    };
    let (asked, (watched, closed)) = (described(&goal, label), oneshot::channel());
    let client = Client { since, agent, goal, call, events: events.clone(), _watched: watched };
    let id = driver::submit(&context, client, asked);
    tokio::select! {
        biased;
        _ = closed => {}
        () = events.closed() => driver::report(&context, Input::Left(id)),
    }
}

/// Waits until the space and the agent have reached the index that a goal names. Returns the label of the goal's session, or
/// its last event if it is not to run.
async fn reach_index(
    agent: &mut AgentHandle,
    context: &Context,
    goal: &Goal,
) -> Result<Option<String>, Box<SideEvent>> {
    let (space, wanted) = (&agent.space, goal.context.at_least);
    if !space.wait_for_index(wanted).await {
        let text = format!(
            "index {wanted} was acknowledged to this client or asked for, and this node is at {}: {}",
            space.feed().applied(),
            why_behind(space)
        );
        return Err(Box::new(SideEvent::Failed(error(Code::Behind, text))));
    }
    let (label, earlier) = match goal.transaction_number() {
        Some(once) => outcome::label_and_outcome(space, once).await,
        None => (None, None),
    };
    if let Some(earlier) = earlier {
        return Err(Box::new(earlier));
    }
    if goal.context.as_of.is_none() && !goal.context.tells_reads {
        let (present, is_behind) = catch_up::wait(agent, context, wanted).await;
        if is_behind && catch_up::is_behind(&present, context, goal.min_index).await {
            let why = catch_up::not_handled(&present.definition.name, goal.min_index);
            return Err(Box::new(SideEvent::Failed(why)));
        }
        goal.agent_behind.store(is_behind, Ordering::Relaxed);
        *agent = present;
    }
    Ok(label)
}

/// Why this node has not reached an index. Only a node that follows a leader has reason to suspect its log.
fn why_behind(space: &Space) -> String {
    let why = match (space.leaderless_for(), space.check_writes()) {
        (None, _) => {
            "the node may be using another data folder, or its log may have been truncated"
        }
        (Some(_), Ok(())) => {
            "it has no contact with a leader; `synod space members` shows who is connected"
        }
        (Some(_), Err(why)) => return why.to_string(),
    };
    why.to_owned()
}

/// Returns a goal as the state machine knows it.
fn described(goal: &Goal, label: Option<String>) -> goals::Goal<Rights> {
    let once = goal.transaction_number();
    // A number without a session would fail its whole group.
    let commits_alone = once.is_some() && label.is_none();
    goals::Goal {
        kind: goal.kind.clone(),
        text: goal.text.clone(),
        chunk: goal.chunk,
        limit: goal.limit,
        once,
        label,
        key: goal.receipt.as_ref().map(|it| it.key.clone()),
        is_stepped: goal.step.is_some(),
        needs_own_engine: commits_alone || goal.reports.rebuild.is_some(),
        context: goal.context.clone(),
    }
}
