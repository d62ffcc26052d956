//! Health checks for orchestrators and load balancers. These have no token and ask by any address, so they learn only yes or no.

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::CACHE_CONTROL;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use std::sync::Arc;
use std::time::Duration;
use synod_capability::Host;
use tokio::time::timeout;

/// A node that cannot reach its leader within this time is not ready.
const TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) fn router(host: Arc<dyn Host>) -> Router {
    Router::new()
        .route("/livez", get(async || answer(true)))
        .route("/readyz", get(ready))
        .with_state(host)
}

async fn ready(State(host): State<Arc<dyn Host>>) -> Response {
    answer(timeout(TIMEOUT, host.is_ready()).await.unwrap_or(false))
}

fn answer(is_so: bool) -> Response {
    let (status, text) = if is_so {
        (StatusCode::OK, "ok\n")
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, "not ready\n")
    };
    (status, [(CACHE_CONTROL, "no-store")], text).into_response()
}
