//! The header `Prefer: wait=SECONDS` of RFC 7240.

use super::limits::Slot;
use aide::OperationInput;
use axum::extract::FromRequestParts;
use axum::http::HeaderName;
use axum::http::request::Parts;
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_capability::ApiError;
use synod_capability::site::Expiry;
use tokio::time::Instant;

pub(super) const PREFER: HeaderName = HeaderName::from_static("prefer");
/// The longest wait of one request. A longer one is shortened.
const MAX_WAIT_SECONDS: u64 = 3600;

/// The wait that a request asks for, if any.
pub(super) struct Preferred(pub(super) Option<Wait>);

/// What bounds the wait of a request.
pub(super) struct Wait {
    pub(super) until: Instant,
    pub(super) expiry: Option<Expiry>,
    pub(super) slot: Option<Slot>,
}

impl OperationInput for Preferred {}

impl<S: Sync> FromRequestParts<S> for Preferred {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        let mut lines = parts.headers.get_all(PREFER).iter();
        let seconds = lines.find_map(|it| seconds_in(&String::from_utf8_lossy(it.as_bytes())));
        Ok(Self(seconds.transpose()?.map(|seconds| Wait {
            until: Instant::now() + Duration::from_secs(seconds),
            expiry: parts.extensions.get().cloned(),
            slot: parts.extensions.get().cloned(),
        })))
    }
}

/// Reads the first `wait` of a line. Other preferences are ignored, and may have commas in quotes.
fn seconds_in(line: &str) -> Option<Result<u64, ErrorBody>> {
    let (mut is_quoted, mut is_escaped) = (false, false);
    let mut preferences = line.split(|c| {
        is_quoted ^= c == '"' && !is_escaped;
        is_escaped = is_quoted && c == '\\' && !is_escaped;
        c == ',' && !is_quoted
    });
    let value = preferences.find_map(|preference| {
        let preference = preference.split(';').next()?;
        let (name, value) = preference.split_once('=').unwrap_or((preference, ""));
        name.trim().eq_ignore_ascii_case("wait").then(|| value.trim().trim_matches('"'))
    })?;
    Some(match !value.is_empty() && value.bytes().all(|it| it.is_ascii_digit()) {
        true => Ok(value.parse().unwrap_or(u64::MAX).min(MAX_WAIT_SECONDS)),
        false => {
            Err(error(Code::BadRequest, "a wait takes whole seconds, as in `Prefer: wait=30`"))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn only_whole_seconds_are_a_wait() {
        assert_eq!(seconds_in("respond-async, await=1, a; wait=2"), None);
        assert_eq!(seconds_in("Wait = \"7\"; x, wait=8"), Some(Ok(7)));
        assert_eq!(seconds_in("wait=99999999999999999999999"), Some(Ok(MAX_WAIT_SECONDS)));
        for wrong in ["wait", "wait=", "wait=-1", "wait=1.5", "wait=30s"] {
            assert!(seconds_in(wrong).unwrap().is_err(), "{wrong}");
        }
    }

    proptest! {
        #[test]
        fn quoted_text_is_no_preference(text in r#"(,wait=1|[",;=\\é ]){0,12}"#, n in 0..MAX_WAIT_SECONDS) {
            drop(seconds_in(&text));
            prop_assert_eq!(seconds_in(&format!("other={text:?}, wait={n}")), Some(Ok(n)));
        }
    }
}
