//! The agents that have declared a predicate after a rebuild of it began.
//!
//! A rebuild leaves alone what others declare when it begins. Any other predicate is replaced in one command, which triggers no
//! `on(changed)`. So an agent that has come later would keep what it derived from facts that are gone.

use super::difference;
use super::predicates::{declared, replaced, shared_by};
use synod_api::{Code, ErrorBody, error, stopping};
use synod_context::AgentHandle;

/// Says why the swap is refused, if it would change facts of such an agent.
pub(super) async fn objection(
    agent: &AgentHandle,
    rebuild: &AgentHandle,
) -> Result<Option<String>, ErrorBody> {
    let own = [agent, rebuild].map(|it| it.definition.name.clone());
    let replaced = replaced(&agent.space, &own[0], &rebuild.definition).await?;
    let look = agent.space.read_state(move |state| {
        let mut found = Vec::new();
        for other in state.agents().keys().filter(|it| !own.contains(it)) {
            let theirs = declared(state, other);
            let common = replaced.iter().filter(|it| theirs.contains(it));
            found.extend(common.map(|predicate| (other.clone(), predicate.to_string())));
        }
        found
    });
    let found = look.await.ok_or_else(stopping)?;
    if found.is_empty() {
        return Ok(None);
    }
    let difference = difference::of(agent, Some(rebuild), shared_by(&rebuild.definition)).await?;
    let changes = |predicate: &String| {
        difference.reordered.contains(predicate)
            || difference.predicates.iter().any(|it| it.predicate == *predicate && it.differs())
    };
    Ok(found.into_iter().find(|(_, predicate)| changes(predicate)).map(|(other, predicate)| {
        format!(
            "the agent {other} has declared {predicate} since the rebuild began, and would not \
             learn that the swap changes its facts. Remove that declaration from {other}, which \
             can call an exported predicate instead, and try again"
        )
    }))
}

/// Refuses a swap that would change facts of such an agent.
pub(super) async fn check(agent: &AgentHandle, rebuild: &AgentHandle) -> Result<(), ErrorBody> {
    let refusal = |why| error(Code::Refused, format!("nothing has changed, because {why}"));
    objection(agent, rebuild).await?.map(refusal).map_or(Ok(()), Err)
}
