//! What a node answers while all its connections are taken: probes and metrics, since a supervisor kills a node that is
//! silent. Other clients are told to try again, or another node.

use axum::extract::{Request, State};
use axum::http::HeaderValue;
use axum::http::header::CONNECTION;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_api::Code;
use synod_capability::ApiError;
use synod_capability::site::max_connections;

/// The connections beyond the limit. Each carries one request, and ends after [`SPARE_TIMEOUT`] at the latest.
pub(crate) const SPARE_CONNECTIONS: usize = 32;
pub(crate) const SPARE_TIMEOUT: Duration = Duration::from_secs(3);
const ALWAYS_ANSWERED: [&str; 3] = ["/livez", "/readyz", "/metrics"];
/// How long `synod status` warns after the log has. The log is quiet for half as long.
const MEMORY: Duration = Duration::from_secs(60);

/// When the log has last warned of the limit.
#[derive(Default)]
pub(crate) struct Crowd(Mutex<Option<Instant>>);

impl Crowd {
    /// Notes a connection beyond the limit.
    fn note(&self) {
        let mut warned = self.0.lock();
        if warned.is_none_or(|at| at.elapsed() >= MEMORY / 2) {
            *warned = Some(Instant::now());
            tracing::warn!("{}", warning());
        }
    }

    pub(crate) fn warning(&self) -> Option<String> {
        self.0.lock().filter(|at| at.elapsed() < MEMORY).map(|_| warning())
    }
}

fn warning() -> String {
    format!(
        "the web API has reached its limit of {} connections, and refuses further clients: spread them over more nodes",
        max_connections()
    )
}

/// Filters the request of a spare connection.
pub(crate) async fn admit(
    State(crowd): State<Arc<Crowd>>,
    request: Request,
    next: Next,
) -> Response {
    crowd.note();
    let mut response = match ALWAYS_ANSWERED.contains(&request.uri().path()) {
        true => next.run(request).await,
        false => {
            let why = format!(
                "this node has {} connections open, its limit: try again",
                max_connections()
            );
            ApiError::new(Code::Busy, why).into_response()
        }
    };
    response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    response
}
