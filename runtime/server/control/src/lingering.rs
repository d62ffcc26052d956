//! Lingering close. If a response is sent before the body of the request has been read, closing the connection can
//! destroy the response on its way. So the rest of the body is read and discarded.

use axum::body::{Body, HttpBody};
use axum::extract::Request;
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Frame, SizeHint};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

/// The request whose body has no end.
const PROPOSE: &str = "/v1/propose";
/// How long the rest of a body is read.
pub(super) const LINGER_TIMEOUT: Duration = Duration::from_secs(10);

/// Reads and discards what the handler leaves of a request's body, except for the endless one of `/v1/propose`.
pub(super) fn linger(request: Request) -> Request {
    let has_no_rest = request.body().is_end_stream() || request.uri().path() == PROPOSE;
    match has_no_rest {
        true => request,
        false => request.map(|body| Body::new(Lingering(body))),
    }
}

/// A body whose rest is read and discarded after it is dropped.
struct Lingering(Body);

impl HttpBody for Lingering {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = Pin::new(&mut self.0).poll_frame(cx);
        if let Poll::Ready(None) = frame {
            // A stream never says that it has ended, and would cost a task.
            self.0 = Body::empty();
        }
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.0.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.0.size_hint()
    }
}

impl Drop for Lingering {
    fn drop(&mut self) {
        let (Ok(runtime), false) = (tokio::runtime::Handle::try_current(), self.0.is_end_stream())
        else {
            return;
        };
        let mut rest = std::mem::take(&mut self.0);
        runtime.spawn(tokio::time::timeout(LINGER_TIMEOUT, async move {
            while let Some(Ok(_)) = rest.frame().await {}
        }));
    }
}
