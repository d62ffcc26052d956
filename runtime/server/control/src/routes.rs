//! The routes of the control API, and the handlers of those that have no file of their own.

use super::bindings::with_bindings;
use super::broadcast::broadcast;
use super::forward::{Head, unless_coming};
use super::handler::{By, InPath, InQuery, InSpace, Reply, require_proof, stopping};
use super::limits::{Slots, admit};
use super::lingering::linger;
use super::marks::{self, following};
use super::streaming::{events_response, goal_response};
use super::{agents, cbor, facts, live, log, metrics, narrowing, peers, propose, rebuild, spaces};
use axum::Json;
use axum::extract::{Path, Request, State};
use axum::http::{HeaderMap, Method, Uri};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use std::pin::pin;
use std::sync::Arc;
use synod_api::{
    AbortRequest, Answers, ChangeEvent, Code, GoalEvent, GoalRequest, ModuleInfo, ModuleText,
    ModuleVersionInfo, Outcome, Proof, PublishRequest, Published, SessionOpened, SessionRequest,
    Status, Visitor,
};
use synod_capability::Role::{Admin, Ask, Read, Write};
use synod_capability::{ApiError, JsonInSpace, QueryInSpace, Routes, names_space};
use synod_core::export::MEDIA_TYPE;
use synod_core::kb::Indicator;
use synod_core::level::Level;
use synod_goals::SolveKind;
use synod_node::requests::followed::Followed;
use synod_node::requests::{modules, sessions};
use synod_node::{Node, network, overview, parts, readiness, running, status};
use synod_supervisor::Presence;
use synod_term::text::{self, Dialect};

names_space!(ChangesQuery, OutcomeQuery);

/// Returns all routes, for as many clients as there are slots.
pub(super) fn router(node: Node, slots: Slots) -> Routes {
    let bounded = Routes::new()
        .post("/v1/session", Write.in_agent(), open_session)
        .post("/v1/broadcast", Write.in_space(), broadcast)
        .post("/v1/query", Ask.in_agent(), query)
        .streams::<GoalEvent>()
        .answers::<Answers>()
        .post("/v1/transact", Write.in_agent(), transact)
        .streams::<GoalEvent>()
        .answers::<Answers>()
        .post("/v1/goals/{name}/more", Ask.in_agent(), more)
        .get("/v1/changes", Read.in_space(), changes)
        .streams::<ChangeEvent>()
        .get("/v1/outcome/{id}", Read.in_agent(), outcome)
        .post("/v1/abort", Write.in_agent(), abort)
        .get("/v1/modules", Read.in_space(), modules)
        .post("/v1/modules", Admin, publish)
        .get("/v1/modules/{name}", Read.in_space(), module)
        .get("/v1/modules/{name}/versions", Read.in_space(), module_versions)
        .post("/v1/propose", Admin, propose::propose)
        .takes(MEDIA_TYPE)
        .gives(MEDIA_TYPE)
        .merge(agents::router(&node))
        .merge(super::deploy::router())
        .merge(super::rpc::router())
        .merge(super::webhooks::router())
        .merge(super::calls::router())
        .merge(log::router())
        .merge(facts::router())
        .merge(super::import::router())
        .merge(super::pending::router())
        .merge(super::workflows::router())
        .merge(live::router())
        .merge(super::why::router())
        .merge(rebuild::router())
        .merge(super::invariants::router())
        .merge(spaces::router())
        .merge(peers::router())
        .with_state(node.clone());
    let with_parts = node
        .parts
        .iter()
        .fold(bounded, |routes, part| routes.merge(Arc::clone(part).routes(parts::host(&node))));
    let bounded = with_parts.wrap(|router| {
        router
            .method_not_allowed_fallback(no_such_method)
            .layer(from_fn_with_state(Arc::new((node.clone(), slots)), around_bounded))
    });
    Routes::new()
        .get("/v1/status", Read.in_agent(), status)
        .get("/metrics", Read, prometheus)
        .gives("text/plain")
        .post("/v1/shutdown", Admin, shutdown)
        .merge(super::log_level::router())
        .with_state(node)
        .with_document(&bounded)
        .wrap(|router| {
            router
                .fallback(no_such_path)
                .method_not_allowed_fallback(no_such_method)
                .layer(from_fn(|request, next: Next| around(request, |request| next.run(request))))
        })
        .merge(bounded)
}

/// What holds for all routes. A request passes one layer only, since each costs it several allocations.
async fn around<F: Future<Output = Response>>(
    request: Request,
    run: impl FnOnce(Request) -> F,
) -> Response {
    let (wants_cbor, is_of_visitor) =
        (cbor::is_wanted(request.headers()), request.extensions().get::<Visitor>().is_some());
    let span = super::spans::begin(&request);
    let answered = pin!(run(linger(request)));
    let answered = pin!(async {
        match span {
            Some(span) => super::spans::serve(span, answered).await,
            None => answered.await,
        }
    });
    let response = match is_of_visitor {
        // To join the network would open ports.
        true => network::without_joining(answered).await,
        false => answered.await,
    };
    if wants_cbor { cbor::convert(response).await.into_response() } else { response }
}

/// What holds for the routes that need a slot.
fn around_bounded(
    State(state): State<Arc<(Node, Slots)>>,
    request: Request,
    next: Next,
) -> impl Future<Output = Response> {
    around(request, |mut request| async move {
        let (node, slots) = &*state;
        let (slot, asks_for_marks) = match admit(slots, &mut request).await {
            Ok(slot) => (slot, marks::are_asked(request.headers())),
            Err(why) => return why.into_response(),
        };
        slot.hold_for(marks::add(node, asks_for_marks, next.run(request).await)).into_response()
    })
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
struct StatusQuery {
    /// Whether the other members are asked, too.
    whole: bool,
    /// Whether the node first catches up with its default space, or with that of the token.
    fresh: bool,
}

async fn status(State(node): State<Node>, by: By, query: InQuery<StatusQuery>) -> Reply<Status> {
    let (StatusQuery { whole, fresh }, scope) = (query?.0, narrowing::scope_of(&by));
    if fresh {
        sessions::catch_up(
            &node.spaces.get(scope.map(|it| &*it.space))?,
            "to confirm the space's latest index: ask another member",
        )
        .await?;
    }
    let own = narrowing::status(&by, status::status(&node).await);
    Ok(Json(if whole && scope.is_none_or(|it| it.agent.is_none()) {
        overview::complete(&node, own).await
    } else {
        own
    }))
}

async fn prometheus(State(node): State<Node>) -> Response {
    let status = async { overview::complete(&node, status::status(&node).await).await };
    let ready = tokio::time::timeout(metrics::READY_TIMEOUT, readiness::ready(&node));
    let (status, ready) = tokio::join!(status, ready);
    metrics::response(&status, ready.is_ok_and(|it| it.ready), &node)
}

async fn shutdown(State(node): State<Node>) -> Json<Value> {
    node.stop.request();
    node.shutdown().await;
    let lost: Vec<String> = node.parts.iter().flat_map(|part| part.lost_at_stop()).collect();
    Json(if lost.is_empty() { json!({}) } else { json!({ "lost": lost }) })
}

async fn open_session(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<SessionRequest>,
) -> Reply<SessionOpened> {
    Ok(Json(sessions::open(&node.spaces.get(request.space.as_deref())?, &request.label).await?))
}

async fn query(
    State(node): State<Node>,
    headers: HeaderMap,
    head: Head,
    JsonInSpace(goal): JsonInSpace<GoalRequest>,
) -> Result<Response, ApiError> {
    solve(&node, SolveKind::Query, &headers, head, goal).await
}

async fn transact(
    State(node): State<Node>,
    headers: HeaderMap,
    head: Head,
    JsonInSpace(goal): JsonInSpace<GoalRequest>,
) -> Result<Response, ApiError> {
    require_proof(head.visitor.is_some(), goal.once)?;
    if goal.as_of.is_some() || goal.limit == Some(0) {
        let why = "a transaction reads the newest facts and has one answer: leave out `as_of` and `limit`";
        return Err(ApiError::new(Code::BadRequest, why));
    }
    solve(&node, SolveKind::Transact, &headers, head, goal).await
}

async fn solve(
    node: &Node,
    kind: SolveKind,
    headers: &HeaderMap,
    head: Head,
    mut goal: GoalRequest,
) -> Result<Response, ApiError> {
    let head = head.sent_for(goal.visitor.as_ref());
    if let Some(to) =
        head.elsewhere(node, goal.agent.as_deref(), goal.space.as_deref(), Presence::Idle).await
    {
        goal.agent = Some(to.agent.clone());
        // A member with version 0.5.0 knows only `min_index`, and takes it for what `seen_index` is.
        if to.space.level() < Level::FIFTH {
            goal.min_index = goal.min_index.max(std::mem::take(&mut goal.seen_index));
        }
        // Other goals go as calls between agents do.
        if goal.step.is_none()
            && (goal.visitor.is_some() || goal.read_only)
            && let body = json!(GoalRequest { space: None, ..goal.clone() })
            && let Some(response) = head.send(node, &to, body.to_string().into()).await
        {
            return Ok(response);
        }
    }
    let (once, agent) = (goal.once.filter(|_| kind == SolveKind::Transact), goal.agent.clone());
    match running::solve(&node.spaces, &node.agents, kind, with_bindings(goal)?).await {
        Ok(events) => goal_response(headers, once, events).await,
        Err(why) => Err(unless_coming(node, agent.as_deref(), why).await),
    }
}

async fn more(State(node): State<Node>, by: By, name: InPath) -> Reply<Value> {
    let Path(name) = name?;
    node.agents.goals.next_answer(&by.map_or(name.clone(), |visitor| visitor.own_step(&name)))?;
    Ok(Json(json!({})))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ChangesQuery {
    space: Option<String>,
    predicate: Option<String>,
    after: Option<u64>,
}

async fn changes(
    State(node): State<Node>,
    watched: QueryInSpace<ChangesQuery>,
) -> Result<Response, ApiError> {
    let QueryInSpace(ChangesQuery { space, predicate, after }) = watched;
    let predicate = predicate.map(|text| indicator(&text)).transpose()?;
    let space = node.spaces.get(space.as_deref())?;
    let (followed, changes) = (Followed::log(&space), space.watch(predicate, after));
    Ok(following(Some(followed), events_response(changes, stopping(&node))))
}

/// Parses `Name/Arity`. The name is a Prolog atom, quoted if necessary, and may contain slashes.
fn indicator(text: &str) -> Result<Indicator, ApiError> {
    let bad = || {
        let why = format!("`{text}` is not a predicate: write NAME/ARITY, as in account/2");
        ApiError::new(Code::BadRequest, why)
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

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct OutcomeQuery {
    space: Option<String>,
    proof: Option<Proof>,
}

async fn outcome(
    State(node): State<Node>,
    id: InPath,
    query: QueryInSpace<OutcomeQuery>,
) -> Reply<Outcome> {
    let (Path(id), QueryInSpace(OutcomeQuery { space, proof })) = (id?, query);
    let numbers = id
        .split_once('-')
        .and_then(|(session, seq)| Some((session.parse::<u64>().ok()?, seq.parse::<u64>().ok()?)));
    let Some((session, seq)) = numbers else {
        let why = format!("`{id}` is not a proposal id: write SESSION-NUMBER, as in 12-1");
        return Err(ApiError::new(Code::BadRequest, why));
    };
    match sessions::outcome(&node.spaces, space.as_deref(), session, seq, proof).await? {
        Some(outcome) => Ok(Json(outcome)),
        None => {
            let why = format!(
                "{id} is not committed so far, or was so long ago that it is no longer known. If a network or a \
                 disk holds it up, it can still be committed: ask again when they work, before you repeat it"
            );
            Err(ApiError::new(Code::NotFound, why))
        }
    }
}

async fn abort(
    State(node): State<Node>,
    visitor: By,
    JsonInSpace(AbortRequest { once, space }): JsonInSpace<AbortRequest>,
) -> Reply<Outcome> {
    require_proof(visitor.is_some(), Some(once))?;
    Ok(Json(sessions::abort(&node.spaces, space.as_deref(), once).await?))
}

async fn publish(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<PublishRequest>,
) -> Reply<Published> {
    Ok(Json(modules::publish(&node.spaces, &node.agents, request).await?))
}

async fn modules(State(node): State<Node>, query: QueryInSpace<InSpace>) -> Reply<Vec<ModuleInfo>> {
    let modules = modules::texts(&node.spaces.get(query.0.space.as_deref())?).await?;
    let info = |(name, text): (String, String)| ModuleInfo { name, bytes: text.len() as u64 };
    Ok(Json(modules.into_iter().map(info).collect()))
}

async fn module(
    State(node): State<Node>,
    name: InPath,
    query: QueryInSpace<InSpace>,
) -> Reply<ModuleText> {
    let (Path(name), QueryInSpace(InSpace { space })) = (name?, query);
    let text = modules::text_of(&node.spaces.get(space.as_deref())?, &name).await?;
    Ok(Json(ModuleText { name, text }))
}

async fn module_versions(
    State(node): State<Node>,
    name: InPath,
    query: QueryInSpace<InSpace>,
) -> Reply<Vec<ModuleVersionInfo>> {
    let (Path(name), QueryInSpace(InSpace { space })) = (name?, query);
    Ok(Json(modules::versions_of(&node.spaces.get(space.as_deref())?, &name).await?))
}

async fn no_such_path(uri: Uri) -> ApiError {
    ApiError::new(
        Code::NotFound,
        format!("there is no route {}: docs/reference/api.md lists the routes", uri.path()),
    )
}

async fn no_such_method(method: Method, uri: Uri) -> ApiError {
    ApiError::new(
        Code::BadMethod,
        format!("{} does not take {method}: docs/reference/api.md lists its methods", uri.path()),
    )
}
