//! Goals switch to a deployed program where the agent does, at its claim, on whichever node they are solved.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_context::agent::status::State;
use synod_context::{AgentHandle, Context, START_TIMEOUT};
use synod_core::command::Op;
use synod_core::registry::{self, Registry};
use tokio::time::{Instant, sleep};

/// How long a goal waits until this node has loaded the program.
const TIMEOUT: Duration = Duration::from_secs(10);
const INTERVAL: Duration = Duration::from_millis(10);

/// Returns the note that keeps a goal from committing after a switch. This node may not have heard of the first deployment yet.
pub(super) fn fence(context: &Context, agent: &AgentHandle, program: &[u8; 32]) -> Option<Op> {
    let may_switch =
        agent.side_engines.is_deployed.load(Relaxed) || context.deployed.accepts(&agent.space);
    (may_switch && !agent.side_engines.is_instance.load(Relaxed))
        .then(|| registry::fence(&agent.definition.name, program))
}

/// Whether that note has caused a conflict. The goal's next engine then waits for the program.
pub(super) fn is_fenced_off(agent: &AgentHandle, keys: &[u64]) -> bool {
    let is_so = keys == [Registry::Deployments.conflict()];
    agent.side_engines.is_deployed.fetch_or(is_so, Relaxed);
    is_so
}

/// Waits while a deployed agent is queued behind others that start. Its program is known only once it is loaded.
pub(super) async fn wait_for_turn(context: &Context, agent: &AgentHandle) {
    let is_queued = |it: &AgentHandle| {
        it.status.state() == State::Queued && it.side_engines.is_deployed.load(Relaxed)
    };
    let since = Instant::now();
    // Its start registers another handle.
    while is_queued(agent)
        && context.agent(&agent.definition.name).as_ref().is_some_and(is_queued)
        && !context.is_stopping()
        && since.elapsed() < START_TIMEOUT
    {
        sleep(INTERVAL).await;
    }
}

/// Waits until this node has the program that a deployed agent was last claimed with.
pub(crate) async fn wait_for_program(agent: &AgentHandle) -> Result<(), ErrorBody> {
    let (engines, since) = (&agent.side_engines, Instant::now());
    while engines.is_deployed.load(Relaxed) {
        let name = agent.definition.name.clone();
        let claimed = agent
            .space
            .read_state(move |state| Some(state.agents().get(&name)?.program))
            .await
            .flatten();
        let is_instance = engines.is_instance.load(Relaxed);
        let is_current = if is_instance {
            !engines.is_left_out.load(Relaxed)
        } else {
            claimed.is_none() || claimed == engines.program()
        };
        if is_current {
            break;
        }
        if !agent.status.is_alive()
            || engines.is_left_out.load(Relaxed)
            || since.elapsed() >= TIMEOUT
        {
            let name = &agent.definition.name;
            return Err(error(
                Code::Busy,
                format!(
                    "this node lacks the deployed version of {name}: ask another member, or see `synod status`"
                ),
            ));
        }
        sleep(INTERVAL).await;
    }
    Ok(())
}
