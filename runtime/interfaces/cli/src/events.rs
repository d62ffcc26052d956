//! Server-sent events, each with one JSON value.

use crate::CallError;
use crate::call_error::bad_json;
use crate::stderr::say;
use bytes::{Buf, BytesMut};
use futures_util::future::BoxFuture;
use http_body_util::BodyExt;
use hyper::Response;
use hyper::body::Incoming;
use serde::de::DeserializeOwned;
use std::marker::PhantomData;
use synod_api::mark::{HEARTBEAT, Mark};
use tokio::time::timeout;

/// Heartbeats that may be missed in a row. They are counted, since time also passes while this process is stopped.
const MAX_MISSED: u32 = 6;

/// The events of a reply.
#[derive(Debug)]
pub struct Events<T> {
    stream: Stream,
    of: PhantomData<T>,
}

/// What does not depend on the type of the events.
#[derive(Debug)]
struct Stream {
    body: Incoming,
    buffer: EventBuffer,
    /// Whether the mark of the end is still to come.
    awaits_end: bool,
    /// Whether the connection can be lost without a sign.
    is_remote: bool,
}

impl<T: DeserializeOwned> Events<T> {
    pub(crate) fn new(reply: Response<Incoming>, is_remote: bool) -> Self {
        let (body, buffer) = (reply.into_body(), EventBuffer::default());
        Self { stream: Stream { body, buffer, awaits_end: true, is_remote }, of: PhantomData }
    }

    /// Returns the next event, or `None` at the end of a stream that is whole. Warns while the node is cut off.
    pub async fn next(&mut self) -> Result<Option<T>, CallError> {
        let data = self.stream.next_data().await?;
        data.map(|data| serde_json::from_slice(&data).map_err(bad_json)).transpose()
    }
}

impl Stream {
    fn next_data(&mut self) -> BoxFuture<'_, Result<Option<BytesMut>, CallError>> {
        Box::pin(async move {
            loop {
                match self.buffer.take() {
                    Some(Streamed::Data(data)) => return Ok(Some(data)),
                    Some(Streamed::Mark(Mark::Alive)) => {}
                    Some(Streamed::Mark(Mark::CutOff(why))) => say(format_args!("synod: {why}")),
                    Some(Streamed::Mark(Mark::Connected)) => {
                        say(format_args!("synod: the node follows a leader again"))
                    }
                    Some(Streamed::Mark(Mark::End)) => self.awaits_end = false,
                    Some(Streamed::Mark(Mark::Broken(why))) => return Err(broke_off(why)),
                    None if self.receive().await? => {}
                    None if self.awaits_end || !self.buffer.bytes.is_empty() => {
                        return Err(broke_off("its end is missing"));
                    }
                    None => return Ok(None),
                }
            }
        })
    }

    /// Waits for more bytes. Returns false at the end of the body.
    async fn receive(&mut self) -> Result<bool, CallError> {
        let mut missed = 0;
        while missed < MAX_MISSED {
            match timeout(HEARTBEAT, self.body.frame()).await {
                Ok(Some(frame)) => {
                    self.buffer.add(&frame.map_err(broke_off)?.into_data().unwrap_or_default());
                    return Ok(true);
                }
                Ok(None) => return Ok(false),
                Err(_) => missed += u32::from(self.awaits_end && self.is_remote),
            }
        }
        Err(broke_off(format!("no heartbeat for {} s", (HEARTBEAT * MAX_MISSED).as_secs())))
    }
}

fn broke_off(why: impl std::fmt::Display) -> CallError {
    CallError::NoReply(format!("the node's answer was cut short ({why})"))
}

/// A part of a stream.
#[derive(Debug, PartialEq)]
pub enum Streamed {
    /// The JSON of an event.
    Data(BytesMut),
    /// What the stream says about itself.
    Mark(Mark),
}

/// Bytes of a stream that have arrived, until their events are taken.
#[derive(Debug, Default)]
pub struct EventBuffer {
    bytes: BytesMut,
    /// Bytes at the start that are known not to contain the end of an event.
    scanned: usize,
}

impl EventBuffer {
    /// Adds what has arrived.
    pub fn add(&mut self, chunk: &[u8]) {
        self.bytes.extend_from_slice(chunk);
    }

    /// Takes the next part: one line, which an empty line follows.
    pub fn take(&mut self) -> Option<Streamed> {
        const FIELD: &[u8] = b"data: ";
        let from = self.scanned.saturating_sub(1);
        let end = self.bytes[from..].windows(2).position(|two| two == b"\n\n");
        let Some(end) = end else {
            self.scanned = self.bytes.len();
            return None;
        };
        self.scanned = 0;
        let mut event = self.bytes.split_to(from + end);
        self.bytes.advance(2);
        if event.starts_with(FIELD) {
            event.advance(FIELD.len());
            return Some(Streamed::Data(event));
        }
        let comment = event.strip_prefix(b":").and_then(|text| std::str::from_utf8(text).ok());
        // Whatever else it is, it is a sign of life.
        Some(Streamed::Mark(comment.and_then(Mark::parse).unwrap_or(Mark::Alive)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_end_where_they_do_however_they_are_cut() {
        let stream = b"data: {\"a\":\"b\"}\n\ndata: 2\n\n: news\n\n: end\n\n";
        let data = |text: &str| Streamed::Data(text.into());
        let parts = [
            data("{\"a\":\"b\"}"),
            data("2"),
            Streamed::Mark(Mark::Alive),
            Streamed::Mark(Mark::End),
        ];
        for cut in 1..=stream.len() {
            let (mut buffer, mut events) = (EventBuffer::default(), Vec::new());
            for chunk in stream.chunks(cut) {
                buffer.add(chunk);
                events.extend(std::iter::from_fn(|| buffer.take()));
            }
            assert_eq!(events, parts, "{cut}");
        }
    }
}
