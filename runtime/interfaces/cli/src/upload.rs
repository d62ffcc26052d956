//! Request bodies, also those that are made while they are sent.

use crate::Failure;
use bytes::Bytes;
use futures_util::stream;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::Frame;
use std::convert::Infallible;
use std::io::{ErrorKind, Read};
use std::task::{Context, Poll};
use tokio::sync::mpsc::{self, UnboundedReceiver};
use tokio::task::JoinHandle;

const CHUNK_BYTES: usize = 256 << 10;
/// Chunks that have been read and not sent.
const MAX_CHUNKS: usize = 4;

/// The body of a request.
pub type Upload = UnsyncBoxBody<Bytes, Infallible>;

/// Returns a body whose bytes are known.
pub fn whole(bytes: Bytes) -> Upload {
    Full::new(bytes).boxed_unsync()
}

/// The task that reads the source of a body.
pub struct SourceReader(JoinHandle<std::io::Result<()>>);

/// Returns a body with everything that `source` contains.
pub fn upload(mut source: impl Read + Send + 'static) -> (Upload, SourceReader) {
    let (sender, mut queue) = mpsc::channel(MAX_CHUNKS);
    let reader = tokio::task::spawn_blocking(move || {
        loop {
            let mut chunk = vec![0; CHUNK_BYTES];
            match source.read(&mut chunk) {
                Ok(0) => return Ok(()),
                Ok(len) => chunk.truncate(len),
                Err(e) if e.kind() == ErrorKind::Interrupted => continue,
                Err(e) => return Err(e),
            }
            if sender.blocking_send(Bytes::from(chunk)).is_err() {
                // The node has replied before the end.
                return Ok(());
            }
        }
    });
    (body_of(move |cx| queue.poll_recv(cx)), SourceReader(reader))
}

/// Returns a body of the chunks that are sent to a queue. It ends when the queue's senders are gone.
pub fn growing_body(mut queue: UnboundedReceiver<Bytes>) -> Upload {
    body_of(move |cx| queue.poll_recv(cx))
}

fn body_of(
    mut next: impl FnMut(&mut Context<'_>) -> Poll<Option<Bytes>> + Send + 'static,
) -> Upload {
    StreamBody::new(stream::poll_fn(move |cx| {
        next(cx).map(|chunk| Some(Ok::<_, Infallible>(Frame::data(chunk?))))
    }))
    .boxed_unsync()
}

impl SourceReader {
    /// Waits for the task. `describe` makes an error message of why the source could not be read.
    pub async fn finish(self, describe: impl FnOnce(&str) -> String) -> Result<(), Failure> {
        let read = self.0.await.map_err(|e| Failure::error(e.to_string()))?;
        read.map_err(|e| Failure::error(describe(&e.to_string())))
    }
}
