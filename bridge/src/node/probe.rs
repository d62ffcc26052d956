//! Finds out whether a connection is alive, by opening a stream on it.

use crate::conn::{Conn, OpenError};
use crate::stream::Stream;
use std::time::{Duration, Instant};
use tokio::sync::oneshot::{self, error::TryRecvError};

/// How often an answer is checked for.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_millis(10);
/// The name of the stream.
const STREAM: &str = "alive";

#[derive(Debug)]
pub(super) struct Probe {
    answer: oneshot::Receiver<Result<Stream, OpenError>>,
    timeout_at: Instant,
}

impl Probe {
    /// Returns `None` if the connection has no room for another stream.
    pub(super) fn send(conn: &Conn, timeout: Duration) -> Option<Self> {
        let (reply, answer) = oneshot::channel();
        conn.request_stream(STREAM.to_owned(), reply).ok()?;
        Some(Self { answer, timeout_at: Instant::now() + timeout })
    }

    /// Returns whether the connection is alive, or `None` if that is not known yet.
    pub(super) fn is_alive(&mut self, now: Instant) -> Option<bool> {
        match self.answer.try_recv() {
            // Refusing another stream is an answer, too.
            Ok(Ok(_) | Err(OpenError::Busy)) => Some(true),
            Ok(Err(_)) | Err(TryRecvError::Closed) => Some(false),
            Err(TryRecvError::Empty) => (now >= self.timeout_at).then_some(false),
        }
    }
}
