//! Goals whose answers are kept up to date.

use super::bindings::bound;
use super::forward::{Head, unless_coming};
use super::handler::stopping;
use super::marks::following;
use super::streaming::events_response;
use axum::extract::State;
use axum::response::Response;
use serde_json::json;
use synod_api::{LiveEvent, LiveRequest};
use synod_capability::Role::Ask;
use synod_capability::{ApiError, JsonInSpace, Routes};
use synod_node::Node;
use synod_supervisor::Presence;

pub(super) fn router() -> Routes<Node> {
    Routes::new().post("/v1/live", Ask.in_agent(), live).streams::<LiveEvent>()
}

async fn live(
    State(node): State<Node>,
    head: Head,
    JsonInSpace(request): JsonInSpace<LiveRequest>,
) -> Result<Response, ApiError> {
    let (head, agent) = (head.sent_for(request.visitor.as_ref()), request.agent.clone());
    if let Some(to) =
        head.elsewhere(&node, agent.as_deref(), request.space.as_deref(), Presence::Alive).await
        && let body =
            json!(LiveRequest { agent: Some(to.agent.clone()), space: None, ..request.clone() })
        && let Some(response) = head.send(&node, &to, body.to_string().into()).await
    {
        return Ok(response);
    }
    let goal = bound(&request.goal, &request.bindings)?;
    let changes = match node.agents.goals.live(LiveRequest { goal, ..request }).await {
        Ok(changes) => changes,
        Err(why) => return Err(unless_coming(&node, agent.as_deref(), why).await),
    };
    Ok(following(None, events_response(changes, stopping(&node))))
}
