//! The letters of an agent that its rebuild has handled. After an exchange nobody handles them again, so what the rebuild has
//! held back for them is never sent.

use super::letters::{names, only_in};
use super::previous::has_previous;
use synod_api::stopping;
use synod_api::{Code, ErrorBody, error};
use synod_context::AgentHandle;
use synod_programs::rebuilt;
use synod_supervisor::Agents;

/// Describes such events, if there are any.
pub(super) async fn unsent(
    agents: &Agents,
    agent: &AgentHandle,
    rebuild: &AgentHandle,
) -> Result<Vec<String>, ErrorBody> {
    let name = &agent.definition.name;
    let (mut old, new) =
        (agents.letters.list(name).await?, agents.letters.list(&rebuild.definition.name).await?);
    let of = name.clone();
    let look = agent.space.read_state(move |state| rebuilt::stopped_at(state, &of));
    let exchanged_at = look.await.ok_or_else(stopping)?;
    if has_previous(&agents.context.folders.of(&rebuild.definition.name)) {
        // The program from before was the agent for the events of older letters, and has sent what was due.
        old.retain(|letter| letter.index > exchanged_at.unwrap_or(0));
    }
    let letters = names(only_in(&old, &new)).map(|named| format!("the dead letters {named}"));
    Ok(letters.into_iter().collect())
}

/// Refuses to go back if terms may be lost. `is_fresh`: the rebuild has counted all that it held back for those events.
pub(super) async fn check_all_sent(
    agents: &Agents,
    agent: &AgentHandle,
    rebuild: &AgentHandle,
    is_fresh: bool,
) -> Result<(), ErrorBody> {
    let unsent = unsent(agents, agent, rebuild).await?;
    if unsent.is_empty() || is_fresh && !may_send(rebuild) {
        return Ok(());
    }
    let (name, file) = (&agent.definition.name, rebuild.definition.program.display());
    let text = format!(
        "nothing has changed, because the previous program's broadcasts and messages would never \
         be sent for {}. To send them, run `synod agent stop {name}`, then run {file} as {name} \
         on the current facts. To go back anyway, run `synod rebuild accept {name} --yes`",
        unsent.join(", and ")
    );
    Err(error(Code::Refused, text))
}

/// Whether a rebuild has held something back, or has passed over an event at which it might have.
pub(super) fn may_send(rebuild: &AgentHandle) -> bool {
    rebuild.status.held_back() > 0 || rebuild.status.doubts().skipped.is_some()
}

/// The warning about what [`unsent`] has found.
pub(super) fn warning_of(agent: &str, unsent: &str) -> String {
    format!(
        "after the swap, {agent} does not handle the following, so their broadcasts and messages \
         are never sent (send them yourself if you need them): {unsent}"
    )
}
