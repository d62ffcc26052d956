//! Tells an agent's log when an administrator acts as a user. The log of the space has only the requests that write.

use crate::thrown::seal_of;
use synod_api::Visitor;
use synod_bulk::subjects::keys::provide;
use synod_context::{AgentHandle, Context};

/// Logs a request, if an administrator makes it as a user. `request` must have no values, which may be secret.
pub async fn log(context: &Context, agent: &AgentHandle, visitor: Option<&Visitor>, request: &str) {
    let Some(user) = visitor.filter(|it| it.is_acted()) else { return };
    // The line is sealed, so that `synod forget` erases the user's name.
    if !agent.space.subjects().has_keys() {
        Box::pin(provide(&context.peers, &agent.space)).await;
    }
    let place = if user.scope.is_some() { " of another member" } else { "" };
    let log = agent.log.branch();
    log.set_seal(seal_of(agent, &user.name));
    log.line(
        "info",
        &format!("an administrator{place} acts as the user {:?}: {request}", user.name),
    );
}
