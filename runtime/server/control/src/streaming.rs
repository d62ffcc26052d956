//! Responses whose parts arrive one by one, such as a goal's answers: server-sent events (WHATWG HTML §9.2), or all
//! parts in one JSON value.

use super::cbor::accepts;
use super::limits::{MAX_COLLECTED_BYTES, mark_listening};
use axum::Json;
use axum::http::HeaderMap;
use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::stream::{self, Stream, StreamExt};
use serde::Serialize;
use std::task::Poll;
use synod_api::{Answers, Code, ErrorBody, GoalEvent, LogLine, Once};
use synod_capability::ApiError;
use synod_node::stopping_error;
use tokio::sync::mpsc::Receiver;

/// Returns the events of a goal. Waits for the first one, since an error there determines the HTTP status. Dropping the
/// response stops the goal. `once` identifies the transaction that the goal may have proposed.
pub(super) async fn goal_response(
    headers: &HeaderMap,
    once: Option<Once>,
    mut events: Receiver<GoalEvent>,
) -> Result<Response, ApiError> {
    let first = match events.recv().await {
        Some(GoalEvent::Error(error)) => return Err(error.into()),
        Some(event) => event,
        None => return Err(incomplete(once)),
    };
    if wants_one_object(headers) {
        collect_goal(first, once, events).await.map(|answers| Json(answers).into_response())
    } else {
        let events = stream::iter([first]).chain(stream::poll_fn(move |cx| events.poll_recv(cx)));
        let is_last =
            |event: &GoalEvent| matches!(event, GoalEvent::End { .. } | GoalEvent::Error(_));
        Ok(sse(ending_with(events, is_last, GoalEvent::Error(incomplete(once).0)).map(Ok)))
    }
}

/// Returns the lines of an agent's log.
pub(super) async fn lines_response(
    headers: &HeaderMap,
    mut lines: Receiver<LogLine>,
) -> Result<Response, ApiError> {
    let lines = stream::poll_fn(move |cx| lines.poll_recv(cx)).map(Ok);
    if !wants_one_object(headers) {
        return Ok(sse(lines));
    }
    collect(lines, |line| line.text.len()).await
}

/// Returns results up to the first error, as events or as one array. `size` estimates the size of a result.
pub(super) async fn results_response<T: Serialize + Send + 'static>(
    headers: &HeaderMap,
    mut results: Receiver<Result<T, ErrorBody>>,
    size: impl Fn(&T) -> usize,
    stopping: impl Future<Output = ()> + Send + 'static,
) -> Result<Response, ApiError> {
    if !wants_one_object(headers) {
        return Ok(sse(until_stopped(stopping, results).map(Result::flatten)));
    }
    collect(stream::poll_fn(move |cx| results.poll_recv(cx)), size).await
}

async fn collect<T: Serialize>(
    mut results: impl Stream<Item = Result<T, ErrorBody>> + Unpin,
    size: impl Fn(&T) -> usize,
) -> Result<Response, ApiError> {
    let (mut collected, mut bytes) = (Vec::new(), 0);
    while let Some(result) = results.next().await {
        let value = result?;
        bytes += size_of::<T>() + size(&value);
        if bytes > MAX_COLLECTED_BYTES {
            return Err(too_large());
        }
        collected.push(value);
    }
    Ok(Json(collected).into_response())
}

/// Returns events without an end, such as changes of facts or gossip. They are never collected.
pub(super) fn events_response<T: Serialize + Send + 'static>(
    changes: Receiver<T>,
    stopping: impl Future<Output = ()> + Send + 'static,
) -> Response {
    mark_listening(sse(until_stopped(stopping, changes)))
}

/// Returns what a channel receives, and an error when the node stops, which endless streams would prevent.
pub(super) fn until_stopped<T: Send + 'static>(
    stopping: impl Future<Output = ()> + Send + 'static,
    mut receiver: Receiver<T>,
) -> impl Stream<Item = Result<T, ErrorBody>> + Send + 'static {
    let mut stopping = Some(Box::pin(stopping));
    stream::poll_fn(move |cx| {
        let Some(waiting) = &mut stopping else { return Poll::Ready(None) };
        let next = receiver.poll_recv(cx);
        // A sender that is dropped with its node has not sent everything.
        if !matches!(next, Poll::Ready(Some(_))) && waiting.as_mut().poll(cx).is_ready() {
            stopping = None;
            return Poll::Ready(Some(Err(stopping_error())));
        }
        next.map(|item| item.map(Ok))
    })
}

fn wants_one_object(headers: &HeaderMap) -> bool {
    let one = accepts(headers, "application/json") || accepts(headers, "application/cbor");
    one && !accepts(headers, "text/event-stream")
}

/// Returns items as server-sent events. An error breaks the body off.
pub(super) fn sse<T: Serialize>(
    items: impl Stream<Item = Result<T, ErrorBody>> + Send + 'static,
) -> Response {
    let events = items.map(|item| Event::default().json_data(item.map_err(axum::Error::new)?));
    Sse::new(events).into_response()
}

/// Returns items up to the last one. If they end before that, `instead` takes its place.
pub(super) fn ending_with<T>(
    items: impl Stream<Item = T>,
    is_last: fn(&T) -> bool,
    instead: T,
) -> impl Stream<Item = T> {
    let (mut items, mut instead) = (Box::pin(items), Some(instead));
    stream::poll_fn(move |cx| {
        if instead.is_none() {
            return Poll::Ready(None);
        }
        items.poll_next_unpin(cx).map(|item| match item {
            Some(item) if !is_last(&item) => Some(item),
            last => last.or(instead.take()),
        })
    })
}

async fn collect_goal(
    first: GoalEvent,
    once: Option<Once>,
    mut rest: Receiver<GoalEvent>,
) -> Result<Answers, ApiError> {
    let mut all = Answers::default();
    let mut bytes = 0;
    let mut next = Some(first);
    while let Some(event) = next {
        match event {
            GoalEvent::Answer(answer) => {
                bytes += serde_json::to_vec(&answer).map_or(0, |json| json.len() + ",".len());
                all.answers.push(answer);
            }
            GoalEvent::Output { text } => {
                bytes += text.len();
                all.output.push_str(&text);
            }
            // The goal continues after a request to `/v1/goals/NAME/more`.
            GoalEvent::More => {}
            GoalEvent::End { succeeded, more, index, stale_ms, agent_behind, has_written } => {
                return Ok(Answers {
                    succeeded,
                    more,
                    index,
                    stale_ms,
                    agent_behind,
                    has_written,
                    ..all
                });
            }
            GoalEvent::Error(error) => return Err(error.into()),
        }
        if bytes > MAX_COLLECTED_BYTES {
            return Err(too_large());
        }
        next = rest.recv().await;
    }
    Err(incomplete(once))
}

fn too_large() -> ApiError {
    let why = format!(
        "the response exceeds {} MiB: set a limit, or accept text/event-stream",
        MAX_COLLECTED_BYTES >> 20
    );
    ApiError::new(Code::TooLarge, why)
}

/// Returns the error if a goal's events end without the last one, so that its result is unknown.
fn incomplete(once: Option<Once>) -> ApiError {
    let error = stopping_error();
    ApiError(match once {
        Some(Once { session, seq, .. }) => {
            ErrorBody { code: Code::Unknown, id: Some(format!("{session}-{seq}")), ..error }
        }
        None => error,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::to_bytes;
    use axum::http::{HeaderValue, StatusCode, header};
    use synod_api::Answer;
    use tokio::sync::mpsc;

    fn events(of: Vec<GoalEvent>) -> Receiver<GoalEvent> {
        let (sender, receiver) = mpsc::channel(of.len().max(1));
        of.into_iter().for_each(|event| sender.try_send(event).unwrap());
        receiver
    }

    fn answer(text: &str) -> GoalEvent {
        GoalEvent::Answer(Answer { text: text.into(), ..Answer::default() })
    }

    const END: GoalEvent = GoalEvent::End {
        succeeded: true,
        more: false,
        index: 7,
        stale_ms: None,
        agent_behind: false,
        has_written: false,
    };

    fn accept(value: &'static str) -> HeaderMap {
        HeaderMap::from_iter([(header::ACCEPT, HeaderValue::from_static(value))])
    }

    async fn text(response: Response) -> String {
        String::from_utf8(to_bytes(response.into_body(), 1 << 30).await.unwrap().to_vec()).unwrap()
    }

    #[tokio::test]
    async fn answers_stream_as_events() {
        let goal = events(vec![answer("X = 1"), answer("X = 2"), END]);
        let response = goal_response(&HeaderMap::new(), None, goal).await.unwrap();
        assert_eq!(response.headers()[header::CONTENT_TYPE], "text/event-stream");
        assert_eq!(
            text(response).await,
            "data: {\"event\":\"answer\",\"text\":\"X = 1\",\"bindings\":{}}\n\n\
             data: {\"event\":\"answer\",\"text\":\"X = 2\",\"bindings\":{}}\n\n\
             data: {\"event\":\"end\",\"succeeded\":true,\"more\":false,\"index\":7}\n\n"
        );
    }

    #[tokio::test]
    async fn a_client_that_accepts_only_json_gets_one_object() {
        let goal = events(vec![answer("X = 1"), answer("X = 2"), END]);
        let response = goal_response(&accept("application/json"), None, goal).await.unwrap();
        let all: Answers = serde_json::from_str(&text(response).await).unwrap();
        assert_eq!(all.answers.len(), 2);
        assert!(all.succeeded && !all.more && all.index == 7);
    }

    #[tokio::test]
    async fn an_error_before_the_first_answer_is_the_status() {
        for headers in [HeaderMap::new(), accept("application/json")] {
            let ApiError(syntax) = ApiError::new(Code::Syntax, "here");
            let goal = events(vec![GoalEvent::Error(syntax)]);
            let response = goal_response(&headers, None, goal).await.unwrap_err().into_response();
            assert_eq!(response.status(), StatusCode::BAD_REQUEST);
            assert_eq!(text(response).await, r#"{"code":"syntax","message":"here"}"#);
        }
    }

    #[tokio::test]
    async fn without_the_last_event_a_query_fails_and_a_transaction_is_unknown() {
        let code = |answer: Result<Response, ApiError>| answer.unwrap_err().0.code;
        let none = || events(vec![]);
        let cut = || events(vec![answer("X = 1")]);
        let json = accept("application/json");
        assert_eq!(code(goal_response(&HeaderMap::new(), None, none()).await), Code::Stopping);
        assert_eq!(code(goal_response(&json, None, cut()).await), Code::Stopping);
        let once = Some(Once { session: 12, seq: 3, acked: 0, proof: None });
        let streamed = text(goal_response(&HeaderMap::new(), once, cut()).await.unwrap()).await;
        assert!(streamed.ends_with("\"id\":\"12-3\"}\n\n"), "{streamed}");
        for goal in [none(), cut()] {
            let ApiError(error) = goal_response(&json, once, goal).await.unwrap_err();
            assert_eq!((error.code, error.id.as_deref()), (Code::Unknown, Some("12-3")));
        }
    }

    #[tokio::test]
    async fn a_collected_reply_is_bounded() {
        let huge = "x".repeat(MAX_COLLECTED_BYTES);
        let goal = events(vec![answer(&huge), END]);
        let error = goal_response(&accept("application/json"), None, goal).await.unwrap_err();
        assert_eq!(error.0.code, Code::TooLarge);
    }
}
