//! Routes for pending schedules and activities.

use super::handler::Reply;
use axum::Json;
use axum::extract::State;
use synod_agenda::pending;
use synod_api::{Code, Pending, PendingRequest, error};
use synod_capability::Role::{Read, Write};
use synod_capability::{JsonInSpace, Routes, read_text};
use synod_node::Node;

pub(super) fn router() -> Routes<Node> {
    Routes::new()
        .post("/v1/pending", Read.in_space(), list)
        .post("/v1/pending/cancel", Write.in_space(), cancel)
        .post("/v1/pending/run", Write.in_space(), run)
}

async fn list(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<PendingRequest>,
) -> Reply<Pending> {
    let pattern = request.pattern.as_deref().map(|it| read_text(it, true)).transpose()?;
    let space = node.spaces.get(request.space.as_deref())?;
    Ok(Json(pending::list(&space, request, pattern).await?))
}

async fn cancel(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<PendingRequest>,
) -> Reply<Pending> {
    let pattern = required_pattern(&request, "cancel")?;
    let space = node.spaces.get(request.space.as_deref())?;
    Ok(Json(pending::cancel(&space, request, pattern).await?))
}

async fn run(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<PendingRequest>,
) -> Reply<Pending> {
    let pattern = required_pattern(&request, "run")?;
    let space = node.spaces.get(request.space.as_deref())?;
    Ok(Json(pending::run_now(&space, request, pattern).await?))
}

fn required_pattern(
    request: &PendingRequest,
    verb: &str,
) -> Result<synod_term::Term, synod_capability::ApiError> {
    let missing = || {
        let text =
            format!("`pattern` is missing: give a pattern for what to {verb}, or _ for everything");
        error(Code::BadRequest, text)
    };
    read_text(request.pattern.as_deref().ok_or_else(missing)?, true)
}
