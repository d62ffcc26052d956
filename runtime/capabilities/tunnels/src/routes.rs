//! The control API's routes for tunnels.

use super::Tunnels;
use super::device_types::{DeviceRule, ForgetDevice, TunnelDevice};
use super::types::{Scan, ScanRequest, TunnelChange, TunnelInfo, TunnelRequest};
use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use serde_json::{Value, json};
use std::sync::Arc;
use synod_api::{Code, error};
use synod_capability::Role::{Admin, Read};
use synod_capability::{ApiError, Host, JsonBody, Routes};

type Answer<T> = Result<Json<T>, ApiError>;
type Node = (Arc<Tunnels>, Arc<dyn Host>);

pub(super) fn router(tunnels: Arc<Tunnels>, host: Arc<dyn Host>) -> Routes {
    Routes::new()
        .get("/v1/tunnels", Read, list)
        .post("/v1/tunnels", Admin, add)
        .post("/v1/tunnels/change", Admin, change)
        .post("/v1/tunnels/check", Admin, check)
        .post("/v1/tunnels/scan", Admin, scan)
        .post("/v1/tunnels/{name}/remove", Admin, remove)
        .get("/v1/tunnels/devices", Read, devices)
        .post("/v1/tunnels/{name}/rules", Admin, set_rule)
        .post("/v1/tunnels/{name}/forget", Admin, forget)
        .with_state((tunnels, host))
}

async fn list(State((tunnels, _)): State<Node>) -> Json<Vec<TunnelInfo>> {
    Json(tunnels.table.list())
}

async fn add(
    State((tunnels, host)): State<Node>,
    JsonBody(request): JsonBody<TunnelRequest>,
) -> Answer<TunnelInfo> {
    let net = host.net().await?;
    Ok(Json(tunnels.add(&net, &host, request).await?))
}

async fn change(
    State((tunnels, host)): State<Node>,
    JsonBody(change): JsonBody<TunnelChange>,
) -> Answer<TunnelInfo> {
    let net = host.net().await?;
    // A client that disconnects meanwhile must not leave the tunnel closed.
    let changed = tokio::spawn(async move { tunnels.change(&net, &host, change).await }).await;
    Ok(Json(changed.map_err(|e| error(Code::Internal, e.to_string()))??))
}

async fn check(
    State((tunnels, _)): State<Node>,
    JsonBody(mut request): JsonBody<TunnelRequest>,
) -> Answer<Value> {
    let names_access = request.names_access();
    super::request::close_by_default(&mut request)?;
    // Rules that the owner has added since do not make it another tunnel.
    let is_same = |known: &TunnelRequest| {
        // Nor does a key that the node has chosen.
        let is_chosen = !names_access && request.key.is_some();
        let key = known.key.clone().filter(|_| is_chosen).or_else(|| request.key.clone());
        request.rules.iter().all(|rule| known.rules.contains(rule))
            && *known == TunnelRequest { rules: known.rules.clone(), key, ..request.clone() }
    };
    let exists = tunnels.table.lock().get(&request.name).is_some_and(|it| is_same(&it.request));
    if !exists {
        super::request::transport(&request)?;
        tunnels.table.check_here(&request, true)?;
    }
    Ok(Json(json!({ "exists": exists })))
}

async fn scan(
    State((tunnels, _)): State<Node>,
    JsonBody(request): JsonBody<ScanRequest>,
) -> Answer<Scan> {
    Ok(Json(super::scan::scan(tunnels.opener.monitor().cloned(), request).await?))
}

async fn remove(
    State((tunnels, _)): State<Node>,
    name: Result<Path<String>, PathRejection>,
) -> Answer<Value> {
    let remarks = tunnels.remove(&name?.0).await?;
    Ok(Json(if remarks.is_empty() { json!({}) } else { json!({ "remarks": remarks }) }))
}

async fn devices(State((tunnels, _)): State<Node>) -> Json<Vec<TunnelDevice>> {
    Json(tunnels.table.devices())
}

async fn set_rule(
    State((tunnels, _)): State<Node>,
    name: Result<Path<String>, PathRejection>,
    JsonBody(rule): JsonBody<DeviceRule>,
) -> Answer<DeviceRule> {
    Ok(Json(tunnels.device_rules().set_rule(&name?.0, rule).await?))
}

async fn forget(
    State((tunnels, _)): State<Node>,
    name: Result<Path<String>, PathRejection>,
    JsonBody(request): JsonBody<ForgetDevice>,
) -> Answer<Value> {
    tunnels.device_rules().forget_device(&name?.0, &request.device).await?;
    Ok(Json(json!({})))
}
