//! Which agents this node should have and does not run, and which members could not run one.

use super::registered_in;
use crate::Agents;
use std::collections::BTreeMap;
use synod_agent_core::placement::Trust;
use synod_api::Status;
use synod_context::AgentHandle;
use synod_programs::deployment::Seen;
use synod_programs::needs::{Need, missing_flags};
use synod_space::Space;

/// Returns the reason for each agent that this node keeps or takes from its spaces, and that does not run. One that was
/// stopped is no trouble.
pub async fn troubles(agents: &Agents, spaces: &BTreeMap<String, Space>) -> Vec<String> {
    let context = &agents.context;
    let kept = context.agents().into_iter().filter(|it| context.is_kept(&it.definition.name));
    let trouble =
        |it: AgentHandle| Some(format!("the agent {}: {}", it.definition.name, why_not(&it)?));
    [kept.filter_map(trouble).collect(), missing(agents, spaces).await].concat()
}

/// Says which deployed agents this node should have and does not run, and why.
pub async fn missing(agents: &Agents, spaces: &BTreeMap<String, Space>) -> Vec<String> {
    let (context, mut all) = (&agents.context, Vec::new());
    for space in spaces.values() {
        for name in registered_in(space).await {
            let seen = Seen::read(space, &name).await.unwrap_or_default();
            let host = context.host(space, &name, &seen);
            // An agent of a closed copy of the space, from before a rejoin, is about to be started again.
            let why = match context.agent(&name).filter(|it| !it.space.is_closed()) {
                _ if !seen.deployment.current().is_some_and(|it| host.takes(it)) => None,
                // The node's owner accepts only agents without permissions.
                Some(it) if host.trust == Trust::Members && it.status.lacks().is_some() => None,
                Some(agent) => why_not(&agent),
                None => Some("the agent is starting".to_owned()),
            };
            all.extend(why.map(|why| format!("the agent {name}: {why}")));
        }
    }
    all
}

/// Returns the deployed agents of a space that this node does not accept, each with the number of its version.
pub async fn declined(agents: &Agents, space: &Space) -> BTreeMap<String, u64> {
    let (context, mut all) = (&agents.context, BTreeMap::new());
    if context.deployed.trust(space) == Trust::Deploys {
        return all;
    }
    for name in registered_in(space).await {
        let seen = Seen::read(space, &name).await.unwrap_or_default();
        let current = seen.deployment.current();
        if let Some(version) = current.filter(|it| !context.host(space, &name, &seen).takes(it)) {
            all.insert(name, version.version);
        }
    }
    all
}

fn why_not(agent: &AgentHandle) -> Option<String> {
    agent.status.lacks().or_else(|| agent.status.why_not_running())
}

/// Says what a member lacks of the `needs` of an agent, by the status that it has reported.
pub fn missing_grants(needs: &[String], agent: &str, status: &Status) -> Option<String> {
    let own = status.agents.iter().filter(|it| it.name == agent).flat_map(|it| &it.grants);
    let granted: Vec<Need> = own.chain(&status.grants).filter_map(|it| Need::of(it)).collect();
    let needed: Vec<Need> = needs.iter().filter_map(|it| Need::of(it)).collect();
    let flags = missing_flags(&needed, &granted)?;
    Some(format!("{} cannot run {agent} until its `synod up` has {flags}", status.node))
}
