//! How an agent's task waits for the log. Once it was woken for nothing, it sleeps through the commands that are not for it, and
//! reads those several at a time.

use std::time::Duration;
use synod_agent_core::Wanted;
use synod_context::AgentHandle;
use tokio::sync::watch;
use tokio::time::sleep;

/// How long it leaves commands unread. They may publish a module, or make its cursor due.
const MAX_SLEEP: Duration = Duration::from_millis(100);

/// Follows the index of a space.
pub(super) struct Changes {
    applied: watch::Receiver<u64>,
    /// The agent has been told of the commands up to this index.
    told: u64,
}

impl Changes {
    pub(super) fn of(agent: &AgentHandle) -> Self {
        let applied = agent.space.feed().follow();
        let told = *applied.borrow();
        Self { applied, told }
    }

    /// Returns whether there are commands that the agent was not told of. It has to be told now.
    pub(super) fn take(&mut self) -> bool {
        let before = std::mem::replace(&mut self.told, *self.applied.borrow_and_update());
        before != self.told
    }

    /// Waits for such commands; with `wanted`, for some time only for those. Returns false if the space is gone. Cancel safe.
    pub(super) async fn next(&mut self, agent: &AgentHandle, wanted: Option<Wanted>) -> bool {
        if let Some(wanted) = wanted {
            tokio::select! {
                biased;
                () = agent.status.awaited() => {}
                _ = agent.space.feed().wanted_after(self.told, wanted) => {}
                () = sleep(MAX_SLEEP) => {}
            }
        }
        let has_changed = self.applied.changed().await.is_ok();
        self.take();
        has_changed
    }
}
