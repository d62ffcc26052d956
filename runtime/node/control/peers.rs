//! Routes for peers, gossip and calls of other nodes' agents.

use super::bindings::with_bindings;
use super::handler::{InQuery, Reply, by, stopping};
use super::publishing;
use super::streaming::{events_response, goal_response};
use crate::node::Node;
use axum::extract::{Query, State};
use axum::http::HeaderMap;
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use synod_api::{
    AddressRequest, ConnectionInfo, GoalRequest, KnownPeer, ListenerInfo, MeInfo, NodeRecord,
    OwnAddress, PeerAnswer, PeerRequest, PeerStats, Ready, Visitor,
};
use synod_capability::{ApiError, JsonBody, JsonInSpace};

pub(super) fn router() -> Router<Node> {
    Router::new()
        .route("/v1/peers/id", get(id))
        .route("/v1/peers/own", get(own))
        .route("/v1/peers/servers", get(servers))
        .route("/v1/peers/listen", post(listen))
        .route("/v1/peers/listen/stop", post(stop_listening))
        .route("/v1/peers/log", get(log))
        .route("/v1/peers/known", get(known))
        .route("/v1/peers/connections", get(connections))
        .route("/v1/peers/stats", get(stats))
        .route("/v1/peers/directory", get(directory))
        .route("/v1/peers/connect", post(connect))
        .route("/v1/peers/disconnect", post(disconnect))
        .route("/v1/peers/add", post(add))
        .route("/v1/peers/remove", post(remove))
        .route("/v1/publish", post(publishing::publish))
        .route("/v1/publish/lines", post(publishing::lines))
        .route("/v1/subscribe", get(subscribe))
        .route("/v1/call", post(call))
        .route("/v1/ready", get(ready))
}

async fn id(State(node): State<Node>) -> Reply<MeInfo> {
    Ok(Json(node.peer_id().await?))
}

async fn own(State(node): State<Node>) -> Reply<Vec<OwnAddress>> {
    Ok(Json(node.net().await?.own_addresses().await))
}

async fn servers(State(node): State<Node>) -> Json<Vec<ListenerInfo>> {
    Json(node.listeners().await)
}

async fn listen(
    State(node): State<Node>,
    JsonBody(request): JsonBody<AddressRequest>,
) -> Reply<ListenerInfo> {
    // Joining the network opens its ports.
    synod_net::check_address(&request.address)?;
    Ok(Json(node.net().await?.listen(&request.address).await?))
}

async fn stop_listening(
    State(node): State<Node>,
    JsonBody(request): JsonBody<AddressRequest>,
) -> Reply<Value> {
    synod_net::check_address(&request.address)?;
    node.net().await?.stop_listening(&request.address).await?;
    Ok(Json(json!({})))
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct LogQuery {
    #[serde(default)]
    follow: bool,
}

async fn log(State(node): State<Node>, query: InQuery<LogQuery>) -> Result<Response, ApiError> {
    let Query(LogQuery { follow }) = query?;
    Ok(events_response(node.peer_log(follow), stopping(&node)))
}

async fn known(State(node): State<Node>) -> Json<Vec<KnownPeer>> {
    Json(node.known_peers().await)
}

async fn connections(State(node): State<Node>) -> Json<Vec<ConnectionInfo>> {
    Json(node.connections().await)
}

async fn stats(State(node): State<Node>) -> Json<PeerStats> {
    Json(node.peer_stats())
}

async fn directory(State(node): State<Node>) -> Json<Vec<NodeRecord>> {
    Json(node.directory())
}

async fn connect(
    State(node): State<Node>,
    JsonBody(request): JsonBody<AddressRequest>,
) -> Reply<PeerAnswer> {
    let peer = node.connect_peer(&request.address).await?;
    Ok(Json(PeerAnswer { peer: Some(peer) }))
}

async fn disconnect(
    State(node): State<Node>,
    JsonBody(request): JsonBody<PeerRequest>,
) -> Reply<PeerAnswer> {
    let peer = node.disconnect_peer(&request.peer).await?;
    Ok(Json(PeerAnswer { peer: Some(peer) }))
}

async fn add(
    State(node): State<Node>,
    JsonBody(request): JsonBody<AddressRequest>,
) -> Reply<PeerAnswer> {
    Ok(Json(PeerAnswer { peer: node.add_peer(&request.address).await? }))
}

async fn remove(
    State(node): State<Node>,
    JsonBody(request): JsonBody<PeerRequest>,
) -> Reply<PeerAnswer> {
    Ok(Json(PeerAnswer { peer: node.forget_peer(&request.peer).await? }))
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct TopicQuery {
    topic: String,
}

async fn subscribe(
    State(node): State<Node>,
    topic: InQuery<TopicQuery>,
) -> Result<Response, ApiError> {
    let Query(TopicQuery { topic }) = topic?;
    Ok(events_response(node.subscribe(&topic)?, stopping(&node)))
}

async fn call(
    State(node): State<Node>,
    headers: HeaderMap,
    visitor: Option<Extension<Visitor>>,
    JsonInSpace(goal): JsonInSpace<GoalRequest>,
) -> Result<Response, ApiError> {
    if goal.agent.is_none() {
        return Err(ApiError::new("bad_request", "which agent? a call names its `agent`"));
    }
    goal_response(&headers, None, node.call(with_bindings(by(visitor, goal))?).await?).await
}

async fn ready(State(node): State<Node>) -> Json<Ready> {
    Json(node.ready().await)
}
