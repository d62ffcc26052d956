//! Routes for rebuilding agents.

use super::handler::{AgentName, Reply};
use crate::node::Node;
use axum::Json;
use axum::extract::State;
use serde_json::{Value, json};
use synod_agents::rebuild;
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
    Ok(Json(rebuild::begin(&node.agents, &name, request).await?))
}

async fn info(State(node): State<Node>, AgentName(name): AgentName) -> Reply<RebuildInfo> {
    Ok(Json(rebuild::compare(&node.agents, &name).await?))
}

async fn accept(State(node): State<Node>, AgentName(name): AgentName) -> Reply<AgentInfo> {
    Ok(Json(rebuild::accept(&node.agents, &name).await?))
}

async fn back(State(node): State<Node>, AgentName(name): AgentName) -> Reply<AgentInfo> {
    Ok(Json(rebuild::take_back(&node.agents, &name).await?))
}

async fn drop_it(State(node): State<Node>, AgentName(name): AgentName) -> Reply<Value> {
    rebuild::give_up(&node.agents, &name).await?;
    Ok(Json(json!({})))
}
