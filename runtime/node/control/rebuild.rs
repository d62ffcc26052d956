//! Routes for rebuilding agents.

use super::handler::{AgentName, Reply};
use crate::node::Node;
use axum::Json;
use axum::extract::State;
use serde_json::{Value, json};
use synod_api::{AgentInfo, RebuildInfo, RebuildRequest};
use synod_capability::Role::{Admin, Read};
use synod_capability::{JsonBody, Routes};

pub(super) fn router() -> Routes<Node> {
    Routes::new()
        .get("/v1/agents/{name}/rebuild", Read.in_space(), info)
        .post("/v1/agents/{name}/rebuild", Admin, begin)
        .post("/v1/agents/{name}/rebuild/accept", Admin, accept)
        .post("/v1/agents/{name}/rebuild/back", Admin, back)
        .post("/v1/agents/{name}/rebuild/drop", Admin, drop_it)
}

async fn begin(
    State(node): State<Node>,
    AgentName(name): AgentName,
    JsonBody(request): JsonBody<RebuildRequest>,
) -> Reply<AgentInfo> {
    Ok(Json(node.agents.rebuild(&name, request).await?))
}

async fn info(State(node): State<Node>, AgentName(name): AgentName) -> Reply<RebuildInfo> {
    Ok(Json(node.agents.rebuild_info(&name).await?))
}

async fn accept(State(node): State<Node>, AgentName(name): AgentName) -> Reply<AgentInfo> {
    Ok(Json(node.agents.accept_rebuild(&name).await?))
}

async fn back(State(node): State<Node>, AgentName(name): AgentName) -> Reply<AgentInfo> {
    Ok(Json(node.agents.take_rebuild_back(&name).await?))
}

async fn drop_it(State(node): State<Node>, AgentName(name): AgentName) -> Reply<Value> {
    node.agents.drop_rebuild(&name).await?;
    Ok(Json(json!({})))
}
