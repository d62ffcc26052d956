//! Limits of the control API.

use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use http_body_util::BodyExt;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use synod_api::{Code, lock};
pub(super) use synod_capability::mark_listening;
use synod_capability::{ApiError, Listening};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

pub use synod_capability::{BODY_TIMEOUT, HEAD_TIMEOUT, MAX_BODY_BYTES, MAX_HEAD_BYTES};

/// Maximum number of concurrent requests. Further ones are refused as busy, except for `status` and `shutdown`.
pub const MAX_REQUESTS: usize = 192;
/// Maximum number of clients that wait for events: gossip, changes, a reply or an agent's log. They are mostly idle, so they do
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

/// The slot that a request holds.
#[derive(Clone, Debug)]
pub(super) struct Slot(Arc<(Slots, Mutex<OwnedSemaphorePermit>)>);

impl Slot {
    /// Exchanges it for that of a client that waits for events.
    pub(super) fn listen(&self) -> Result<(), ApiError> {
        let (slots, held) = &*self.0;
        *lock(held) = Arc::clone(&slots.listening).try_acquire_owned().map_err(|_| {
            let max = slots.max_listening;
            let why = format!("{max} clients listen already: try again when one has gone");
            ApiError::new(Code::Busy, why)
        })?;
        Ok(())
    }
}

/// Refuses a request if there is no free slot. Otherwise the slot is held until the response has been sent.
pub(super) async fn admit(
    State(slots): State<Slots>,
    mut request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    let permit = Arc::clone(&slots.requests).try_acquire_owned().map_err(|_| {
        let why = format!("{MAX_REQUESTS} requests are under way: try again in a moment");
        ApiError::new(Code::Busy, why)
    })?;
    let slot = Slot(Arc::new((slots, Mutex::new(permit))));
    request.extensions_mut().insert(slot.clone());
    let mut response = next.run(request).await;
    if response.extensions_mut().remove::<Listening>().is_some() {
        slot.listen()?;
    }
    // The body owns this closure, and so the slot. Unlike other wrappers, `map_err` keeps the body's length known.
    let holding = move |error| {
        let _held = &slot;
        error
    };
    Ok(response.map(|body| Body::new(body.map_err(holding))))
}
