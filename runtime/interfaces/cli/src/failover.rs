//! Several nodes of which any may answer.

use crate::call_error::CallError;
use crate::remote::Remote;
use hyper::Method;
use serde_json::Value;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use synod_api::Code;
use tokio::time::{Instant, sleep};

/// For how long they are tried, and the pause after all have been.
const PATIENCE: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(200);
/// How long one may take to tell its status, with which verbs begin. It may hang, or be cut off.
pub(crate) const STATUS_TIMEOUT: Duration = Duration::from_secs(4);

#[derive(Debug)]
pub(crate) struct Nodes {
    pub(crate) all: Vec<Remote>,
    pub(crate) current: AtomicUsize,
    /// Whether a transaction was sent again that may have arrived before.
    pub(crate) has_resent: AtomicBool,
}

/// The attempts of one request.
pub(crate) struct Attempts {
    since: Instant,
    count: usize,
    /// Whether one of them may have been carried out.
    pub(crate) is_in_doubt: bool,
    /// Whether waiting may help.
    has_hope: bool,
}

impl Nodes {
    pub(crate) fn current(&self) -> &Remote {
        &self.all[self.current.load(Relaxed) % self.all.len()]
    }
}

impl Attempts {
    pub(crate) fn new() -> Self {
        Self { since: Instant::now(), count: 0, is_in_doubt: false, has_hope: false }
    }

    /// Turns to the next node, if the request may be sent again after this error.
    pub(crate) async fn go_on(
        &mut self,
        nodes: &Nodes,
        why: &CallError,
        is_idempotent: bool,
    ) -> bool {
        match why {
            CallError::NoNode(_) => {}
            // The token may be that of another of them.
            CallError::ErrorReply(it) if it.code == Code::Unauthorized => {}
            CallError::ErrorReply(it) if matches!(it.code, Code::Busy | Code::Behind) => {
                self.has_hope = true
            }
            CallError::ErrorReply(it) if !(502..=504).contains(&it.code.status()) => return false,
            _ if is_idempotent => (self.is_in_doubt, self.has_hope) = (true, true),
            _ => return false,
        }
        self.count += 1;
        nodes.current.fetch_add(1, Relaxed);
        if !self.count.is_multiple_of(nodes.all.len()) {
            return true;
        }
        sleep(PAUSE).await;
        self.has_hope && self.since.elapsed() < PATIENCE
    }
}

/// Whether a request does no harm if it is carried out twice.
pub(crate) fn is_idempotent(method: &Method, path: &str, body: &[u8]) -> bool {
    let has =
        |field: &str| serde_json::from_slice::<Value>(body).is_ok_and(|it| !it[field].is_null());
    method == Method::GET
        || ["/v1/session", "/v1/live", "/v1/facts"].contains(&path)
        || has("once")
        || has("read_only")
}
