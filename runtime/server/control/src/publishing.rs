//! Routes that publish gossip: one term, or one for each line of a body.

use super::bindings::read_term;
use super::handler::InQuery;
use axum::Json;
use axum::body::Body;
use axum::extract::{Query, State};
use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use std::time::Duration;
use synod_api::{Code, PublishTerm, PublishedLines};
use synod_capability::{ApiError, JsonBody, MAX_BODY_BYTES};
use synod_node::Node;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

/// The default sender of a message.
const DEFAULT_SENDER: &str = "cli";
/// How long a term waits while the queue for gossip is full.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(5);
/// The interval at which a term is tried again meanwhile.
const RETRY_INTERVAL: Duration = Duration::from_millis(1);
/// Maximum number of clients that publish lines. Their requests may last long.
const MAX_CLIENTS: usize = 32;

pub(super) async fn publish(
    State(node): State<Node>,
    JsonBody(request): JsonBody<PublishTerm>,
) -> Result<Json<Value>, ApiError> {
    let term = read_term(&request.term, wants_spellings(&node))?;
    let from = request.from.as_deref().unwrap_or(DEFAULT_SENDER);
    node.agents.topics.publish(&request.topic, from, &term)?;
    Ok(Json(json!({})))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct PublishQuery {
    topic: String,
    from: Option<String>,
}

/// Publishes a term for each line. If a line is wrong, those before it have been published.
pub(super) async fn lines(
    State(node): State<Node>,
    query: InQuery<PublishQuery>,
    mut body: Body,
) -> Result<Json<PublishedLines>, ApiError> {
    static CLIENTS: Semaphore = Semaphore::const_new(MAX_CLIENTS);
    let Query(PublishQuery { topic, from }) = query?;
    let _permit = CLIENTS.try_acquire().map_err(|_| {
        let why =
            format!("{MAX_CLIENTS} clients publish lines already: try again when one is done");
        ApiError::new(Code::Busy, why)
    })?;
    let from = from.as_deref().unwrap_or(DEFAULT_SENDER);
    let (mut lines, mut published) = (Lines::default(), 0);
    loop {
        let chunk = match body.frame().await {
            Some(Ok(frame)) => frame.into_data().ok(),
            Some(Err(e)) => {
                let why = format!("the request body was cut short after {published} terms: {e}");
                return Err(ApiError::new(Code::BadRequest, why));
            }
            None => None,
        };
        let (is_last, as_written) = (chunk.is_none(), wants_spellings(&node));
        lines.buffer.extend_from_slice(&chunk.unwrap_or_default());
        while let Some(line) = lines.next(is_last)? {
            let at_line = |error: ApiError| at_line(error, lines.number, published);
            let Some(term) = term(&line, as_written).map_err(at_line)? else { continue };
            publish_with_retry(&node, &topic, from, &term).await.map_err(at_line)?;
            published += 1;
        }
        if is_last {
            return Ok(Json(PublishedLines { published }));
        }
    }
}

/// A topic belongs to no space.
fn wants_spellings(node: &Node) -> bool {
    node.spaces.all().values().any(|space| space.levels().wants_spellings())
}

fn term(line: &[u8], as_written: bool) -> Result<Option<Bytes>, ApiError> {
    let text = synod_term::plain_text::decode(line);
    let text = text.map_err(|e| ApiError::new(Code::BadRequest, e.flaw.to_string()))?;
    let text = text.trim();
    if text.is_empty() { Ok(None) } else { read_term(text, as_written).map(Some) }
}

async fn publish_with_retry(
    node: &Node,
    topic: &str,
    from: &str,
    term: &Bytes,
) -> Result<(), ApiError> {
    let deadline = Instant::now() + QUEUE_TIMEOUT;
    loop {
        match node.agents.topics.publish(topic, from, term) {
            Err(full) if full.code == Code::Busy && Instant::now() < deadline => {
                sleep(RETRY_INTERVAL).await;
            }
            ended => return ended.map_err(ApiError::from),
        }
    }
}

fn at_line(mut error: ApiError, line: u64, published: u64) -> ApiError {
    let place = error.0.problems.first().map(|it| format!("column {}: {}", it.column, it.text));
    let place = place.unwrap_or(error.0.message);
    error.0.message = format!("line {line}, {place}; the {published} terms before were published");
    for problem in &mut error.0.problems {
        problem.line = u32::try_from(line).unwrap_or(u32::MAX);
    }
    error
}

/// Splits a body into lines.
#[derive(Default)]
struct Lines {
    buffer: BytesMut,
    /// Bytes at the start of the buffer that are known not to contain a line break.
    scanned: usize,
    /// The number of the last line that was returned.
    number: u64,
}

impl Lines {
    /// Returns the next complete line. The rest is a line too if nothing follows it.
    fn next(&mut self, is_last: bool) -> Result<Option<BytesMut>, ApiError> {
        let end = self.buffer[self.scanned..].iter().position(|byte| *byte == b'\n');
        let len = match end {
            Some(at) => self.scanned + at + 1,
            None if is_last && !self.buffer.is_empty() => self.buffer.len(),
            None if self.buffer.len() > MAX_BODY_BYTES => {
                let why = format!("line {} is longer than {MAX_BODY_BYTES} bytes", self.number + 1);
                return Err(ApiError::new(Code::TooLarge, why));
            }
            None => {
                self.scanned = self.buffer.len();
                return Ok(None);
            }
        };
        (self.scanned, self.number) = (0, self.number + 1);
        Ok(Some(self.buffer.split_to(len)))
    }
}
