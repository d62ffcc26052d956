//! What the handlers of routes take from a request, and what they return.

use aide::OperationInput;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{FromRequestParts, Path, Query};
use axum::http::request::Parts;
use axum::{Extension, Json};
use schemars::JsonSchema;
use serde::Deserialize;
use synod_api::{Code, Once, Visitor};
use synod_capability::{ApiError, names_space};
use synod_goals::clients::choice::check_scope;
use synod_node::Node;

pub(super) type InPath = Result<Path<String>, PathRejection>;

pub(super) type InQuery<T> = Result<Query<T>, QueryRejection>;

/// Who asks, if it is not the node's own user.
pub(super) type By = Option<Extension<Visitor>>;

pub(super) type Reply<T> = Result<Json<T>, ApiError>;

/// The query `space=`.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct InSpace {
    pub(crate) space: Option<String>,
}

names_space!(InSpace);

/// Resolves when the node is to stop.
pub(super) fn stopping(node: &Node) -> impl Future<Output = ()> + Send + 'static {
    let node = node.clone();
    async move { node.stop.requested().await }
}

/// Keeps visitors to their own sessions. Administrators may use any. Every handler that takes `once` calls it. It only sees
/// that there is a proof: without `sessions::check`, visitors can use the sessions of others.
pub(super) fn require_proof(is_visitor: bool, once: Option<Once>) -> Result<(), ApiError> {
    if is_visitor && once.is_some_and(|once| once.proof.is_none()) {
        let why = "with this token, `once` takes the `proof` that POST /v1/session has given";
        return Err(ApiError::new(Code::Forbidden, why));
    }
    Ok(())
}

/// The agent that a path names, which must be within what the client is kept to.
pub(super) struct AgentName(pub(super) String);

impl OperationInput for AgentName {}

impl FromRequestParts<Node> for AgentName {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, node: &Node) -> Result<Self, ApiError> {
        let Path(name) = Path::<String>::from_request_parts(parts, node).await?;
        if let Some(Visitor { scope: Some(scope), .. }) = parts.extensions.get() {
            check_scope(&node.agents.context, &name, scope)?;
        }
        Ok(Self(name))
    }
}
