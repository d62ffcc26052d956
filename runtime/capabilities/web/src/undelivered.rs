//! Tells the operator of webhooks that are turned away. Many never reach an agent whose log could do so: those with a wrong
//! host or path, those that are too large, and those that come while the agent or the node is unavailable.

use axum::extract::Request;
use axum::http::{StatusCode, Uri};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Anybody can send such requests, so the log gets one line for each status in this time.
const INTERVAL: Duration = Duration::from_secs(10);

/// For each status: how many requests have got it, and when the log was last told.
#[derive(Default)]
pub(crate) struct Undelivered(Mutex<BTreeMap<u16, (u64, Option<Instant>)>>);

/// Returns the address of a request that is a webhook.
pub(crate) fn webhook_of(request: &Request) -> Option<Uri> {
    Some(request.uri()).filter(|it| it.path().starts_with("/v1/webhooks")).cloned()
}

impl Undelivered {
    /// Notes the status that a webhook has got.
    pub(crate) fn note(&self, uri: &Uri, status: StatusCode) {
        if status.is_success() {
            return;
        }
        let mut all = self.0.lock();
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
}
