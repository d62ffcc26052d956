//! The routes of the control API that make and end tokens.

use super::tokens::{Token, TokenRequest, Tokens};
use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::sync::{Arc, OnceLock};
use synod_api::{Code, rfc3339};
use synod_capability::Role;
use synod_capability::Role::Admin;
use synod_capability::{ApiError, JsonInSpace, Routes, blocking};

/// What is told of a token.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct TokenInfo {
    pub(crate) id: String,
    /// The token itself, when it is made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) token: Option<String>,
    pub(crate) role: Role,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) space: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) agent: Option<String>,
    /// When it ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) until: Option<String>,
}

/// Where the API is served over the network.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct WebInfo {
    /// None if it is not.
    pub(crate) url: Option<String>,
}

pub(crate) fn router(tokens: Arc<Tokens>, url: Arc<OnceLock<String>>) -> Routes {
    let served = async move || Json(WebInfo { url: url.get().cloned() });
    Routes::new()
        .get("/v1/web", Admin, served)
        .get("/v1/web/tokens", Admin, list)
        .post("/v1/web/tokens", Admin, make)
        .post("/v1/web/tokens/{id}/revoke", Admin, revoke)
        .with_state(tokens)
}

async fn list(State(tokens): State<Arc<Tokens>>) -> Result<Json<Vec<TokenInfo>>, ApiError> {
    let all = blocking(move || tokens.list()).await?;
    Ok(Json(all.into_iter().map(|token| info(None, token)).collect()))
}

async fn make(
    State(tokens): State<Arc<Tokens>>,
    JsonInSpace(request): JsonInSpace<TokenRequest>,
) -> Result<Json<TokenInfo>, ApiError> {
    let TokenRequest { role, space, agent, .. } = &request;
    if *role == Admin && (space.is_some() || agent.is_some()) {
        let text = "an administrator's token is for the whole node: choose another role";
        return Err(ApiError::new(Code::BadRequest, text));
    }
    if agent.is_some() && space.is_none() {
        // Sessions are of a space, and it may not be the default one.
        return Err(ApiError::new(Code::BadRequest, "a token for an agent names its space, too"));
    }
    let (secret, token) = blocking(move || tokens.make(request)).await?;
    Ok(Json(info(Some(secret), token)))
}

async fn revoke(
    State(tokens): State<Arc<Tokens>>,
    id: Result<Path<String>, PathRejection>,
) -> Result<Json<Value>, ApiError> {
    let Path(id) = id?;
    blocking(move || tokens.revoke(&id)).await?;
    Ok(Json(json!({})))
}

fn info(secret: Option<String>, token: Token) -> TokenInfo {
    TokenInfo {
        id: token.id,
        token: secret,
        role: token.role,
        space: token.space,
        agent: token.agent,
        until: token.until.map(rfc3339::format),
    }
}
