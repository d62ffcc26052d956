//! Routes for peers, gossip and calls of other nodes' agents.

use super::bindings::with_bindings;
use super::handler::{InQuery, Reply, stopping};
use super::publishing;
use super::streaming::{events_response, goal_response};
use axum::Json;
use axum::extract::{Query, State};
use axum::http::HeaderMap;
use axum::response::Response;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use synod_api::{
    AddressRequest, Answers, Code, ConnectionInfo, GoalEvent, GoalRequest, KnownPeer, ListenerInfo,
    MeInfo, NodeRecord, OwnAddress, PeerAnswer, PeerEvent, PeerRequest, PeerStats, Ready,
    TopicMessage,
};
use synod_capability::Role::{Admin, Read, Write};
use synod_capability::{ApiError, JsonBody, JsonInSpace, Routes};
use synod_node::{Node, readiness};

pub(super) fn router() -> Routes<Node> {
    Routes::new()
        .get("/v1/peers/id", Read, id)
        .get("/v1/peers/own", Read, own)
        .get("/v1/peers/servers", Read, servers)
        .post("/v1/peers/listen", Admin, listen)
        .post("/v1/peers/listen/stop", Admin, stop_listening)
        .get("/v1/peers/log", Read, log)
        .streams::<PeerEvent>()
        .get("/v1/peers/known", Read, known)
        .get("/v1/peers/connections", Read, connections)
        .get("/v1/peers/stats", Read, stats)
        .get("/v1/peers/directory", Read, directory)
        .post("/v1/peers/connect", Admin, connect)
        .post("/v1/peers/disconnect", Admin, disconnect)
        .post("/v1/peers/add", Admin, add)
        .post("/v1/peers/remove", Admin, remove)
        .post("/v1/publish", Write, publishing::publish)
        .post("/v1/publish/lines", Write, publishing::lines)
        .takes("text/plain")
        .get("/v1/subscribe", Read, subscribe)
        .streams::<TopicMessage>()
        .post("/v1/call", Write, call)
        .streams::<GoalEvent>()
        .answers::<Answers>()
        .get("/v1/ready", Read, ready)
}

async fn id(State(node): State<Node>) -> Reply<MeInfo> {
    Ok(Json(node.network.join().await?.me_info().await))
}

async fn own(State(node): State<Node>) -> Reply<Vec<OwnAddress>> {
    Ok(Json(node.network.join().await?.own_addresses().await))
}

async fn servers(State(node): State<Node>) -> Json<Vec<ListenerInfo>> {
    let Some(net) = node.network.joined() else { return Json::default() };
    Json(net.listeners().await)
}

async fn listen(
    State(node): State<Node>,
    JsonBody(request): JsonBody<AddressRequest>,
) -> Reply<ListenerInfo> {
    // Joining the network opens its ports.
    synod_net::check_address(&request.address)?;
    Ok(Json(node.network.join().await?.listen(&request.address).await?))
}

async fn stop_listening(
    State(node): State<Node>,
    JsonBody(request): JsonBody<AddressRequest>,
) -> Reply<Value> {
    synod_net::check_address(&request.address)?;
    node.network.join().await?.stop_listening(&request.address).await?;
    Ok(Json(json!({})))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct LogQuery {
    #[serde(default)]
    follow: bool,
}

async fn log(State(node): State<Node>, query: InQuery<LogQuery>) -> Result<Response, ApiError> {
    let Query(LogQuery { follow }) = query?;
    Ok(events_response(node.network.peer_log(follow), stopping(&node)))
}

async fn known(State(node): State<Node>) -> Json<Vec<KnownPeer>> {
    let Some(net) = node.network.joined() else { return Json::default() };
    Json(net.known_peers().await)
}

async fn connections(State(node): State<Node>) -> Json<Vec<ConnectionInfo>> {
    let Some(net) = node.network.joined() else { return Json::default() };
    Json(net.connections().await)
}

async fn stats(State(node): State<Node>) -> Json<PeerStats> {
    Json(node.network.joined().map(|net| net.stats()).unwrap_or_default())
}

async fn directory(State(node): State<Node>) -> Json<Vec<NodeRecord>> {
    Json(node.network.joined().map(|net| net.nodes().records()).unwrap_or_default())
}

async fn connect(
    State(node): State<Node>,
    JsonBody(request): JsonBody<AddressRequest>,
) -> Reply<PeerAnswer> {
    let peer = node.network.join().await?.connect(&request.address).await?;
    Ok(Json(PeerAnswer { peer: Some(peer) }))
}

async fn disconnect(
    State(node): State<Node>,
    JsonBody(request): JsonBody<PeerRequest>,
) -> Reply<PeerAnswer> {
    let peer = node.network.join().await?.disconnect(&request.peer).await?;
    Ok(Json(PeerAnswer { peer: Some(peer) }))
}

async fn add(
    State(node): State<Node>,
    JsonBody(request): JsonBody<AddressRequest>,
) -> Reply<PeerAnswer> {
    Ok(Json(PeerAnswer { peer: node.network.join().await?.add(&request.address).await? }))
}

async fn remove(
    State(node): State<Node>,
    JsonBody(request): JsonBody<PeerRequest>,
) -> Reply<PeerAnswer> {
    Ok(Json(PeerAnswer { peer: node.network.join().await?.forget(&request.peer).await? }))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct TopicQuery {
    topic: String,
    /// The space whose members are no strangers; by default the node's default space.
    space: Option<String>,
}

async fn subscribe(
    State(node): State<Node>,
    topic: InQuery<TopicQuery>,
) -> Result<Response, ApiError> {
    let Query(TopicQuery { topic, space }) = topic?;
    if let Some(name) = &space {
        node.spaces.get(Some(name))?;
    }
    // The space is looked up for each message, since the node may join or leave it meanwhile.
    let own = node.clone();
    let messages = node.agents.topics.listen(
        &topic,
        Box::new(move |peer| {
            own.spaces.get(space.as_deref()).is_ok_and(|it| it.has_member(&peer.to_bytes()))
        }),
    )?;
    Ok(events_response(messages, stopping(&node)))
}

async fn call(
    State(node): State<Node>,
    headers: HeaderMap,
    JsonInSpace(goal): JsonInSpace<GoalRequest>,
) -> Result<Response, ApiError> {
    if goal.agent.is_none() {
        return Err(ApiError::new(Code::BadRequest, "`agent` is missing: name the agent to call"));
    }
    goal_response(&headers, None, node.agents.goals.call(with_bindings(goal)?).await?).await
}

async fn ready(State(node): State<Node>) -> Json<Ready> {
    Json(readiness::ready(&node).await)
}
