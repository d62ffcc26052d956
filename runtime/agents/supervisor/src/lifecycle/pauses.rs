//! What readiness needs to know of the pauses and the partitions of this node's agents.

use crate::Agents;
use synod_context::AgentHandle;
use synod_context::agent::status::{RunState, State, Status};
use synod_core::readiness::{ObservedAgent, Vacancy};

/// Observes the agents that run or stand by here. Rebuilds and toplevels serve no requests of others, and are left out.
pub fn observe_agents(agents: &Agents) -> Vec<ObservedAgent> {
    let all = agents.context.agents();
    all.iter()
        .filter(|it| it.status.is_alive() && it.definition.has_shapes())
        .map(observe)
        .collect()
}

fn observe(agent: &AgentHandle) -> ObservedAgent {
    let mut here = agent.partitions.here();
    here.retain(|_, it| it.status.is_alive());
    let vacant = agent.partitions.known().vacant;
    ObservedAgent {
        name: agent.definition.name.clone(),
        pause: why_paused(&agent.status),
        partitions_here: here.len(),
        partition_pauses: here.values().filter_map(|it| why_paused(&it.status)).collect(),
        vacancy: vacant.map(|(partitions, since)| Vacancy { partitions, time: since.elapsed() }),
    }
}

fn why_paused(status: &Status) -> Option<String> {
    let RunState { state, why, .. } = status.run_state();
    why.filter(|_| state == State::Paused)
}
