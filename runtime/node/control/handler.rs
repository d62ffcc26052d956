//! What the handlers of routes take from a request, and what they return.

use crate::node::Node;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query};
use axum::{Extension, Json};
use serde::Deserialize;
use synod_api::{GoalRequest, Visitor};
use synod_capability::ApiError;

pub(super) type InPath = Result<Path<String>, PathRejection>;

pub(super) type InQuery<T> = Result<Query<T>, QueryRejection>;

pub(super) type Reply<T> = Result<Json<T>, ApiError>;

/// The query `space=`.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct InSpace {
    pub(crate) space: Option<String>,
}

/// Resolves when the node is to stop.
pub(super) fn stopping(node: &Node) -> impl Future<Output = ()> + Send + 'static {
    let node = node.clone();
    async move { node.stop_requested().await }
}

/// Notes who asks.
pub(super) fn by(visitor: Option<Extension<Visitor>>, goal: GoalRequest) -> GoalRequest {
    GoalRequest { visitor: visitor.map(|Extension(visitor)| visitor), ..goal }
}
