//! Routes for agents.

use super::handler::{AgentName, By, InQuery, Reply};
use super::limits::{MAX_TAIL, mark_listening};
use super::marks::following;
use super::narrowing;
use super::streaming::lines_response;
use crate::node::Node;
use axum::Json;
use axum::extract::{Query, State};
use axum::http::HeaderMap;
use axum::response::Response;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use synod_api::{
    AgentInfo, Code, LetterInfo, LettersRequest, LogLine, MoveRequest, PlaceRequest, Placed,
    PredicateInfo, Reloaded, RetriedLetter, RunRequest,
};
use synod_capability::Role::{Admin, Read, Write};
use synod_capability::{ApiError, JsonBody, JsonInSpace, Routes};

pub(super) fn router() -> Routes<Node> {
    Routes::new()
        .post("/v1/run", Admin, run)
        .get("/v1/agents", Read.in_agent(), agents)
        .post("/v1/agents/place", Admin, place)
        .post("/v1/agents/{name}/move", Admin, move_agent)
        .post("/v1/agents/{name}/stop", Admin, stop_agent)
        .post("/v1/agents/{name}/restart", Admin, restart_agent)
        .post("/v1/agents/{name}/reload", Admin, reload_agent)
        .get("/v1/agents/{name}/letters", Read.in_space(), letters)
        .post("/v1/agents/{name}/letters/retry", Write.in_space(), retry_letters)
        .post("/v1/agents/{name}/letters/drop", Write.in_space(), drop_letters)
        .get("/v1/agents/{name}/logs", Read.in_space(), logs)
        .streams::<LogLine>()
        .answers::<Vec<LogLine>>()
        .get("/v1/agents/{name}/predicates", Read.in_space(), predicates)
}

async fn run(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<RunRequest>,
) -> Reply<AgentInfo> {
    if request.options.rebuild.is_some() {
        let why = "options: rebuild is for the node to set: POST /v1/agents/{name}/rebuild";
        return Err(ApiError::new(Code::BadRequest, why));
    }
    Ok(Json(node.run_agent(request).await?))
}

async fn agents(State(node): State<Node>, by: By) -> Json<Vec<AgentInfo>> {
    Json(narrowing::agents(&by, node.agents().await))
}

async fn stop_agent(State(node): State<Node>, AgentName(name): AgentName) -> Reply<Value> {
    node.stop_agent(&name).await?;
    Ok(Json(json!({})))
}

async fn restart_agent(State(node): State<Node>, AgentName(name): AgentName) -> Reply<Reloaded> {
    Ok(Json(node.restart_agent(&name).await?))
}

async fn reload_agent(State(node): State<Node>, AgentName(name): AgentName) -> Reply<Reloaded> {
    Ok(Json(node.reload_agent(&name).await?))
}

async fn letters(State(node): State<Node>, AgentName(name): AgentName) -> Reply<Vec<LetterInfo>> {
    Ok(Json(node.letters(&name).await?))
}

async fn retry_letters(
    State(node): State<Node>,
    AgentName(name): AgentName,
    JsonBody(which): JsonBody<LettersRequest>,
) -> Reply<Vec<RetriedLetter>> {
    Ok(Json(node.retry_letters(&name, &which).await?))
}

async fn drop_letters(
    State(node): State<Node>,
    AgentName(name): AgentName,
    JsonBody(which): JsonBody<LettersRequest>,
) -> Reply<Vec<LetterInfo>> {
    Ok(Json(node.drop_letters(&name, &which).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct LogsQuery {
    #[serde(default)]
    tail: usize,
    #[serde(default)]
    follow: bool,
}

async fn logs(
    State(node): State<Node>,
    headers: HeaderMap,
    AgentName(name): AgentName,
    lines: InQuery<LogsQuery>,
) -> Result<Response, ApiError> {
    let Query(LogsQuery { tail, follow }) = lines?;
    // An answer that ends may be held in memory.
    let lines = node.logs(&name, if follow { tail } else { tail.min(MAX_TAIL) }, follow).await?;
    let followed = node.followed_agent(&name)?;
    let response = lines_response(&headers, lines).await?;
    Ok(if follow { following(Some(followed), mark_listening(response)) } else { response })
}

async fn place(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<PlaceRequest>,
) -> Reply<Placed> {
    Ok(Json(node.place_agent(request).await?))
}

async fn move_agent(
    State(node): State<Node>,
    AgentName(name): AgentName,
    JsonBody(request): JsonBody<MoveRequest>,
) -> Reply<AgentInfo> {
    Ok(Json(node.move_agent(&name, request).await?))
}

async fn predicates(
    State(node): State<Node>,
    AgentName(name): AgentName,
) -> Reply<Vec<PredicateInfo>> {
    Ok(Json(node.predicates(&name).await?))
}
