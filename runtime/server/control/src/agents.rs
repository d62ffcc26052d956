//! Routes for agents.
//!
//! They answer from an agent's status where they can: its task takes no request while a commit waits for a quorum or for
//! room on the disk, and may end without answering. Timers and the mailbox hold their terms unsealed, also after
//! `synod forget`, so an answer with them would show forgotten subjects.

use super::handler::{AgentName, By, InQuery, Reply};
use super::limits::{MAX_TAIL, mark_listening};
use super::marks::following;
use super::narrowing;
use super::streaming::lines_response;
use axum::Json;
use axum::extract::{Query, State};
use axum::http::HeaderMap;
use axum::middleware::from_fn_with_state;
use axum::response::Response;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use synod_api::{
    AgentInfo, Code, LetterInfo, LettersRequest, LogLine, MoveRequest, PlaceRequest, Placed,
    PredicateInfo, Reloaded, RetriedLetter, RunPlan, RunRequest,
};
use synod_capability::Role::{Admin, Read, Write};
use synod_capability::{ApiError, JsonBody, JsonInSpace, Routes};
use synod_node::requests::author;
use synod_node::requests::followed::Followed;
use synod_node::{Node, run_agent};

pub(super) fn router(node: &Node) -> Routes<Node> {
    Routes::new()
        .get("/v1/agents/{name}/letters", Read.in_space(), letters)
        .post("/v1/agents/{name}/letters/retry", Write.in_space(), retry_letters)
        .post("/v1/agents/{name}/letters/drop", Write.in_space(), drop_letters)
        .get("/v1/agents/{name}/logs", Read.in_space(), logs)
        .streams::<LogLine>()
        .answers::<Vec<LogLine>>()
        .get("/v1/agents/{name}/predicates", Read.in_space(), predicates)
        .wrap(|router| {
            router.route_layer(from_fn_with_state(node.clone(), super::forward::by_path))
        })
        .post("/v1/run", Admin, run)
        .post("/v1/run/plan", Admin, plan_run)
        .get("/v1/agents", Read.in_agent(), agents)
        .post("/v1/agents/place", Admin, place)
        .post("/v1/agents/{name}/move", Admin, move_agent)
        .post("/v1/agents/{name}/stop", Admin, stop_agent)
        .post("/v1/agents/{name}/restart", Admin, restart_agent)
        .post("/v1/agents/{name}/reload", Admin, reload_agent)
}

async fn run(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<RunRequest>,
) -> Reply<AgentInfo> {
    if request.options.rebuild.is_some() {
        let why = "options: rebuild cannot be set by a client: use POST /v1/agents/{name}/rebuild";
        return Err(ApiError::new(Code::BadRequest, why));
    }
    to_its_end(async move { run_agent(&node.spaces, &node.agents, request).await }).await
}

async fn plan_run(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<RunRequest>,
) -> Reply<RunPlan> {
    Ok(Json(
        synod_history::resending::plan_run(
            &node.agents,
            &node.spaces.get(request.space.as_deref())?,
            request,
        )
        .await?,
    ))
}

/// Goes on with a start whose client does not wait, as for a long migration. The agent would stay half started.
pub(super) async fn to_its_end<T: Send + 'static>(
    start: impl Future<Output = Result<T, synod_api::ErrorBody>> + Send + 'static,
) -> Reply<T> {
    let ended = tokio::spawn(start).await;
    Ok(Json(ended.map_err(|e| ApiError::new(Code::Internal, e.to_string()))??))
}

async fn agents(State(node): State<Node>, by: By) -> Json<Vec<AgentInfo>> {
    Json(narrowing::agents(&by, node.agents.list().await))
}

async fn stop_agent(State(node): State<Node>, AgentName(name): AgentName) -> Reply<Value> {
    node.agents.stop(&name).await?;
    Ok(Json(json!({})))
}

async fn restart_agent(State(node): State<Node>, AgentName(name): AgentName) -> Reply<Reloaded> {
    to_its_end(async move { node.agents.restart(&name).await }).await
}

async fn reload_agent(State(node): State<Node>, AgentName(name): AgentName) -> Reply<Reloaded> {
    Ok(Json(node.agents.reload(&name).await?))
}

async fn letters(
    State(node): State<Node>,
    by: By,
    AgentName(name): AgentName,
) -> Reply<Vec<LetterInfo>> {
    let mut letters = node.agents.letters.list(&name).await?;
    super::reports::add_to_letters(&node, &by, &name, &mut letters);
    Ok(Json(letters))
}

async fn retry_letters(
    State(node): State<Node>,
    AgentName(name): AgentName,
    JsonBody(which): JsonBody<LettersRequest>,
) -> Reply<Vec<RetriedLetter>> {
    Ok(Json(node.agents.letters.retry(&name, &which).await?))
}

async fn drop_letters(
    State(node): State<Node>,
    AgentName(name): AgentName,
    JsonBody(which): JsonBody<LettersRequest>,
) -> Reply<Vec<LetterInfo>> {
    Ok(Json(node.agents.letters.remove(&name, &which).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct LogsQuery {
    #[serde(default)]
    tail: usize,
    #[serde(default)]
    follow: bool,
    /// Whether a standby passes the request on to the node that runs the agent.
    #[serde(default, rename = "holder")]
    _holder: bool,
}

async fn logs(
    State(node): State<Node>,
    by: By,
    headers: HeaderMap,
    AgentName(name): AgentName,
    lines: InQuery<LogsQuery>,
) -> Result<Response, ApiError> {
    let Query(LogsQuery { tail, follow, .. }) = lines?;
    // An answer that ends may be held in memory.
    let lines = node.agents.logs(
        &name,
        if follow { tail } else { tail.min(MAX_TAIL) },
        follow,
        by.is_none(),
    )?;
    let followed = Followed::agent(&node.agents, &name)?;
    let response = lines_response(&headers, lines).await?;
    Ok(if follow { following(Some(followed), mark_listening(response)) } else { response })
}

async fn place(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<PlaceRequest>,
) -> Reply<Placed> {
    let PlaceRequest { run, on, standby, author: user } = request;
    let space = node.spaces.get(run.space.as_deref())?;
    node.network.join().await?;
    let standby = usize::try_from(standby).unwrap_or(usize::MAX);
    let author = author(&node.spaces, user);
    Ok(Json(
        synod_supervisor::place(&node.agents, &space, run, on.as_deref(), standby, &author).await?,
    ))
}

async fn move_agent(
    State(node): State<Node>,
    AgentName(name): AgentName,
    JsonBody(request): JsonBody<MoveRequest>,
) -> Reply<AgentInfo> {
    node.network.join().await?;
    let author = author(&node.spaces, request.author);
    Ok(Json(synod_supervisor::hand_over(&node.agents, &name, &request.node, &author).await?))
}

async fn predicates(
    State(node): State<Node>,
    AgentName(name): AgentName,
) -> Reply<Vec<PredicateInfo>> {
    Ok(Json(node.agents.goals.predicates(&name).await?))
}
