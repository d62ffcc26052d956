//! The control API's route.

use super::forget::forget;
use axum::extract::State;
use axum::routing::post;
use axum::{Json, Router};
use std::sync::Arc;
use synod_api::{ForgetRequest, Forgotten};
use synod_capability::{ApiError, Host, JsonInSpace, read_text};

pub(super) fn router(host: Arc<dyn Host>) -> Router {
    Router::new().route("/v1/forget", post(forget_subject)).with_state(host)
}

async fn forget_subject(
    State(host): State<Arc<dyn Host>>,
    JsonInSpace(request): JsonInSpace<ForgetRequest>,
) -> Result<Json<Forgotten>, ApiError> {
    let space = request.space.map_or_else(|| host.default_space(), |name| host.space(&name))?;
    let subject = read_text(&request.subject)?;
    Ok(Json(forget(&*host, &space, subject).await?))
}
