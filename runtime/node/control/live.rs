//! Goals whose answers are kept up to date.

use super::bindings::bound;
use super::handler::stopping;
use super::marks::following;
use super::streaming::events_response;
use crate::node::Node;
use axum::extract::State;
use axum::response::Response;
use synod_api::{LiveEvent, LiveRequest};
use synod_capability::Role::Ask;
use synod_capability::{ApiError, JsonInSpace, Routes};

pub(super) fn router() -> Routes<Node> {
    Routes::new().post("/v1/live", Ask.in_agent(), live).streams::<LiveEvent>()
}

async fn live(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<LiveRequest>,
) -> Result<Response, ApiError> {
    let goal = bound(&request.goal, &request.bindings)?;
    let changes = node.agents.goals.live(LiveRequest { goal, ..request }).await?;
    Ok(following(None, events_response(changes, stopping(&node))))
}
