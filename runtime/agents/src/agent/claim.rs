//! Claims an agent in the log of its space, which begins an epoch.

use crate::program::{LoadError, Loaded};
use synod_core::apply::Outcome;
use synod_core::command::{Claim, Command};
use synod_core::kb::Position;
use synod_space::{Ended, NotProposed, Space};

/// Claims an agent for this node. Returns the new epoch and the cursor.
pub(crate) async fn claim(
    space: &Space,
    node: &str,
    agent: &str,
    loaded: &Loaded,
) -> Result<(u64, Position), LoadError> {
    let name = agent.to_owned();
    let closed = || LoadError::NotClaimed("the node is going down".to_owned());
    let look = space.read_state(move |state| state.agents().get(&name).map(|agent| agent.epoch));
    let after = look.await.ok_or_else(closed)?.unwrap_or(0);
    claim_after(space, node, agent, loaded, after).await
}

/// Returns a command that claims an agent, unless it was claimed after the epoch `after`.
pub(crate) fn claim_command(node: &str, agent: &str, loaded: &Loaded, after: u64) -> Command {
    Command::Claim(Claim {
        agent: agent.to_owned(),
        node: node.to_owned(),
        program: loaded.program,
        mode: loaded.mode,
        after,
        declared: loaded.declared.clone(),
    })
}

/// Claims an agent for this node, unless it was claimed after the epoch `after`.
pub(crate) async fn claim_after(
    space: &Space,
    node: &str,
    agent: &str,
    loaded: &Loaded,
    after: u64,
) -> Result<(u64, Position), LoadError> {
    let closed = || LoadError::NotClaimed("the space did not answer in time".to_owned());
    match space.commit(&claim_command(node, agent, loaded, after)).await {
        Some(Ended::Applied(Outcome::Committed(epoch))) => {
            let name = agent.to_owned();
            let look = space.read_state(move |state| state.agents().get(&name).map(|a| a.cursor));
            let cursor = look.await.flatten().ok_or_else(closed)?;
            Ok((epoch, cursor))
        }
        Some(Ended::Applied(Outcome::Refused(_, why))) => {
            Err(LoadError::NotClaimed(why.to_string()))
        }
        Some(Ended::NotProposed(NotProposed::NoQuorum)) => Err(LoadError::NoQuorum),
        Some(Ended::NotProposed(why)) => Err(LoadError::NotClaimed(why.to_string())),
        None => Err(closed()),
    }
}
