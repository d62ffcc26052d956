//! The control API's routes.

use super::networks::Networks;
use super::types::{
    GuestRequest, GuestSettings, KeyInfo, KeyRequest, NetworkChange, NetworkInfo, NetworkRequest,
    ReachRequest, Reached,
};
use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use serde_json::{Value, json};
use std::sync::Arc;
use synod_capability::Role::{Admin, Read};
use synod_capability::{ApiError, Host, JsonBody, JsonInSpace, Routes};

type Answer<T> = Result<Json<T>, ApiError>;
type Node = (Arc<Networks>, Arc<dyn Host>);
type Name = Result<Path<String>, PathRejection>;

pub(super) fn router(networks: Arc<Networks>, host: Arc<dyn Host>) -> Routes {
    Routes::new()
        .get("/v1/networks", Read, list)
        .post("/v1/networks", Admin, add)
        .post("/v1/networks/reach", Admin, reach)
        .post("/v1/networks/{name}/export", Admin, export)
        .post("/v1/networks/{name}/key", Admin, key)
        .post("/v1/networks/{name}/set", Admin, set)
        .post("/v1/networks/{name}/remove", Admin, remove)
        .with_state((networks, host))
}

async fn list(State((networks, _)): State<Node>) -> Json<Vec<NetworkInfo>> {
    Json(networks.list())
}

async fn add(
    State((networks, host)): State<Node>,
    JsonInSpace(request): JsonInSpace<NetworkRequest>,
) -> Answer<NetworkInfo> {
    let net = host.net().await?;
    Ok(Json(networks.add(&net, &host, request).await?))
}

async fn reach(
    State((networks, _)): State<Node>,
    JsonBody(request): JsonBody<ReachRequest>,
) -> Answer<Reached> {
    Ok(Json(networks.reach(&request).await?))
}

async fn export(
    State((networks, host)): State<Node>,
    name: Name,
    JsonBody(request): JsonBody<GuestRequest>,
) -> Answer<GuestSettings> {
    let net = host.net().await?;
    Ok(Json(networks.guest(&net, &*host, &name?.0, &request).await?))
}

async fn key(
    State((networks, _)): State<Node>,
    name: Name,
    JsonBody(request): JsonBody<KeyRequest>,
) -> Answer<KeyInfo> {
    Ok(Json(networks.key(&name?.0, &request)?))
}

async fn set(
    State((networks, host)): State<Node>,
    name: Name,
    JsonBody(change): JsonBody<NetworkChange>,
) -> Answer<NetworkInfo> {
    let net = host.net().await?;
    Ok(Json(networks.set(&net, &host, &name?.0, &change).await?))
}

async fn remove(State((networks, host)): State<Node>, name: Name) -> Answer<Value> {
    let net = host.net().await?;
    let remarks = networks.remove(&net, &host, &name?.0).await?;
    Ok(Json(if remarks.is_empty() { json!({}) } else { json!({ "remarks": remarks }) }))
}
