//! The span of a request, which continues the trace that its `traceparent` names.

use axum::extract::Request;
use axum::http::{HeaderValue, Method};
use axum::response::Response;
use synod_api::clock::unix_micros;
use synod_api::spans::{self, Kind, Span, SpanId};
use synod_space::spans::CURRENT;

/// The header that tells a client the id of its trace.
const ANSWER: &str = "traceresponse";

/// Begins the span of a request, if the node traces. Those that only look at the node, as monitors do all the time, get one
/// only if they ask for it.
pub(super) fn begin(request: &Request) -> Option<Box<Span>> {
    if !spans::are_wanted() {
        return None;
    }
    let given = request.headers().get(spans::HEADER).and_then(|it| SpanId::read(it.to_str().ok()?));
    let parent = given.or_else(|| (request.method() != Method::GET).then(SpanId::new_trace))?;
    // A query string may have values.
    let (method, path) = (request.method().as_str(), request.uri().path());
    Some(Box::new(Span {
        id: parent.child(),
        parent: parent.span,
        kind: Kind::Server,
        name: format!("{method} {path}"),
        time: (unix_micros(), 0),
        attributes: vec![("http.request.method", method.to_owned()), ("url.path", path.to_owned())],
        has_failed: false,
    }))
}

/// Answers a request within its span. For a stream, the span ends when the stream begins.
pub(super) async fn serve(
    mut span: Box<Span>,
    answered: impl Future<Output = Response>,
) -> Response {
    let mut response = CURRENT.scope(span.id, answered).await;
    if let Ok(id) = HeaderValue::try_from(span.id.to_string()) {
        response.headers_mut().insert(ANSWER, id);
    }
    span.attributes.push(("http.response.status_code", response.status().as_str().to_owned()));
    (span.time.1, span.has_failed) = (unix_micros(), response.status().is_server_error());
    span.export();
    response
}
