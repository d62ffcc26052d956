//! The routes of a gateway. Whoever serves them has checked the token.

use crate::pages::{MAX_PAGES, Pages, Relays};
use crate::socket::serve;
use crate::wire::MAX_DATA;
use axum::Json;
use axum::extract::ws::WebSocketUpgrade;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::http::HeaderMap;
use axum::http::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE, ORIGIN, SET_COOKIE};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use std::future::pending;
use std::sync::Arc;
use synod_api::Code;
use synod_capability::Role::Write;
use synod_capability::site::{Expiry, content_type, cookie_name, secret_of};
use synod_capability::{ApiError, Routes};

/// Where the socket is.
pub(crate) const SOCKET: &str = "/libp2p";
/// The page that turns a token into a cookie.
pub(crate) const ENTRY: &str = "/libp2p/enter";
/// The largest message that is read. One with too much data is still read whole, so that its page surely hears why not.
const MAX_MESSAGE: usize = 4 * MAX_DATA;
/// What is read from a socket at a time. Each page keeps a buffer of this size.
const READ_BYTES: usize = 16 << 10;
const POLICY: &str = "default-src 'self'; img-src data:; base-uri 'none'; frame-ancestors 'none'";

pub(crate) type Upgrade = Result<WebSocketUpgrade, WebSocketUpgradeRejection>;

/// Opens the socket of a page.
pub(crate) fn open(
    upgrade: Upgrade,
    pages: Arc<Pages>,
    relays: Relays,
    expiry: Option<&Expiry>,
) -> Result<Response, ApiError> {
    let upgrade = upgrade.map_err(|e| {
        ApiError::new(Code::BadRequest, format!("this route requires a WebSocket connection: {e}"))
    })?;
    let busy = |_| {
        ApiError::new(
            Code::Busy,
            format!("{MAX_PAGES} pages use the gateway already, which is the limit: close one"),
        )
    };
    let slot = Arc::clone(&pages.slots).try_acquire_owned().map_err(busy)?;
    let expired = expiry.map_or_else(|| Box::pin(pending()) as _, Expiry::wait);
    let upgrade = upgrade.protocols(["synod"]).read_buffer_size(READ_BYTES);
    let upgrade = upgrade.max_message_size(MAX_MESSAGE).max_frame_size(MAX_MESSAGE);
    Ok(upgrade.on_upgrade(async move |socket| {
        serve(socket, pages, relays, expired).await;
        drop(slot);
    }))
}

/// Returns the routes by which a browser gets a cookie for the socket: the original client can carry nothing else.
pub(crate) fn entry() -> Routes {
    let file = |name: &str, text: &'static str| {
        let headers = [(CONTENT_TYPE, content_type(name)), (CONTENT_SECURITY_POLICY, POLICY)];
        get(async move || (headers, text))
    };
    Routes::new()
        .page(ENTRY, file(".html", include_str!("../entry/enter.html")))
        .foreign(ENTRY, Write, post(set_cookie))
        .page("/libp2p/enter.js", file(".js", include_str!("../entry/enter.js")))
}

async fn set_cookie(headers: HeaderMap) -> Result<Response, ApiError> {
    let secret = secret_of(&headers)?;
    let is_plain = secret.bytes().all(|it| it.is_ascii_alphanumeric() || b"_-".contains(&it));
    let name = cookie_name(&headers).filter(|_| is_plain);
    let name = name.ok_or_else(|| ApiError::new(Code::BadRequest, "invalid token"))?;
    let is_secure = headers.get(ORIGIN).is_some_and(|page| page.as_bytes().starts_with(b"https:"));
    let secure = if is_secure { "; Secure" } else { "" };
    let cookie = format!("{name}={secret}; Path={SOCKET}; HttpOnly; SameSite=Strict{secure}");
    Ok(([(SET_COOKIE, cookie)], Json(serde_json::json!({}))).into_response())
}
