//! Routes that read facts.

use super::handler::stopping;
use super::streaming::events_response;
use crate::node::Node;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use synod_api::FactsRequest;
use synod_capability::{ApiError, JsonInSpace, read_text};

pub(super) fn router() -> Router<Node> {
    Router::new().route("/v1/facts", post(facts))
}

async fn facts(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<FactsRequest>,
) -> Result<Response, ApiError> {
    let pattern = read_text(&request.pattern)?;
    Ok(match request.all {
        true => events_response(node.all_facts(request, pattern).await?, stopping(&node)),
        false => Json(node.facts(request, pattern).await?).into_response(),
    })
}
