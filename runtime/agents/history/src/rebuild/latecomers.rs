//! The agents that have declared a predicate after a rebuild of it began.
//!
//! A rebuild leaves alone what others declare when it begins. Any other predicate is replaced in one command, which triggers no
//! `on(changed)`. So an agent that has come later would keep what it derived from facts that are gone.

use super::difference;
use super::predicates::{declared, replaced, shared_by};
use std::fmt;
use synod_api::{Code, ErrorBody, error, stopping};
use synod_context::AgentHandle;
use synod_programs::annotations::handlers_of;

/// Such an agent, and a predicate of it whose facts the swap changes.
pub(super) struct Latecomer {
    agent: String,
    predicate: String,
    /// An agent that only answers queries or keeps invariants has derived nothing.
    has_handlers: bool,
}

impl fmt::Display for Latecomer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { agent, predicate, .. } = self;
        write!(
            f,
            "the agent {agent} has declared {predicate} since the rebuild began, and the swap \
             changes these facts without calling its on(changed)"
        )
    }
}

/// Returns the agents that a swap would affect now.
pub(super) async fn find(
    agent: &AgentHandle,
    rebuild: &AgentHandle,
) -> Result<Vec<Latecomer>, ErrorBody> {
    let own = [agent, rebuild].map(|it| it.definition.name.clone());
    let replaced = replaced(&agent.space, &own[0], &rebuild.definition).await?;
    let look = agent.space.read_state(move |state| {
        let mut found = Vec::new();
        for (other, claim) in state.agents().iter().filter(|(name, _)| !own.contains(name)) {
            let theirs = declared(state, other);
            found.extend(replaced.iter().filter(|it| theirs.contains(it)).map(|it| Latecomer {
                agent: other.clone(),
                predicate: it.to_string(),
                has_handlers: !handlers_of(claim).is_empty(),
            }));
        }
        found
    });
    let mut found = look.await.ok_or_else(stopping)?;
    if !found.is_empty() {
        let changed = difference::of(agent, Some(rebuild), shared_by(&rebuild.definition)).await?;
        found.retain(|Latecomer { predicate, .. }| {
            changed.reordered.contains(predicate)
                || changed.predicates.iter().any(|it| it.predicate == *predicate && it.differs())
        });
    }
    Ok(found)
}

/// Refuses a swap that may leave such an agent with outdated facts of its own.
pub(super) async fn check(agent: &AgentHandle, rebuild: &AgentHandle) -> Result<(), ErrorBody> {
    let found = find(agent, rebuild).await?;
    let Some(late) = found.iter().find(|it| it.has_handlers) else { return Ok(()) };
    let text = format!(
        "nothing has changed, because {late}. Remove that declaration from {}, which can call an \
         exported predicate instead. If it derives nothing from these facts, swap with `synod \
         rebuild accept {} --yes`",
        late.agent, agent.definition.name
    );
    Err(error(Code::Refused, text))
}
