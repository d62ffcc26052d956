//! The routes of the control API, and the handlers of those that have no file of their own.

use super::bindings::{bound, read_term, with_bindings};
use super::handler::{InPath, InQuery, InSpace, Reply, by, stopping};
use super::limits::{MAX_TAIL, Slots, admit, mark_listening};
use super::lingering::linger;
use super::marks::{self, following};
use super::streaming::{events_response, goal_response, lines_response};
use super::{cbor, facts, live, log, metrics, peers, propose, rebuild, spaces};
use crate::node::{Node, SolveKind};
use axum::extract::{Path, Query, Request, State};
use axum::http::{HeaderMap, Method, Uri};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::sync::Arc;
use synod_api::{
    AbortRequest, AgentInfo, BroadcastRequest, GoalRequest, LetterInfo, LettersRequest, ModuleInfo,
    ModuleText, ModuleVersionInfo, MoveRequest, Once, Outcome, PlaceRequest, Placed, PredicateInfo,
    Proof, PublishRequest, Published, Reloaded, RetriedLetter, RunRequest, SessionOpened,
    SessionRequest, Status, Visitor,
};
use synod_capability::{ApiError, JsonBody, JsonInSpace};
use synod_core::kb::Indicator;
use synod_core::term::shape::is_ground;
use synod_core::term::text::{self, Dialect};

/// Returns all routes, for as many clients as there are slots.
pub(super) fn router(node: Node, slots: Slots) -> Router {
    let bounded = Router::new()
        .route("/v1/session", post(open_session))
        .route("/v1/broadcast", post(broadcast))
        .route("/v1/query", post(query))
        .route("/v1/transact", post(transact))
        .route("/v1/goals/{name}/more", post(more))
        .route("/v1/changes", get(changes))
        .route("/v1/outcome/{id}", get(outcome))
        .route("/v1/abort", post(abort))
        .route("/v1/run", post(run))
        .route("/v1/agents", get(agents))
        .route("/v1/agents/place", post(place))
        .route("/v1/agents/{name}/move", post(move_agent))
        .route("/v1/agents/{name}/stop", post(stop_agent))
        .route("/v1/agents/{name}/restart", post(restart_agent))
        .route("/v1/agents/{name}/reload", post(reload_agent))
        .route("/v1/agents/{name}/letters", get(letters))
        .route("/v1/agents/{name}/letters/retry", post(retry_letters))
        .route("/v1/agents/{name}/letters/drop", post(drop_letters))
        .route("/v1/agents/{name}/logs", get(logs))
        .route("/v1/log", get(log::log))
        .route("/v1/log/place", get(log::place))
        .route("/v1/log/diff", get(log::diff))
        .route("/v1/log/import", post(log::import))
        .route("/v1/agents/{name}/predicates", get(predicates))
        .route("/v1/modules", get(modules).post(publish))
        .route("/v1/modules/{name}", get(module))
        .route("/v1/modules/{name}/versions", get(module_versions))
        .route("/v1/propose", post(propose::propose))
        .merge(facts::router())
        .merge(live::router())
        .merge(rebuild::router())
        .merge(spaces::router())
        .merge(peers::router())
        .route_layer(from_fn_with_state(node.clone(), keep_to_scope))
        .with_state(node.clone());
    let with_parts = node
        .parts()
        .iter()
        .fold(bounded, |routes, part| routes.merge(Arc::clone(part).routes(node.host())));
    let marked = with_parts.layer(from_fn_with_state(node.clone(), marks::add));
    let bounded = marked.layer(from_fn_with_state(slots, admit));
    Router::new()
        .route("/v1/status", get(status))
        .route("/metrics", get(prometheus))
        .route("/v1/shutdown", post(shutdown))
        .with_state(node)
        .merge(bounded)
        .fallback(no_such_path)
        .method_not_allowed_fallback(no_such_method)
        .layer(from_fn(keep_ports_closed))
        .layer(from_fn(cbor::negotiate))
        .layer(from_fn(linger))
}

/// Refuses a request about an agent outside of what its client is kept to.
async fn keep_to_scope(
    State(node): State<Node>,
    name: InPath,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    let scope = request.extensions().get::<Visitor>().and_then(|visitor| visitor.scope.as_ref());
    if let Some(scope) = scope.filter(|_| request.uri().path().starts_with("/v1/agents/")) {
        node.agents_here().check_scope(&name?, scope)?;
    }
    Ok(next.run(request).await)
}

/// Lets no request of a visitor make the node join the network, which would open ports.
async fn keep_ports_closed(request: Request, next: Next) -> Response {
    match request.extensions().get::<Visitor>() {
        Some(_) => Node::without_joining(next.run(request)).await,
        None => next.run(request).await,
    }
}

async fn status(State(node): State<Node>) -> Json<Status> {
    Json(node.status().await)
}

async fn prometheus(State(node): State<Node>) -> Response {
    metrics::response(&node.status().await, node.parts())
}

async fn shutdown(State(node): State<Node>) -> Json<Value> {
    node.request_stop();
    node.shutdown().await;
    Json(json!({}))
}

async fn open_session(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<SessionRequest>,
) -> Reply<SessionOpened> {
    Ok(Json(node.open_session(request.space.as_deref(), &request.label).await?))
}

/// Keeps visitors to their own sessions. Administrators may use any.
fn require_proof(is_visitor: bool, once: Option<Once>) -> Result<(), ApiError> {
    if is_visitor && once.is_some_and(|once| once.proof.is_none()) {
        let why = "with this token, `once` takes the `proof` that POST /v1/session has given";
        return Err(ApiError::new("forbidden", why));
    }
    Ok(())
}

/// The answer to an event.
#[derive(Serialize)]
struct Broadcast {
    #[serde(flatten)]
    outcome: Outcome,
    #[serde(skip_serializing_if = "Option::is_none")]
    warning: Option<String>,
}

async fn broadcast(
    State(node): State<Node>,
    visitor: Option<Extension<Visitor>>,
    JsonInSpace(request): JsonInSpace<BroadcastRequest>,
) -> Reply<Broadcast> {
    require_proof(visitor.is_some(), request.once)?;
    let term = read_term(&bound(&request.term, &request.bindings)?)?;
    let warning = if is_ground(&term) { None } else { request.warning() };
    let outcome = node.broadcast(request.space.as_deref(), term, request.once).await?;
    Ok(Json(Broadcast { outcome, warning }))
}

async fn query(
    State(node): State<Node>,
    headers: HeaderMap,
    visitor: Option<Extension<Visitor>>,
    JsonInSpace(goal): JsonInSpace<GoalRequest>,
) -> Result<Response, ApiError> {
    let goal = with_bindings(by(visitor, goal))?;
    goal_response(&headers, None, node.solve(SolveKind::Query, goal).await?).await
}

async fn transact(
    State(node): State<Node>,
    headers: HeaderMap,
    visitor: Option<Extension<Visitor>>,
    JsonInSpace(goal): JsonInSpace<GoalRequest>,
) -> Result<Response, ApiError> {
    require_proof(visitor.is_some(), goal.once)?;
    if goal.as_of.is_some() || goal.limit == Some(0) {
        let why = "a transaction reads the newest facts and has one answer: leave out `as_of` and `limit`";
        return Err(ApiError::new("bad_request", why));
    }
    let (once, goal) = (goal.once, with_bindings(by(visitor, goal))?);
    goal_response(&headers, once, node.solve(SolveKind::Transact, goal).await?).await
}

async fn more(State(node): State<Node>, name: InPath) -> Reply<Value> {
    let Path(name) = name?;
    node.next_answer(&name)?;
    Ok(Json(json!({})))
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct ChangesQuery {
    space: Option<String>,
    predicate: Option<String>,
    after: Option<u64>,
}

async fn changes(
    State(node): State<Node>,
    watched: InQuery<ChangesQuery>,
) -> Result<Response, ApiError> {
    let Query(ChangesQuery { space, predicate, after }) = watched?;
    let predicate = predicate.map(|text| indicator(&text)).transpose()?;
    let followed = node.followed_log(space.as_deref())?;
    let changes = node.changes(space.as_deref(), predicate, after)?;
    Ok(following(Some(followed), events_response(changes, stopping(&node))))
}

/// Parses `Name/Arity`. The name is a Prolog atom, quoted if necessary, and may contain slashes.
fn indicator(text: &str) -> Result<Indicator, ApiError> {
    let bad = || {
        let why = format!("`{text}` is no predicate: those are NAME/ARITY, as in account/2");
        ApiError::new("bad_request", why)
    };
    let (name, arity) = text.rsplit_once('/').ok_or_else(bad)?;
    let arity = arity.parse::<u32>().map_err(|_| bad())?;
    match text::read(name, Dialect::Scryer) {
        Ok(term) => match term.predicate() {
            Some((name, 0)) => Ok(Indicator::new(name, arity)),
            _ => Err(bad()),
        },
        Err(_) => Err(bad()),
    }
}

async fn predicates(State(node): State<Node>, name: InPath) -> Reply<Vec<PredicateInfo>> {
    let Path(name) = name?;
    Ok(Json(node.predicates(&name).await?))
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct OutcomeQuery {
    space: Option<String>,
    proof: Option<Proof>,
}

async fn outcome(
    State(node): State<Node>,
    id: InPath,
    query: InQuery<OutcomeQuery>,
) -> Reply<Outcome> {
    let (Path(id), Query(OutcomeQuery { space, proof })) = (id?, query?);
    let numbers = id
        .split_once('-')
        .and_then(|(session, seq)| Some((session.parse::<u64>().ok()?, seq.parse::<u64>().ok()?)));
    let Some((session, seq)) = numbers else {
        let why = format!("`{id}` is no proposal's id: those are SESSION-NUMBER, as in 12-1");
        return Err(ApiError::new("bad_request", why));
    };
    match node.outcome(space.as_deref(), session, seq, proof).await? {
        Some(outcome) => Ok(Json(outcome)),
        None => {
            let why = format!(
                "{id} is not committed so far, or was so long ago that it is no longer known. If a network or a \
                 disk holds it up, it can still be committed: ask again when they work, before you repeat it"
            );
            Err(ApiError::new("not_found", why))
        }
    }
}

async fn abort(
    State(node): State<Node>,
    visitor: Option<Extension<Visitor>>,
    JsonInSpace(AbortRequest { once, space }): JsonInSpace<AbortRequest>,
) -> Reply<Outcome> {
    require_proof(visitor.is_some(), Some(once))?;
    Ok(Json(node.abort(space.as_deref(), once).await?))
}

async fn run(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<RunRequest>,
) -> Reply<AgentInfo> {
    if request.options.rebuild.is_some() {
        let why = "options: rebuild is for the node to set: POST /v1/agents/{name}/rebuild";
        return Err(ApiError::new("bad_request", why));
    }
    Ok(Json(node.run_agent(request).await?))
}

async fn agents(State(node): State<Node>) -> Json<Vec<AgentInfo>> {
    Json(node.agents().await)
}

async fn stop_agent(State(node): State<Node>, name: InPath) -> Reply<Value> {
    let Path(name) = name?;
    node.stop_agent(&name).await?;
    Ok(Json(json!({})))
}

async fn restart_agent(State(node): State<Node>, name: InPath) -> Reply<Reloaded> {
    let Path(name) = name?;
    Ok(Json(node.restart_agent(&name).await?))
}

async fn reload_agent(State(node): State<Node>, name: InPath) -> Reply<Reloaded> {
    let Path(name) = name?;
    Ok(Json(node.reload_agent(&name).await?))
}

async fn letters(State(node): State<Node>, name: InPath) -> Reply<Vec<LetterInfo>> {
    let Path(name) = name?;
    Ok(Json(node.letters(&name).await?))
}

async fn retry_letters(
    State(node): State<Node>,
    name: InPath,
    JsonBody(which): JsonBody<LettersRequest>,
) -> Reply<Vec<RetriedLetter>> {
    let Path(name) = name?;
    Ok(Json(node.retry_letters(&name, &which).await?))
}

async fn drop_letters(
    State(node): State<Node>,
    name: InPath,
    JsonBody(which): JsonBody<LettersRequest>,
) -> Reply<Vec<LetterInfo>> {
    let Path(name) = name?;
    Ok(Json(node.drop_letters(&name, &which).await?))
}

#[derive(Debug, Deserialize)]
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
    name: InPath,
    lines: InQuery<LogsQuery>,
) -> Result<Response, ApiError> {
    let (Path(name), Query(LogsQuery { tail, follow })) = (name?, lines?);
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
    name: InPath,
    JsonBody(request): JsonBody<MoveRequest>,
) -> Reply<AgentInfo> {
    let Path(name) = name?;
    Ok(Json(node.move_agent(&name, request).await?))
}

async fn publish(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<PublishRequest>,
) -> Reply<Published> {
    Ok(Json(node.publish_module(request).await?))
}

async fn modules(State(node): State<Node>, query: InQuery<InSpace>) -> Reply<Vec<ModuleInfo>> {
    let modules = node.modules(query?.space.as_deref()).await?;
    let info = |(name, text): (String, String)| ModuleInfo { name, bytes: text.len() as u64 };
    Ok(Json(modules.into_iter().map(info).collect()))
}

async fn module(
    State(node): State<Node>,
    name: InPath,
    query: InQuery<InSpace>,
) -> Reply<ModuleText> {
    let (Path(name), Query(InSpace { space })) = (name?, query?);
    let text = node.module(space.as_deref(), &name).await?;
    Ok(Json(ModuleText { name, text }))
}

async fn module_versions(
    State(node): State<Node>,
    name: InPath,
    query: InQuery<InSpace>,
) -> Reply<Vec<ModuleVersionInfo>> {
    let (Path(name), Query(InSpace { space })) = (name?, query?);
    Ok(Json(node.module_versions(space.as_deref(), &name).await?))
}

async fn no_such_path(uri: Uri) -> ApiError {
    ApiError::new(
        "not_found",
        format!("there is no {} here: docs/api.md names the requests that there are", uri.path()),
    )
}

async fn no_such_method(method: Method, uri: Uri) -> ApiError {
    ApiError::new(
        "bad_method",
        format!("{} does not take {method}: docs/api.md names what it takes", uri.path()),
    )
}
