//! Ends a request with the token that it has come with, whatever its route.

use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::http::Method;
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, stream};
use std::task::Poll;
use synod_api::{Code, ErrorBody, error};
use synod_capability::ApiError;
use synod_capability::site::Expiry;

/// Has a request answered. Once its token has ended, no more of its body is read, and no more of a stream is sent.
pub(crate) async fn answer<F: Future<Output = Response>>(
    expiry: &Expiry,
    why_ended: impl Future<Output = ErrorBody>,
    request: Request,
    run: impl FnOnce(Request) -> F,
) -> Response {
    let only_reads = matches!(*request.method(), Method::GET | Method::HEAD);
    let answered = run(request.map(|body| match body.is_end_stream() {
        true => body,
        false => until(expiry, body),
    }));
    let response = match only_reads {
        // It may collect what is yet to happen.
        true => tokio::select! {
            biased;
            () = expiry.wait() => return ApiError(why_ended.await).into_response(),
            response = answered => response,
        },
        // A write that is under way may commit, so its client is told how it has ended.
        false => answered.await,
    };
    response.map(|body| match body.size_hint().exact() {
        Some(_) => body,
        None => until(expiry, body),
    })
}

pub(crate) fn invalid_token() -> ErrorBody {
    error(
        Code::Unauthorized,
        "the token is not valid, or not any more: `synod web token` makes one for this node",
    )
}

/// Breaks a body off when the token ends. That is an error, so that nobody takes a part for the whole.
fn until(expiry: &Expiry, body: Body) -> Body {
    let (mut chunks, mut ending) = (body.into_data_stream(), Some(expiry.wait()));
    Body::from_stream(stream::poll_fn(move |cx| {
        let Some(waiting) = &mut ending else { return Poll::Ready(None) };
        if waiting.as_mut().poll(cx).is_pending() {
            return chunks.poll_next_unpin(cx);
        }
        ending = None;
        Poll::Ready(Some(Err(axum::Error::new(invalid_token()))))
    }))
}
