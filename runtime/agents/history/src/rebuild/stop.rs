//! Stops an agent and its rebuild at the same index, and lets them go on if the swap is refused.

use std::time::Duration;
use synod_agent_core::{LoadReason, Request};
use synod_api::stopping;
use synod_api::{Code, ErrorBody, error};
use synod_context::AgentHandle;
use synod_context::agent::partitions::PartitionMode;
use synod_context::agent::request::request;
use synod_supervisor::Agents;
use tokio::time::timeout;

/// How long both may take to come to the same index, or to go on.
const TIMEOUT: Duration = Duration::from_secs(60);
/// How often a wait for the agent looks whether it has paused.
const PAUSE_INTERVAL: Duration = Duration::from_millis(100);

/// Whether an agent has partitions, or has yet to handle what earlier ones have left.
pub(super) async fn is_partitioned(agent: &AgentHandle) -> Result<bool, ErrorBody> {
    let name = agent.definition.name.clone();
    agent.space.read_state(move |state| state.is_partitioned(&name)).await.ok_or_else(stopping)
}

/// Has both handle the events up to the same one, so that the new program does nothing again and misses nothing. Returns
/// that index.
pub(super) async fn together(
    agents: &Agents,
    agent: &AgentHandle,
    rebuild: &AgentHandle,
) -> Result<u64, ErrorBody> {
    let stopped = async {
        if is_partitioned(agent).await? {
            repartition(agents, agent, PartitionMode::Joined).await?;
        }
        // The agent begins no other event while the last one is chosen. The rebuild only follows its commits.
        stop_after(agent, 0).await?;
        let last = agent.space.feed().applied();
        stop_after(agent, last).await?;
        while !agent.status.is_paused()
            && timeout(PAUSE_INTERVAL, agent.status.wait_until_handled(last)).await.is_err()
        {
        }
        if agent.status.is_paused() && is_partitioned(agent).await? {
            let name = &agent.definition.name;
            let text = format!(
                "nothing has changed, because {name} has paused at events that its partitions have \
                 left: run `synod agent reload {name}` until it has passed them, and try again"
            );
            return Err(error(Code::Refused, text));
        }
        catch_up(rebuild).await?;
        Ok(last)
    };
    let text = "timed out while the events before the swap were being handled: try again";
    timeout(TIMEOUT, stopped).await.map_err(|_| error(Code::Busy, text))?
}

/// Waits until a rebuild has repeated all commands that are applied here. Returns the index of the last one.
pub(super) async fn catch_up(rebuild: &AgentHandle) -> Result<u64, ErrorBody> {
    let last = rebuild.space.feed().applied();
    let reached = async {
        while timeout(PAUSE_INTERVAL, rebuild.status.wait_until_handled(last)).await.is_err() {
            if rebuild.status.is_paused() || !rebuild.status.is_alive() {
                return Err(not_running(rebuild));
            }
        }
        Ok(last)
    };
    let text = "timed out while the rebuild was catching up for the swap: try again";
    timeout(TIMEOUT, reached).await.map_err(|_| error(Code::Busy, text))?
}

/// Undoes [`together`], however far that has come.
pub(super) async fn resume(agents: &Agents, agent: &AgentHandle, rebuild: &AgentHandle) {
    let was_joined = agent.partitions.known().partition_mode.is_some();
    let divided = async {
        if was_joined && let Err(why) = repartition(agents, agent, PartitionMode::Divided).await {
            let text = format!("the agent runs without partitions until it is reloaded: {why}");
            agent.log.line("error", &text);
        }
    };
    // Without a quorum the requests wait in their queues. One that has ended needs none.
    let resumed =
        async { tokio::join!(stop_after(agent, u64::MAX), stop_after(rebuild, u64::MAX), divided) };
    drop(timeout(TIMEOUT, resumed).await);
    agent.partitions.known().partition_mode = None;
}

async fn repartition(
    agents: &Agents,
    agent: &AgentHandle,
    to: PartitionMode,
) -> Result<(), ErrorBody> {
    agent.partitions.known().partition_mode = Some(to);
    agents.load(agent, LoadReason::Reload).await.ok_or_else(|| not_running(agent))?.map(drop)
}

async fn stop_after(agent: &AgentHandle, index: u64) -> Result<(), ErrorBody> {
    let replies = request(&agent.requests, Request::StopAfter(index)).await;
    replies.map(drop).ok_or_else(|| not_running(agent))
}

fn not_running(agent: &AgentHandle) -> ErrorBody {
    error(Code::Stopped, format!("the agent {} is not running", agent.definition.name))
}
