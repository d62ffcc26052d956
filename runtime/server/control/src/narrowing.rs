//! What a client that is kept to one space or agent is told by requests that tell of all.

use super::handler::By;
use synod_api::{AgentInfo, Scope, Status};

pub(super) fn scope_of(by: &By) -> Option<&Scope> {
    by.as_ref()?.scope.as_ref()
}

pub(super) fn status(by: &By, mut status: Status) -> Status {
    let Some(scope) = scope_of(by) else { return status };
    status.spaces.retain(|space| space.name == scope.space);
    status.spaces.iter_mut().for_each(|it| it.workflows.retain(|agent, _| scope.has_agent(agent)));
    Status {
        agents: agents(by, status.agents),
        // Its requests are for its space, whichever is the node's default.
        default_space: scope.space.clone(),
        // These may name others.
        warnings: Vec::new(),
        losses: Vec::new(),
        grants: if scope.agent.is_some() { Vec::new() } else { status.grants },
        goals: None,
        net: None,
        monitor: None,
        ..status
    }
}

pub(super) fn agents(by: &By, mut agents: Vec<AgentInfo>) -> Vec<AgentInfo> {
    let Some(scope) = scope_of(by) else { return agents };
    agents.retain(|agent| agent.space == scope.space);
    let Some(own) = &scope.agent else { return agents };
    // These may quote events, facts and the program.
    let discreet = |agent| AgentInfo {
        why: None,
        warnings: Vec::new(),
        grants: Vec::new(),
        fallbacks: Default::default(),
        ..agent
    };
    agents.into_iter().filter(|agent| agent.name == *own).map(discreet).collect()
}
