//! Routes for the invariants and typed declarations of a space.

use super::handler::{InSpace, Reply};
use axum::Json;
use axum::extract::State;
use synod_api::{DropInvariants, InvariantInfo, RelationInfo};
use synod_bulk::invariants;
use synod_capability::Role::{Admin, Read};
use synod_capability::{JsonInSpace, QueryInSpace, Routes};
use synod_node::Node;
use synod_programs::schema;

pub(super) fn router() -> Routes<Node> {
    Routes::new()
        .get("/v1/schema", Read.in_space(), columns)
        .get("/v1/invariants", Read.in_space(), list)
        .post("/v1/invariants/drop", Admin, drop_all)
}

async fn columns(
    State(node): State<Node>,
    query: QueryInSpace<InSpace>,
) -> Reply<Vec<RelationInfo>> {
    Ok(Json(schema::list(&node.spaces.get(query.0.space.as_deref())?).await?))
}

async fn list(State(node): State<Node>, query: QueryInSpace<InSpace>) -> Reply<Vec<InvariantInfo>> {
    Ok(Json(invariants::list(&node.spaces.get(query.0.space.as_deref())?).await?))
}

async fn drop_all(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<DropInvariants>,
) -> Reply<Vec<InvariantInfo>> {
    let space = node.spaces.get(request.space.as_deref())?;
    Ok(Json(invariants::drop_all(&space, &request.agent).await?))
}
