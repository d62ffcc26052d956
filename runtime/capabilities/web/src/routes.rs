//! The routes of the control API that make and end tokens.

use super::jwt::Issuer;
use super::shared_tokens::keeps_tokens;
use super::token::{Token, TokenRequest};
use super::tokens::Tokens;
use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use synod_api::{Code, error, rfc3339};
use synod_capability::Role;
use synod_capability::Role::Admin;
use synod_capability::{ApiError, JsonBody, JsonInSpace, Routes, blocking};
use synod_space::Space;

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
    /// Whether it holds at all members of its space.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) shared: bool,
}

/// Where the API is served over the network.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct WebInfo {
    /// None if it is not.
    pub(crate) url: Option<String>,
}

/// A request for a user's JWT.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct JwtRequest {
    pub(crate) user: String,
    pub(crate) valid_ms: u64,
    /// Further claims.
    #[serde(default)]
    pub(crate) claims: Map<String, Value>,
}

pub(crate) fn router(
    tokens: Arc<Tokens>,
    url: Arc<OnceLock<String>>,
    issuer: Option<Arc<Issuer>>,
) -> Routes {
    let served = async move || Json(WebInfo { url: url.get().cloned() });
    Routes::new()
        .get("/v1/web", Admin, served)
        .get("/v1/web/tokens", Admin, list)
        .post("/v1/web/tokens", Admin, make)
        .post("/v1/web/tokens/{id}/revoke", Admin, revoke)
        .with_state(tokens)
        .merge(Routes::new().post("/v1/web/jwt", Admin, sign).with_state(issuer))
}

async fn sign(
    State(issuer): State<Option<Arc<Issuer>>>,
    JsonBody(asked): JsonBody<JwtRequest>,
) -> Result<Json<Value>, ApiError> {
    if let Some(name) = issuer.as_ref().and_then(|it| it.replaced_claim(&asked.user, &asked.claims))
    {
        let text = format!("the node sets the claim {name} itself: leave it out");
        return Err(ApiError::new(Code::BadRequest, text));
    }
    synod_api::check_claims(&asked.claims)?;
    let signed = blocking(move || {
        let signed = issuer.and_then(|it| {
            it.sign(&asked.user, Duration::from_millis(asked.valid_ms), asked.claims)
        });
        let lacks = || {
            error(
                Code::NotFound,
                "only a node with --jwt-secret can sign: get the JWT from its issuer",
            )
        };
        signed.ok_or_else(lacks)?.map_err(|why| error(Code::Disk, why))
    });
    Ok(Json(json!({"token": signed.await?})))
}

fn keepers(tokens: &Tokens) -> Vec<Space> {
    tokens.host().iter().flat_map(|it| it.spaces()).filter(keeps_tokens).collect()
}

async fn list(State(tokens): State<Arc<Tokens>>) -> Result<Json<Vec<TokenInfo>>, ApiError> {
    let mut shared = Vec::new();
    for space in keepers(&tokens) {
        shared.extend(
            tokens
                .shared
                .list(&space)
                .await
                .into_iter()
                .map(|it| TokenInfo { shared: true, ..info(None, it) }),
        );
    }
    let own = blocking(move || tokens.list()).await?;
    Ok(Json(own.into_iter().map(|token| info(None, token)).chain(shared).collect()))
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
        return Err(ApiError::new(Code::BadRequest, "a token for an agent also needs `space`"));
    }
    match tokens.host().zip(space.as_ref()).map(|(host, name)| host.space(name)) {
        Some(Ok(space))
            if keeps_tokens(&space)
                || !space.is_alone()
                    && !space.is_observed()
                    && space.levels().level_remark().is_none() =>
        {
            let (secret, token) = tokens.shared.make(&space, request).await?;
            return Ok(Json(TokenInfo { shared: true, ..info(Some(secret), token) }));
        }
        Some(Err(why)) if why.code == Code::Busy => return Err(why.into()),
        _ => {}
    }
    let (secret, token) = blocking(move || tokens.make(request)).await?;
    Ok(Json(info(Some(secret), token)))
}

async fn revoke(
    State(tokens): State<Arc<Tokens>>,
    id: Result<Path<String>, PathRejection>,
) -> Result<Json<Value>, ApiError> {
    let Path(id) = id?;
    let (here, own) = (Arc::clone(&tokens), id.clone());
    let Err(why) = blocking(move || here.revoke(&own)).await else { return Ok(Json(json!({}))) };
    for space in keepers(&tokens) {
        if tokens.shared.revoke(&space, &id).await? {
            return Ok(Json(json!({})));
        }
    }
    Err(why.into())
}

fn info(secret: Option<String>, token: Token) -> TokenInfo {
    TokenInfo {
        id: token.id,
        token: secret,
        shared: false,
        role: token.role,
        space: token.space,
        agent: token.agent,
        until: token.until.map(rfc3339::format),
    }
}
