//! Routes for rebuilding agents.

use super::handler::{InPath, Reply};
use crate::node::Node;
use axum::extract::{Path, State};
use axum::routing::{get, post};
use axum::{Json, Router};
use serde_json::{Value, json};
use synod_api::{AgentInfo, RebuildInfo, RebuildRequest};
use synod_capability::JsonBody;

pub(super) fn router() -> Router<Node> {
    Router::new()
        .route("/v1/agents/{name}/rebuild", get(info).post(begin))
        .route("/v1/agents/{name}/rebuild/accept", post(accept))
        .route("/v1/agents/{name}/rebuild/back", post(back))
        .route("/v1/agents/{name}/rebuild/drop", post(drop_it))
}

async fn begin(
    State(node): State<Node>,
    name: InPath,
    JsonBody(request): JsonBody<RebuildRequest>,
) -> Reply<AgentInfo> {
    let Path(name) = name?;
    Ok(Json(node.agents_here().rebuild(&name, request).await?))
}

async fn info(State(node): State<Node>, name: InPath) -> Reply<RebuildInfo> {
    let Path(name) = name?;
    Ok(Json(node.agents_here().rebuild_info(&name).await?))
}

async fn accept(State(node): State<Node>, name: InPath) -> Reply<AgentInfo> {
    let Path(name) = name?;
    Ok(Json(node.agents_here().accept_rebuild(&name).await?))
}

async fn back(State(node): State<Node>, name: InPath) -> Reply<AgentInfo> {
    let Path(name) = name?;
    Ok(Json(node.agents_here().take_rebuild_back(&name).await?))
}

async fn drop_it(State(node): State<Node>, name: InPath) -> Reply<Value> {
    let Path(name) = name?;
    node.agents_here().drop_rebuild(&name).await?;
    Ok(Json(json!({})))
}
