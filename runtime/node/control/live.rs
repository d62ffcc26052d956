//! Goals whose answers are kept up to date.

use super::bindings::bound;
use super::handler::stopping;
use super::marks::following;
use super::streaming::events_response;
use crate::node::Node;
use axum::extract::State;
use axum::response::Response;
use axum::routing::post;
use axum::{Extension, Router};
use synod_api::{LiveRequest, Visitor};
use synod_capability::{ApiError, JsonInSpace};

pub(super) fn router() -> Router<Node> {
    Router::new().route("/v1/live", post(live))
}

async fn live(
    State(node): State<Node>,
    visitor: Option<Extension<Visitor>>,
    JsonInSpace(request): JsonInSpace<LiveRequest>,
) -> Result<Response, ApiError> {
    let goal = bound(&request.goal, &request.bindings)?;
    let visitor = visitor.map(|Extension(visitor)| visitor);
    let changes = node.live(LiveRequest { goal, visitor, ..request }).await?;
    Ok(following(None, events_response(changes, stopping(&node))))
}
