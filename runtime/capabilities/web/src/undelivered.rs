//! Tells the operator of webhooks that are turned away. Many never reach an agent whose log could do so: those with a wrong
//! host or path, those that are too large, and those that come while the agent or the node is unavailable.

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Anybody can send such requests, so the log gets one line for each status in this time.
const INTERVAL: Duration = Duration::from_secs(10);

/// For each status: how many requests have got it, and when the log was last told.
#[derive(Default)]
pub(crate) struct Undelivered(Mutex<BTreeMap<u16, (u64, Option<Instant>)>>);

pub(crate) async fn note(
    State(all): State<Arc<Undelivered>>,
    request: Request,
    next: Next,
) -> Response {
    let uri = Some(request.uri()).filter(|it| it.path().starts_with("/v1/webhooks")).cloned();
    let response = next.run(request).await;
    let status = response.status();
    if let Some(uri) = uri.filter(|_| !status.is_success()) {
        let mut all = all.0.lock();
        let (count, told) = all.entry(status.as_u16()).or_default();
        *count += 1;
        if told.is_none_or(|at| at.elapsed() >= INTERVAL) {
            *told = Some(Instant::now());
            tracing::warn!(
                "a webhook for {:.200} is not delivered: its sender has got {status} ({count} so \
                 far); docs/guides/webhooks.md explains each status",
                uri.path()
            );
        }
    }
    response
}
