//! Which agent of this node solves a client's goal.

use synod_api::{Code, ErrorBody, Scope, error};
use synod_context::{AgentHandle, Context};

/// Returns the agent of this node that is to solve a client's goal, within the scope of the client's token.
pub fn agent_for_goal(
    context: &Context,
    name: Option<&str>,
    space: Option<&str>,
    scope: Option<&Scope>,
) -> Result<AgentHandle, ErrorBody> {
    if let Some(name) = name {
        scope.map_or(Ok(()), |scope| check_scope(context, name, scope))?;
        let agent = context.find(name)?;
        return match space {
            Some(space) if !is_in(&agent, Some(space)) => {
                let its = &agent.definition.space;
                let text = format!("the agent {name} is in the space {its}, and not in {space}");
                Err(error(Code::NotFound, text))
            }
            _ => Ok(agent),
        };
    }
    let mut running: Vec<_> = context
        .agents()
        .into_iter()
        .filter(|a| (a.status.is_alive() || a.status.is_starting()) && is_in(a, space))
        // That of somebody's toplevel is not meant.
        .filter(|a| !a.definition.options.toplevel)
        .collect();
    match (running.pop(), running.is_empty()) {
        (Some(agent), true) => Ok(agent),
        (Some(agent), false) => {
            running.push(agent);
            let names: Vec<_> = running.iter().map(|a| a.definition.name.clone()).collect();
            let text = format!(
                "several agents are running: choose one with --agent ({})",
                names.join(", ")
            );
            Err(error(Code::Ambiguous, text))
        }
        (None, _) => {
            let text = "no agent runs here: start one with `synod run FILE`";
            Err(error(Code::NotFound, text))
        }
    }
}

/// Fails unless an agent is within a scope. The error tells of no agent outside of it.
pub fn check_scope(context: &Context, name: &str, scope: &Scope) -> Result<(), ErrorBody> {
    let agent = context.agent(name).filter(|_| scope.has_agent(name));
    if agent.is_some_and(|agent| is_in(&agent, Some(&scope.space))) {
        return Ok(());
    }
    let space = &scope.space;
    let text = format!("no agent {name} runs here in the space {space}, which the token is for");
    Err(error(Code::NotFound, text))
}

/// Whether an agent is in the requested space, if there is one.
pub(super) fn is_in(agent: &AgentHandle, space: Option<&str>) -> bool {
    space.is_none_or(|space| agent.definition.space == space)
}
