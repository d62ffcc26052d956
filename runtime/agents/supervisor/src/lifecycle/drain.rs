//! Orderly stops: an agent finishes its calls to other systems before it ends.

use crate::Agents;
use futures_util::future::join_all;
use std::sync::Arc;
use std::time::Duration;
use synod_agent_core::{Release, Request};
use synod_context::agent::request::request;
use synod_context::{AgentHandle, Context};
use synod_engine_client::outside_calls::ClosedGate;
use tokio::time::sleep;

/// How long a stop waits for a leader. Without one, nothing that the calls bring back can be committed.
const LEADER_TIMEOUT: Duration = Duration::from_secs(5);
const LEADER_INTERVAL: Duration = Duration::from_millis(100);

/// Keeps the agents of a node from calling other systems, until it is dropped.
pub struct Drained {
    _gates: Vec<[ClosedGate; 2]>,
}

impl Agents {
    /// How long an orderly stop waits for calls to other systems.
    pub fn drain_time(&self) -> Duration {
        self.context.drain_time
    }

    /// Lets all agents finish their calls to other systems, before the node shuts down.
    pub async fn drain(&self) -> Drained {
        let agents = self.context.agents();
        Drained { _gates: join_all(agents.iter().map(|it| drain(&self.context, it))).await }
    }

    /// Ends an agent once its calls to other systems have finished.
    pub async fn end(&self, agent: &AgentHandle, release: Release) {
        let (context, agent) = (Arc::clone(&self.context), agent.clone());
        // A client that disconnects meanwhile must not leave the agent half stopped.
        let ended = tokio::spawn(async move {
            let _gates = drain(&context, &agent).await;
            end_now(&agent, release).await;
        });
        drop(ended.await);
    }
}

pub(super) async fn end_now(agent: &AgentHandle, release: Release) {
    agent.drop_warm();
    request(&agent.requests, Request::Stop(release)).await;
}

async fn drain(context: &Context, agent: &AgentHandle) -> [ClosedGate; 2] {
    let (calls, limit) = (&agent.outside_calls, context.drain_time);
    let (name, count) = (&agent.definition.name, calls.under_way());
    if count > 0 && !context.is_stopping() {
        let seconds = limit.as_secs_f64();
        let text = format!(
            "waiting up to {seconds} s before stopping, for calls to other systems: {count}"
        );
        tracing::info!("agent {name}: {text}");
        agent.log.line("info", &text);
    }
    let hopeless = async {
        let has_leader = || agent.space.leaderless_for().is_none_or(|it| it < LEADER_TIMEOUT);
        while has_leader() && !context.is_stopping() {
            sleep(LEADER_INTERVAL).await;
        }
    };
    let gates = calls.drain(limit, hopeless).await;
    let count = calls.under_way();
    if count > 0 && !context.is_stopping() {
        let text = format!(
            "stopping aborts calls to other systems, which will be repeated: {count}. To wait \
             longer, start the node with a higher --drain"
        );
        tracing::warn!("agent {name}: {text}");
        agent.log.line("warning", &text);
    }
    gates
}
