//! `synod bench publish`: gossip from one node to another.

use super::node::{BenchNode, Folder};
use super::report::Report;
use clap::Args;
use parking_lot::{Condvar, Mutex};
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_api::{PublishedLines, TopicMessage};
use synod_cli::{Events, Failure, client::parse_json, units, upload};
use tokio::time::timeout;

const TOPIC: &str = "bench";
/// How long the nodes may take to connect and to exchange subscriptions.
const READY_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of messages that are published and not received. A node queues no more for a subscriber, and drops
/// further ones.
const MAX_AHEAD: u64 = 512;
/// After this time without a message the others are lost.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(2);
/// The interval of messages that test whether the subscription is known.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Measure publishing to a subscriber on another node
///
/// The terms are published as the lines of one request. They are signed, batched, and delivered at most once.
#[derive(Debug, Args)]
pub(crate) struct Publish {
    /// Number of messages
    #[arg(long, value_name = "N", default_value = "1M", value_parser = units::count)]
    count: u64,
    /// Size in bytes of each message's term
    #[arg(long, value_name = "N", default_value_t = 100)]
    bytes: usize,
}

impl Publish {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let from = BenchNode::listening(folder, 0, &[])?;
        let to = BenchNode::listening(folder, 1, &[])?;
        from.connect(&to).await?;
        let path = format!("/v1/subscribe?topic={TOPIC}");
        let mut messages: Events<TopicMessage> = to.client.get_events(&path).await?;
        // It takes a moment until the other node knows the subscription.
        let deadline = Instant::now() + READY_TIMEOUT;
        while timeout(POLL_INTERVAL, messages.next()).await.is_err() {
            if Instant::now() > deadline {
                return Err(Failure::error("no message arrives at the other node"));
            }
            self.publish(&from, 1, &Arc::default()).await?;
        }
        while timeout(SILENCE_TIMEOUT / 4, messages.next()).await.is_ok() {}
        let (start, window) = (Instant::now(), Arc::new(Window::default()));
        let publishing = self.publish(&from, self.count, &window);
        let receiving = async {
            let (mut received, mut missed, mut last) = (0_u64, 0_u64, start);
            while received + missed < self.count {
                match timeout(SILENCE_TIMEOUT, messages.next()).await {
                    Ok(Ok(Some(TopicMessage::Message { .. }))) => received += 1,
                    Ok(Ok(Some(TopicMessage::Missed { messages }))) => missed += messages,
                    Ok(Ok(None)) => return Err(Failure::error("the node went away")),
                    Ok(Err(error)) => return Err(error.into()),
                    Err(_) => break,
                }
                last = Instant::now();
                window.advance(received + missed);
            }
            // The publisher must not wait for lost messages.
            window.advance(u64::MAX / 2);
            Ok((received, (last - start).as_secs_f64()))
        };
        let ((), (received, seconds)) = tokio::try_join!(publishing, receiving)?;
        let name = format!("{}-byte messages, node to node, batched", self.bytes);
        report.figure(&name, received as f64 / seconds, "messages/s")?;
        let part = received as f64 / self.count as f64;
        report.figure("of those published, heard", part * 100.0, "%")
    }

    /// Publishes `count` messages as the window permits.
    async fn publish(
        &self,
        node: &BenchNode,
        count: u64,
        window: &Arc<Window>,
    ) -> Result<(), Failure> {
        let text = "x".repeat(self.bytes.saturating_sub(2));
        let line = format!("\"{text}\"\n");
        let window = Arc::clone(window);
        let (body, reader) = upload(Lines { line: line.into_bytes(), read: 0, count, window });
        let path = format!("/v1/publish/lines?topic={TOPIC}");
        let reply = node.client.post_stream(&path, body).await?;
        reader.finish(str::to_owned).await?;
        let PublishedLines { published } = parse_json(reply.into_body()).await?;
        if published != count {
            return Err(Failure::error(format!("{published} of {count} were published")));
        }
        Ok(())
    }
}

/// Limits the messages in flight.
#[derive(Default)]
struct Window {
    /// Messages that were received or lost.
    received: Mutex<u64>,
    advanced: Condvar,
}

impl Window {
    fn advance(&self, received: u64) {
        *self.received.lock() = received;
        self.advanced.notify_one();
    }

    /// Waits until more than `published` messages may be published, and returns the new limit.
    fn wait_beyond(&self, published: u64) -> u64 {
        let mut received = self.received.lock();
        let is_closed = |received: &mut u64| *received + MAX_AHEAD <= published;
        self.advanced.wait_while(&mut received, is_closed);
        *received + MAX_AHEAD
    }
}

/// A reader that repeats a line `count` times.
struct Lines {
    line: Vec<u8>,
    /// The lines that have been read.
    read: u64,
    count: u64,
    window: Arc<Window>,
}

impl std::io::Read for Lines {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        if self.read == self.count {
            return Ok(0);
        }
        let upto = self.window.wait_beyond(self.read).min(self.count);
        let mut len = 0;
        while self.read < upto
            && let Some(place) = buffer.get_mut(len..len + self.line.len())
        {
            place.copy_from_slice(&self.line);
            (len, self.read) = (len + self.line.len(), self.read + 1);
        }
        Ok(len)
    }
}
