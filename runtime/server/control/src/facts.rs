//! Routes that read facts.

use super::handler::stopping;
use super::limits::mark_listening;
use super::marks::following;
use super::streaming::{ending_with, sse, until_stopped};
use axum::Json;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use futures_util::StreamExt;
use synod_api::{Code, Facts, FactsRequest, error};
use synod_capability::Role::Read;
use synod_capability::{ApiError, JsonInSpace, Routes, read_text};
use synod_node::Node;

pub(super) fn router() -> Routes<Node> {
    Routes::new().post("/v1/facts", Read.in_space(), facts).answers::<Facts>().streams::<Facts>()
}

async fn facts(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<FactsRequest>,
) -> Result<Response, ApiError> {
    let space = node.spaces.get(request.space.as_deref())?;
    let pattern = read_text(&request.pattern, space.levels().wants_spellings())?;
    Ok(match request.all {
        true => {
            let parts =
                until_stopped(stopping(&node), node.facts.all(&space, request, pattern).await?);
            let parts = parts.map(|part| part?);
            let slow = error(
                Code::Slow,
                "the client stopped reading while others waited: send the request again",
            );
            let parts =
                ending_with(parts, |part| !part.as_ref().is_ok_and(|it| it.more), Err(slow));
            following(None, mark_listening(sse(parts)))
        }
        false => Json(node.facts.first(&space, request, pattern).await?).into_response(),
    })
}
