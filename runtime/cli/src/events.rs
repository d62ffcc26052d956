//! Server-sent events, each with one JSON value.

use crate::CallError;
use crate::call_error::bad_json;
use bytes::{Buf, BytesMut};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use serde::de::DeserializeOwned;
use std::marker::PhantomData;

/// The events of a reply.
#[derive(Debug)]
pub struct Events<T> {
    body: Incoming,
    buffer: EventBuffer,
    of: PhantomData<T>,
}

impl<T: DeserializeOwned> Events<T> {
    pub(crate) fn new(body: Incoming) -> Self {
        Self { body, buffer: EventBuffer::default(), of: PhantomData }
    }

    /// Returns the next event, or `None` at the end of the stream.
    pub async fn next(&mut self) -> Result<Option<T>, CallError> {
        loop {
            if let Some(data) = self.buffer.take() {
                return serde_json::from_slice(&data).map(Some).map_err(bad_json);
            }
            match self.body.frame().await {
                None if self.buffer.bytes.is_empty() => return Ok(None),
                None => return Err(CallError::NoReply("the node broke off".to_owned())),
                Some(Err(error)) => {
                    return Err(CallError::NoReply(format!("the node broke off ({error})")));
                }
                Some(Ok(frame)) => {
                    if let Ok(chunk) = frame.into_data() {
                        self.buffer.add(&chunk);
                    }
                }
            }
        }
    }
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

    /// Takes the data of the next event: of one `data:` line, which an empty line follows.
    pub fn take(&mut self) -> Option<BytesMut> {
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
        }
        Some(event)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_end_where_they_do_however_they_are_cut() {
        let stream = b"data: {\"a\":\"b\"}\n\ndata: 2\n\n\n\n";
        for cut in 1..=stream.len() {
            let (mut buffer, mut events) = (EventBuffer::default(), Vec::new());
            for chunk in stream.chunks(cut) {
                buffer.add(chunk);
                events.extend(std::iter::from_fn(|| buffer.take()));
            }
            assert_eq!(events, [&b"{\"a\":\"b\"}"[..], b"2", b""], "{cut}");
        }
    }
}
