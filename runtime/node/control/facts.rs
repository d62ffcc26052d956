//! Routes that read facts.

use crate::node::Node;
use axum::extract::State;
use axum::routing::post;
use axum::{Json, Router};
use synod_api::{Facts, FactsRequest};
use synod_capability::{ApiError, JsonInSpace, read_text};

pub(super) fn router() -> Router<Node> {
    Router::new().route("/v1/facts", post(facts))
}

async fn facts(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<FactsRequest>,
) -> Result<Json<Facts>, ApiError> {
    let pattern = read_text(&request.pattern)?;
    Ok(Json(node.facts(request, pattern).await?))
}
