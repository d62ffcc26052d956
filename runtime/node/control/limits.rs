//! Limits of the control API.

use axum::body::{Body, HttpBody};
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use bytes::Bytes;
use hyper::body::{Frame, SizeHint};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use synod_api::Code;
pub(super) use synod_capability::mark_listening;
use synod_capability::{ApiError, Listening};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

pub use synod_capability::{BODY_TIMEOUT, HEAD_TIMEOUT, MAX_BODY_BYTES, MAX_HEAD_BYTES};

/// Maximum number of concurrent requests. Further ones are refused as busy, except for `status` and `shutdown`.
pub const MAX_REQUESTS: usize = 192;
/// Maximum number of clients that wait for events: gossip, changes or an agent's log. They are mostly idle, so they do
/// not count as requests.
pub const MAX_LISTENING: usize = 192;
/// The same for clients over the network, who take no slots of those on the socket.
pub const MAX_LISTENING_ELSEWHERE: usize = 4096;
/// Maximum number of open connections. Further clients wait.
pub const MAX_CONNECTIONS: usize = MAX_LISTENING + 256;
/// Maximum size of a stream that is collected into one object.
pub const MAX_COLLECTED_BYTES: usize = 16 << 20;
/// Maximum number of earlier lines of an agent's log in one reply.
pub const MAX_TAIL: usize = 100_000;
/// How long connections may stay open after the node has stopped.
pub const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// The free slots for requests and for clients that wait for events.
#[derive(Clone, Debug)]
pub(super) struct Slots {
    requests: Arc<Semaphore>,
    listening: Arc<Semaphore>,
    max_listening: usize,
}

impl Slots {
    /// Slots for as many requests as ever, and for this number of clients that wait for events.
    pub(super) fn new(max_listening: usize) -> Self {
        let slots = |count| Arc::new(Semaphore::new(count));
        Self { requests: slots(MAX_REQUESTS), listening: slots(max_listening), max_listening }
    }
}

/// Refuses a request if there is no free slot. Otherwise the slot is held until the response has been sent.
pub(super) async fn admit(
    State(slots): State<Slots>,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    let mut slot = slots.requests.try_acquire_owned().map_err(|_| {
        let why = format!("{MAX_REQUESTS} requests are under way: try again in a moment");
        ApiError::new(Code::Busy, why)
    })?;
    let mut response = next.run(request).await;
    if response.extensions_mut().remove::<Listening>().is_some() {
        slot = slots.listening.try_acquire_owned().map_err(|_| {
            let max = slots.max_listening;
            let why = format!("{max} clients listen already: try again when one has gone");
            ApiError::new(Code::Busy, why)
        })?;
    }
    Ok(response.map(|body| Body::new(SlotBody { body, _slot: slot })))
}

/// A body that holds a slot.
struct SlotBody {
    body: Body,
    _slot: OwnedSemaphorePermit,
}

impl HttpBody for SlotBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.body).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
