//! Converts JSON responses to deterministic CBOR (RFC 8949 §4.2.1 and §6.2) for clients that accept it.

use super::limits::MAX_COLLECTED_BYTES;
use axum::body::{Body, to_bytes};
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::Response;
use serde::de::{Deserializer, Error as _, MapAccess, Visitor};
use serde_json::Error;
use serde_json::value::RawValue;
use std::fmt;
use synod_api::Code;
use synod_capability::ApiError;
use synod_term::cbor::Writer;
use synod_term::{BigInt, Term};

const CBOR: &str = "application/cbor";
/// The deepest JSON that is converted: the deepest value of a program, within an answer.
const MAX_DEPTH: usize = 160;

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
    write(value, MAX_DEPTH, &mut w).map_err(|e| internal(e.to_string()))?;
    parts.headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(CBOR));
    parts.headers.remove(header::CONTENT_LENGTH);
    Ok(Response::from_parts(parts, Body::from(w.into_vec())))
}

/// Works on the text, since `serde_json::Value` rounds large integers and drops repeated keys.
fn write(value: &RawValue, levels: usize, w: &mut Writer) -> Result<(), Error> {
    let text = value.get();
    let below = levels.checked_sub(1).ok_or_else(|| Error::custom("it is nested too deeply"))?;
    match text.as_bytes().first() {
        Some(b'n') => _ = w.null(),
        Some(b't' | b'f') => _ = w.bool(text == "true"),
        Some(b'"') => _ = w.text(&serde_json::from_str::<String>(text)?),
        Some(b'[') => {
            let items: Vec<&RawValue> = serde_json::from_str(text)?;
            w.array(items.len());
            items.into_iter().try_for_each(|item| write(item, below, w))?;
        }
        Some(b'{') => {
            let mut pairs = value.deserialize_map(Pairs)?;
            // Encoded keys sort by length first.
            pairs.sort_by(|(a, _), (b, _)| (a.len(), a).cmp(&(b.len(), b)));
            if pairs.array_windows().any(|[(a, _), (b, _)]| a == b) {
                return Err(Error::custom("an object has a key twice"));
            }
            w.map(pairs.len());
            for (key, value) in pairs {
                write(value, below, w.text(&key))?;
            }
        }
        _ => match text.parse::<BigInt>() {
            // An integer is the same as a term and as plain CBOR, with the bignums of §3.4.3.
            Ok(n) => _ = w.raw(&Term::integer(n).encode().map_err(Error::custom)?),
            Err(_) => _ = w.float(serde_json::from_str(text)?),
        },
    }
    Ok(())
}

/// Reads the members of an object.
struct Pairs;

impl<'de> Visitor<'de> for Pairs {
    type Value = Vec<(String, &'de RawValue)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Self::Value, A::Error> {
        std::iter::from_fn(|| object.next_entry().transpose()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn converted(json: &str) -> Result<Vec<u8>, Error> {
        let mut w = Writer::new();
        write(serde_json::from_str(json)?, MAX_DEPTH, &mut w).map(|()| w.into_vec())
    }

    #[test]
    fn values_are_exact_or_refused() {
        let (mut wanted, big) = (Writer::new(), [0x40, 0, 0, 0, 0, 0, 0, 0, 1]);
        wanted.array(5).tag(2).bytes(&big).tag(3).bytes(&big).negative(u64::MAX);
        wanted.uint(u64::MAX).float(1e21);
        let json = "[1180591620717411303425, -1180591620717411303426, -18446744073709551616,
            18446744073709551615, 1e21]";
        assert_eq!(converted(json).unwrap(), wanted.into_vec());
        assert_eq!(converted(&"9".repeat(400)).unwrap()[0], 0xc2);
        assert!(converted(r#"{"a": 1, "b": 2, "a": 3}"#).is_err());
        assert!(converted(&("[".repeat(9999) + &"]".repeat(9999))).is_err());
    }

    #[test]
    fn json_becomes_deterministic_cbor() {
        let cbor = converted(r#"{"bb": [1, -2, 1.5, null], "c": "é", "a": {"x": true}}"#);
        let mut wanted = Writer::new();
        wanted.map(3).text("a").map(1).text("x").bool(true).text("c").text("é");
        wanted.text("bb").array(4).uint(1).int(-2).float(1.5).null();
        assert_eq!(cbor.unwrap(), wanted.into_vec());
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
