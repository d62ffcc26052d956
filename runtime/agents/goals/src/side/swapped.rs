//! Goals around the swap of their agent with its rebuild.
//!
//! A commit waits while a swap holds writers off. It conflicts if the exchange comes after the facts that its engine had, and
//! the goal then runs again in a fresh engine, with the program that has taken over.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use synod_agent_core::goals::Verdict;
use synod_api::{Code, error};
use synod_context::{AgentHandle, Context};
use synod_core::command::{Draft, Wanted};
use synod_programs::rebuilt;
use tokio::time::timeout;

/// How long a goal waits for the exchange and the start of the next program.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Waits while this node exchanges an agent and starts it again.
pub(crate) async fn wait(context: &Context, agent: &str) {
    if context.exchanging.borrow().contains(agent) {
        let mut exchanging = context.exchanging.subscribe();
        drop(timeout(TIMEOUT, exchanging.wait_for(|all| !all.contains(agent))).await);
    }
}

/// Returns the handle that has taken an agent's place. One that a swap has ended counts as starting for good.
pub(super) async fn successor(context: &Context, agent: &AgentHandle) -> Option<AgentHandle> {
    if !agent.status.is_starting() || context.is_stopping() {
        return None;
    }
    wait(context, &agent.definition.name).await;
    context.agent(&agent.definition.name).filter(|it| it.space.is(&agent.space))
}

/// Whether a swap has replaced the program of a fresh engine. No engine follows an exchange, so this holds for its life. A
/// deployed program has a fence instead, since a rollback may bring it back.
pub(super) async fn is_replaced(agent: &AgentHandle, program: [u8; 32]) -> bool {
    let name = agent.definition.name.clone();
    let look = move |state: &_| rebuilt::is_replaced(state, &name, program);
    !agent.side_engines.is_deployed.load(Relaxed)
        && agent.space.read_state(look).await == Some(true)
}

/// Returns what becomes of the draft of such an engine.
pub(super) fn refusal(agent: &AgentHandle) -> Verdict {
    if agent.status.is_starting() {
        return Verdict::Fenced;
    }
    let name = &agent.definition.name;
    let text = format!(
        "a rebuild has replaced the program that this node has for {name}: ask another member, or \
         update the file here and run `synod agent reload {name}`"
    );
    Verdict::NotProposed(error(Code::Busy, text))
}

/// Waits for a swap that came before the reservation `own`, and makes a draft conflict with the exchange.
pub(super) async fn give_way(agent: &AgentHandle, own: Option<u64>, draft: &mut Draft) {
    let key = || rebuilt::swap_key(&agent.definition.name);
    if agent.space.reservations().is_contended() {
        agent
            .space
            .reservations()
            .give_way_for(own, &Wanted { writes: [key()].into(), ..Wanted::default() })
            .await;
    }
    // An exchange outdates every read, so one is enough.
    if draft.reads.is_empty() && !agent.side_engines.is_deployed.load(Relaxed) {
        draft.reads.push(key());
    }
}
