//! The route that writes facts in bulk.

use super::handler::Reply;
use axum::Json;
use axum::body::Body;
use axum::extract::State;
use futures_util::StreamExt;
use std::future::ready;
use synod_api::{ImportQuery, ImportedFacts};
use synod_capability::Role::Admin;
use synod_capability::{QueryInSpace, Routes};
use synod_core::export::MEDIA_TYPE;
use synod_node::Node;

pub(super) fn router() -> Routes<Node> {
    // It writes any predicate, whatever the programs export.
    Routes::new().post("/v1/import", Admin, import).takes(MEDIA_TYPE)
}

async fn import(
    State(node): State<Node>,
    QueryInSpace(query): QueryInSpace<ImportQuery>,
    body: Body,
) -> Reply<ImportedFacts> {
    let space = node.spaces.get(query.space.as_deref())?;
    // A body that breaks off is one with too few facts.
    let chunks = body.into_data_stream().scan((), |(), chunk| ready(chunk.ok()));
    Ok(Json(
        synod_bulk::import::import(&node.agents.context.peers, &space, query, chunks.boxed())
            .await?,
    ))
}
