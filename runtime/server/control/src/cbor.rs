//! Converts JSON responses to deterministic CBOR (RFC 8949 §4.2.1 and §6.2) for clients that accept it.

use super::limits::MAX_COLLECTED_BYTES;
use axum::body::{Body, to_bytes};
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::Response;
use serde_json::Value;
use synod_api::Code;
use synod_capability::ApiError;
use synod_term::cbor::Writer;

const CBOR: &str = "application/cbor";

/// Whether a request's `Accept` names this media type.
pub(super) fn accepts(headers: &HeaderMap, media_type: &str) -> bool {
    headers.get_all(header::ACCEPT).iter().filter_map(|value| value.to_str().ok()).any(|accept| {
        accept.split(',').any(|range| {
            range.split(';').next().is_some_and(|it| it.trim().eq_ignore_ascii_case(media_type))
        })
    })
}

/// Whether a request asks for CBOR.
pub(super) fn is_wanted(headers: &HeaderMap) -> bool {
    accepts(headers, CBOR)
}

/// Converts a response to CBOR if it is JSON.
pub(super) async fn convert(response: Response) -> Result<Response, ApiError> {
    let is_json = response
        .headers()
        .get(header::CONTENT_TYPE)
        .is_some_and(|it| it.to_str().is_ok_and(|it| it.starts_with("application/json")));
    if !is_json {
        return Ok(response);
    }
    let (mut parts, body) = response.into_parts();
    let internal = |error: String| {
        ApiError::new(
            Code::Internal,
            format!("the answer cannot be converted to CBOR: {error}; ask for JSON"),
        )
    };
    // All responses that are one object are limited to about this size.
    let json =
        to_bytes(body, 2 * MAX_COLLECTED_BYTES).await.map_err(|e| internal(e.to_string()))?;
    let value = serde_json::from_slice(&json).map_err(|e| internal(e.to_string()))?;
    let mut w = Writer::new();
    write(&value, &mut w);
    parts.headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(CBOR));
    parts.headers.remove(header::CONTENT_LENGTH);
    Ok(Response::from_parts(parts, Body::from(w.into_vec())))
}

/// Recursive, but `serde_json` has limited the depth to 128.
fn write(value: &Value, w: &mut Writer) {
    match value {
        Value::Null => _ = w.null(),
        Value::Bool(b) => _ = w.bool(*b),
        Value::Number(n) => match (n.as_u64(), n.as_i64()) {
            (Some(n), _) => _ = w.uint(n),
            (None, Some(n)) => _ = w.int(n),
            (None, None) => _ = w.float(n.as_f64().unwrap_or(f64::NAN)),
        },
        Value::String(text) => _ = w.text(text),
        Value::Array(items) => {
            w.array(items.len());
            items.iter().for_each(|item| write(item, w));
        }
        Value::Object(object) => {
            // Encoded keys sort by length first.
            let mut pairs: Vec<_> = object.iter().collect();
            pairs.sort_by_key(|(key, _)| (key.len(), *key));
            w.map(pairs.len());
            for (key, value) in pairs {
                w.text(key);
                write(value, w);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn json_becomes_deterministic_cbor() {
        let mut w = Writer::new();
        write(&json!({"bb": [1, -2, 1.5, null], "c": "é", "a": {"x": true}}), &mut w);
        let mut wanted = Writer::new();
        wanted.map(3).text("a").map(1).text("x").bool(true).text("c").text("é");
        wanted.text("bb").array(4).uint(1).int(-2).float(1.5).null();
        assert_eq!(w.into_vec(), wanted.into_vec());
    }

    #[test]
    fn accept_is_a_list_of_ranges() {
        let mut headers = HeaderMap::new();
        assert!(!accepts(&headers, CBOR));
        let value = HeaderValue::from_static("text/html, Application/CBOR;q=0.5");
        headers.append(header::ACCEPT, value);
        assert!(accepts(&headers, CBOR));
        assert!(!accepts(&headers, "application/json"));
    }
}
