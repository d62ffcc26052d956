//! Routes for rebuilding agents.

use super::handler::{AgentName, InQuery, Reply};
use axum::Json;
use axum::extract::State;
use serde_json::{Value, json};
use synod_api::{AcceptQuery, AgentInfo, Code, RebuildInfo, RebuildRequest};
use synod_capability::Role::{Admin, Read};
use synod_capability::{ApiError, JsonBody, Routes};
use synod_history::rebuild;
use synod_node::Node;
use synod_supervisor::{Presence, agents_in};

pub(super) fn router() -> Routes<Node> {
    Routes::new()
        .get("/v1/agents/{name}/rebuild", Read.in_space(), info)
        .post("/v1/agents/{name}/rebuild", Admin, begin)
        .post("/v1/agents/{name}/rebuild/accept", Admin, accept)
        .post("/v1/agents/{name}/rebuild/back", Admin, back)
        .post("/v1/agents/{name}/rebuild/drop", Admin, drop_it)
}

/// Names the member that runs an agent which this node lacks.
async fn check_here(node: &Node, name: &str) -> Result<(), ApiError> {
    if node.agents.presence(Some(name), None) > Presence::Absent {
        return Ok(());
    }
    for space in node.spaces.all().values().filter(|it| !it.is_alone()) {
        if let Some(holder) =
            agents_in(space).await.into_iter().find(|it| it.name == name).and_then(|it| it.node)
        {
            return Err(ApiError::new(Code::NotFound, rebuild::runs_elsewhere(name, &holder)));
        }
    }
    Ok(())
}

async fn begin(
    State(node): State<Node>,
    AgentName(name): AgentName,
    JsonBody(request): JsonBody<RebuildRequest>,
) -> Reply<AgentInfo> {
    check_here(&node, &name).await?;
    Ok(Json(rebuild::begin(&node.agents, &name, request).await?))
}

async fn info(State(node): State<Node>, AgentName(name): AgentName) -> Reply<RebuildInfo> {
    check_here(&node, &name).await?;
    Ok(Json(rebuild::compare(&node.agents, &name).await?))
}

async fn accept(
    State(node): State<Node>,
    AgentName(name): AgentName,
    query: InQuery<AcceptQuery>,
) -> Reply<AgentInfo> {
    let is_strict = query?.strict;
    check_here(&node, &name).await?;
    Ok(Json(rebuild::accept(&node.agents, &name, is_strict).await?))
}

async fn back(State(node): State<Node>, AgentName(name): AgentName) -> Reply<AgentInfo> {
    check_here(&node, &name).await?;
    Ok(Json(rebuild::take_back(&node.agents, &name).await?))
}

async fn drop_it(State(node): State<Node>, AgentName(name): AgentName) -> Reply<Value> {
    if let Err(why) = rebuild::give_up(&node.agents, &name).await {
        // A rebuild may be here without its agent.
        check_here(&node, &name).await?;
        return Err(why.into());
    }
    Ok(Json(json!({})))
}
