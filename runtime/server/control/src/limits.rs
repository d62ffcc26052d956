//! Limits of the control API.

use super::pool::{Pool, Portion};
use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::http::header::CONTENT_LENGTH;
use axum::response::Response;
use http_body_util::BodyExt;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use synod_api::{Code, Credential, Visitor};
pub(super) use synod_capability::mark_listening;
use synod_capability::{ApiError, Listening};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

pub use synod_capability::{BODY_TIMEOUT, HEAD_TIMEOUT, MAX_BODY_BYTES, MAX_HEAD_BYTES};

/// Maximum number of concurrent requests. Further ones wait, except for `status` and `shutdown`.
pub const MAX_REQUESTS: usize = 192;
/// How many requests may wait, and for how long, before they are refused as busy.
const MAX_WAITING: usize = 4096;
const WAIT_TIMEOUT: Duration = Duration::from_secs(2);
/// Bytes of the goals of clients over the network. These wait in the queue for goals, and so do not count as requests.
const MAX_GOAL_BYTES: usize = 256 << 20;
/// The paths of webhooks begin so. Anybody can send to them, so all together have the share of one caller.
const WEBHOOKS: &str = "/v1/webhooks/";
/// What a goal counts for at least, in bytes.
const MIN_GOAL_BYTES: usize = 8 << 10;
/// Maximum number of clients that wait for events: gossip, changes, a reply, a result or an agent's log. They are mostly idle, so they do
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

/// The free slots for requests, for goals and for clients that wait for events.
#[derive(Debug)]
pub(super) struct Slots {
    requests: Arc<Semaphore>,
    waiting: Arc<Semaphore>,
    goals: Option<Arc<Pool>>,
    listening: Arc<Pool>,
    max_listening: usize,
}

impl Slots {
    /// Slots for the control socket. Its goals count as requests, so that they leave a connection for `status`.
    pub(super) fn of_socket() -> Self {
        Self::new(MAX_LISTENING, None)
    }

    /// Slots for clients over the network.
    pub(super) fn of_network() -> Self {
        Self::new(MAX_LISTENING_ELSEWHERE, Some(Pool::new(MAX_GOAL_BYTES)))
    }

    fn new(max_listening: usize, goals: Option<Arc<Pool>>) -> Self {
        let slots = |count| Arc::new(Semaphore::new(count));
        let (requests, waiting) = (slots(MAX_REQUESTS), slots(MAX_WAITING));
        Self { requests, waiting, goals, listening: Pool::new(max_listening), max_listening }
    }

    async fn request_slot(&self) -> Result<OwnedSemaphorePermit, ApiError> {
        if let Ok(slot) = Arc::clone(&self.requests).try_acquire_owned() {
            return Ok(slot);
        }
        if let Ok(_place) = self.waiting.try_acquire()
            && let Ok(Ok(slot)) =
                timeout(WAIT_TIMEOUT, Arc::clone(&self.requests).acquire_owned()).await
        {
            return Ok(slot);
        }
        let why = format!("{MAX_REQUESTS} requests are under way: try again in a moment");
        Err(ApiError::new(Code::Busy, why))
    }
}

/// What a request holds until its response has been sent.
#[derive(Debug)]
enum Held {
    Request { _slot: OwnedSemaphorePermit },
    Pooled { _portion: Portion },
}

/// The slot that a request holds.
#[derive(Clone, Debug)]
pub(super) struct Slot(Arc<SlotState>);

#[derive(Debug)]
struct SlotState {
    listening: Arc<Pool>,
    max_listening: usize,
    /// The user of a JWT. A token is often that of a whole application, which may have all listeners.
    user: Option<String>,
    held: Mutex<Held>,
}

impl Slot {
    /// Exchanges it for that of a client that waits for events.
    pub(super) fn listen(&self) -> Result<(), ApiError> {
        let SlotState { listening, max_listening: max, user, held } = &*self.0;
        let portion = listening.take(user.as_deref(), 1).ok_or_else(|| {
            let why = match user {
                Some(_) => format!(
                    "this user has reached its share of the {max} clients that may listen: close \
                     one of its streams"
                ),
                None => format!("{max} clients listen already: try again when one has gone"),
            };
            ApiError::new(Code::Busy, why)
        })?;
        *held.lock() = Held::Pooled { _portion: portion };
        Ok(())
    }

    /// Has it held until a response has been sent.
    pub(super) fn hold_for(self, mut response: Response) -> Result<Response, ApiError> {
        if response.extensions_mut().remove::<Listening>().is_some() {
            self.listen()?;
        }
        // The body owns this closure, and so the slot. Unlike other wrappers, `map_err` keeps the body's length known.
        let holding = move |error| {
            let _held = &self;
            error
        };
        Ok(response.map(|body| Body::new(body.map_err(holding))))
    }
}

/// Returns what a request counts for, if it is for a goal.
fn goal_bytes(request: &Request) -> Option<usize> {
    let path = request.uri().path();
    let is_goal = matches!(path, "/v1/query" | "/v1/transact" | "/v1/live" | "/v1/why")
        || [WEBHOOKS, "/v1/rpc/", "/v1/goals/", "/pengine/"]
            .iter()
            .any(|start| path.starts_with(start));
    let announced = || request.headers().get(CONTENT_LENGTH)?.to_str().ok()?.parse().ok();
    let known = || usize::try_from(request.body().size_hint().upper()?).ok();
    is_goal.then(|| {
        known().or_else(announced).unwrap_or(MAX_BODY_BYTES).clamp(MIN_GOAL_BYTES, MAX_BODY_BYTES)
    })
}

/// Returns the slot of a request, which its route can get, too.
pub(super) async fn admit(slots: &Slots, request: &mut Request) -> Result<Slot, ApiError> {
    let visitor = request.extensions().get::<Visitor>();
    let is_user = visitor.is_some_and(|it| matches!(it.credential, Credential::User(_)));
    let name = match request.uri().path().starts_with(WEBHOOKS) {
        true => Some(WEBHOOKS.to_owned()),
        false => visitor.map(|it| it.name.clone()),
    };
    let held = match slots.goals.as_ref().zip(goal_bytes(request)) {
        Some((goals, bytes)) => {
            let why = "this caller has reached its share of the concurrent goals: try again when \
                some have ended";
            let portion = goals.take(Some(name.as_deref().unwrap_or_default()), bytes);
            Held::Pooled { _portion: portion.ok_or_else(|| ApiError::new(Code::Busy, why))? }
        }
        None => Held::Request { _slot: slots.request_slot().await? },
    };
    let user = name.filter(|_| is_user);
    let (listening, max_listening) = (Arc::clone(&slots.listening), slots.max_listening);
    let slot = Slot(Arc::new(SlotState { listening, max_listening, user, held: Mutex::new(held) }));
    request.extensions_mut().insert(slot.clone());
    Ok(slot)
}
