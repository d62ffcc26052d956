//! The chat that is built in, as the original has one.

use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use synod_capability::site::content_type;

/// The name that the original's chat has.
pub(crate) const PAGE: &str = "chat.html";

const FILES: [(&str, &str); 4] = [
    (PAGE, include_str!("../../../../examples/gateway/index.html")),
    ("chat.css", include_str!("../../../../examples/gateway/chat.css")),
    ("chat.js", include_str!("../../../../examples/gateway/chat.js")),
    ("client.js", include_str!("../../../../examples/gateway/client.js")),
];

/// Returns the chat's file of a name, if it has one.
pub(crate) fn file(name: &str) -> Option<Response> {
    let (_, text) = FILES.into_iter().find(|(own, _)| *own == name)?;
    // The next gateway on this port may have other files of these names.
    let headers = [(CONTENT_TYPE, content_type(name)), (CACHE_CONTROL, "no-cache")];
    Some((headers, text).into_response())
}
