//! The control API's route.

use super::forget::forget;
use axum::Json;
use axum::extract::State;
use std::sync::Arc;
use synod_api::{ForgetRequest, Forgotten};
use synod_capability::Role::Admin;
use synod_capability::{ApiError, Host, JsonInSpace, Routes};

pub(super) fn router(host: Arc<dyn Host>) -> Routes {
    Routes::new().post("/v1/forget", Admin, forget_subject).with_state(host)
}

async fn forget_subject(
    State(host): State<Arc<dyn Host>>,
    JsonInSpace(request): JsonInSpace<ForgetRequest>,
) -> Result<Json<Forgotten>, ApiError> {
    let space =
        request.space.as_ref().map_or_else(|| host.default_space(), |name| host.space(name))?;
    Ok(Json(forget(&*host, &space, &request).await?))
}
