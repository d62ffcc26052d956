//! The response to a typed call: written for a client, and read when another member has sent it.

use super::limits::{MAX_BODY_BYTES, MAX_COLLECTED_BYTES};
use axum::body::to_bytes;
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;
use synod_api::{Code, ErrorBody, error};
use synod_goals::{Answered, Rpc};

const INDEX: &str = "synod-index";
const REPLAYED: &str = "idempotent-replayed";
/// The largest response of a member. `pending` may repeat the answer and the inputs.
const MAX_BYTES: usize = 2 * (MAX_COLLECTED_BYTES + MAX_BODY_BYTES);

/// How the wait after a call has ended.
pub(super) enum Waited {
    Result(Result<Answered, ErrorBody>),
    /// The caller is to make this call later.
    Pending(Rpc),
}

#[derive(Deserialize)]
struct Received {
    answers: Vec<Box<RawValue>>,
    pending: Option<Pending>,
}

#[derive(Deserialize)]
struct Pending {
    name: String,
    inputs: Box<RawValue>,
}

pub(super) fn respond(call: Answered, waited: Option<Waited>) -> Response {
    let Answered { answers, mut index, is_replayed } = call;
    let (status, more) = match waited {
        None => (StatusCode::OK, String::new()),
        Some(Waited::Result(Ok(result))) => {
            index = index.max(result.index);
            (StatusCode::OK, format!(r#","result":{{"answers":[{}]}}"#, result.answers.join(",")))
        }
        // The status is that of the call, which has committed.
        Some(Waited::Result(Err(why))) => {
            (StatusCode::OK, format!(r#","result":{}"#, json!({"error": why})))
        }
        Some(Waited::Pending(Rpc { name, body, .. })) => (
            StatusCode::ACCEPTED,
            format!(r#","pending":{{"name":{},"inputs":{body}}}"#, json!(name)),
        ),
    };
    let mut response =
        (status, format!(r#"{{"answers":[{}]{more}}}"#, answers.join(","))).into_response();
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(INDEX, index.into());
    if is_replayed {
        headers.insert(REPLAYED, HeaderValue::from_static("true"));
    }
    response
}

/// Returns the answers that a member has given to a call, and the read that is left to wait for.
pub(super) async fn receive(
    response: Response,
    call: &Rpc,
) -> Result<(Answered, Option<Rpc>), ErrorBody> {
    let broken = || {
        let why = "the answer of another member was cut short: retry the request; for a write, \
            use the same Idempotency-Key";
        error(Code::Unknown, why)
    };
    let (head, body) = response.into_parts();
    let body = to_bytes(body, MAX_BYTES).await.map_err(|_| broken())?;
    if !head.status.is_success() {
        return Err(serde_json::from_slice(&body).unwrap_or_else(|_| broken()));
    }
    let Received { answers, pending } = serde_json::from_slice(&body).map_err(|_| broken())?;
    let index = head.headers.get(INDEX).and_then(|it| it.to_str().ok()?.parse().ok());
    let answered = Answered {
        answers: answers.iter().map(|it| it.get().to_owned()).collect(),
        index: index.ok_or_else(broken)?,
        is_replayed: head.headers.contains_key(REPLAYED),
    };
    let read = |Pending { name, inputs }| Rpc {
        name,
        body: inputs.get().to_owned(),
        key: None,
        ..call.clone()
    };
    Ok((answered, pending.map(read)))
}
