//! What a node does for its agents that takes more than the agents know: its spaces, and their members.

pub(super) mod failover;

use super::requests::sessions::keep_to_session;
use super::spaces::Spaces;
use synod_api::{AgentInfo, Code, ErrorBody, GoalEvent, GoalRequest, RunRequest, error};
use synod_goals::SolveKind;
use synod_programs::choice;
use synod_space::{OBSERVER_ERROR, Space};
use synod_supervisor::Agents;
use tokio::sync::mpsc;

/// Runs a program as an agent. Returns when it is loaded and claimed.
pub async fn run_agent(
    spaces: &Spaces,
    agents: &Agents,
    mut run: RunRequest,
) -> Result<AgentInfo, ErrorBody> {
    let space = spaces.get(run.space.as_deref())?;
    if space.is_observed() {
        let text = format!("an agent writes, and {OBSERVER_ERROR}");
        return Err(error(Code::Observer, text));
    }
    let inherited = choice::inherit(&space, &mut run).await;
    let mut info = agents.run(space, run).await?;
    info.warnings.extend(inherited);
    Ok(info)
}

/// Solves a goal in a side engine. Dropping the receiver ends the goal.
pub async fn solve(
    spaces: &Spaces,
    agents: &Agents,
    kind: SolveKind,
    mut goal: GoalRequest,
) -> Result<mpsc::Receiver<GoalEvent>, ErrorBody> {
    if kind == SolveKind::Transact {
        keep_to_session(spaces, agents, &mut goal).await?;
    }
    let space = goal.space.clone();
    let solved = agents.goals.solve(kind, goal).await;
    solved.map_err(|e| match spaces.get(space.as_deref()) {
        Ok(space) if space.is_observed() && e.code == Code::NotFound => {
            synod_remote::only_observed(&space)
        }
        Err(closed) if e.code == Code::NotFound && closed.code == Code::Damaged => closed,
        _ => e,
    })
}

/// Restarts the agents of a space whenever its state has been rebuilt, since their engines have seen wrong facts.
/// It does not hold the agents meanwhile, which would keep the space open.
pub(super) async fn renew_engines(agents: impl Fn() -> Option<Agents>, space: Space) {
    let mut rebuilds = space.rebuilds();
    let name = space.name().to_owned();
    // The channel closes with the space's threads.
    drop(space);
    while rebuilds.changed().await.is_ok()
        && let Some(agents) = agents()
    {
        for agent in agents.list().await.into_iter().filter(|agent| agent.space == name) {
            if let Err(e) = agents.restart(&agent.name).await {
                tracing::error!(
                    "cannot start a new engine for the agent {}: {}",
                    agent.name,
                    e.message
                );
            }
        }
    }
}
