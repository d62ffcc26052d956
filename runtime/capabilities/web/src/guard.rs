//! Lets requests through to the control API, or refuses them.

use super::ending;
use super::holder::{Holder, Shown};
use super::jwt::Issuer;
use super::permissions::{access, permit};
use super::tokens::Tokens;
use super::undelivered::{Undelivered, webhook_of};
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_HEADERS,
    CACHE_CONTROL, ORIGIN, VARY, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderName, HeaderValue, Method};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_api::error;
use synod_capability::ApiError;
use synod_capability::site::{Door, Expiry, secret_of, secret_of_cookie};
use synod_capability::{Access, AccessTable, Role};

/// What requests are judged by.
pub(crate) struct Gate {
    pub(crate) door: Door,
    pub(crate) issuer: Option<Arc<Issuer>>,
    pub(crate) tokens: Arc<Tokens>,
    pub(crate) table: Arc<AccessTable>,
    /// When the log has last named a refused page.
    pub(crate) last_refusal: Mutex<Option<Instant>>,
    pub(crate) undelivered: Undelivered,
}

/// The WebSocket that gives a page a libp2p host.
const GATEWAY: &str = "/libp2p";
/// The shortest time between two lines about refused pages. Anybody can cause them.
const REFUSAL_INTERVAL: Duration = Duration::from_secs(60);

impl Gate {
    /// A browser does not show a page the answer that refuses it, so only the log can tell the reason.
    fn log_refusal(&self, why: &str) {
        let mut last = self.last_refusal.lock();
        if last.is_none_or(|last| last.elapsed() >= REFUSAL_INTERVAL) {
            *last = Some(Instant::now());
            tracing::warn!("web: {why:.300}");
        }
    }
}

/// Passes a request on if its host, page and token allow it.
pub(crate) async fn guard(State(gate): State<Arc<Gate>>, request: Request, next: Next) -> Response {
    let webhook = webhook_of(&request);
    let response = pass(&gate, request, next).await;
    webhook.inspect(|uri| gate.undelivered.note(uri, response.status()));
    response
}

async fn pass(gate: &Gate, request: Request, next: Next) -> Response {
    let page = match gate.door.admit(request.headers()) {
        Ok(page) => page,
        Err(why) => {
            gate.log_refusal(&why.message);
            return with_headers(ApiError(why).into_response(), None);
        }
    };
    // Browsers ask so before they send a request with a token.
    if request.method() == Method::OPTIONS && request.headers().contains_key(ORIGIN) {
        let mut response = with_headers(Response::new(Body::empty()), page.as_deref());
        // Wrappers of `fetch` add headers of their own, such as `traceparent`.
        let asked =
            request.headers().get(ACCESS_CONTROL_REQUEST_HEADERS).filter(|_| page.is_some());
        response
            .headers_mut()
            .extend(asked.map(|asked| (ACCESS_CONTROL_ALLOW_HEADERS, asked.clone())));
        return response;
    }
    let Access::Token(role, _) = access(&gate.table, &request) else {
        return with_headers(next.run(request).await, page.as_deref());
    };
    let is_pengine = request.uri().path().starts_with("/pengine/");
    let mut response = match admit(gate, request, role).await {
        Ok((request, holder, expiry)) => {
            ending::answer(&expiry, holder.why_ended(), request, |it| next.run(it)).await
        }
        Err(why) => why.into_response(),
    };
    if response.status() == 401 {
        let how = if is_pengine { "Basic realm=\"synod\"" } else { "Bearer" };
        response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static(how));
    }
    with_headers(response, page.as_deref())
}

/// Returns a request that may pass, with its sender and the end of its token.
async fn admit(
    gate: &Gate,
    request: Request,
    role: Role,
) -> Result<(Request, Holder, Expiry), ApiError> {
    // The gateway's clients can carry a token in no other way.
    let (headers, takes_cookie) = (request.headers(), request.uri().path() == GATEWAY);
    let cookie = takes_cookie.then(|| secret_of_cookie(headers)).flatten();
    let secret = secret_of(headers).or_else(|why| cookie.ok_or(why)).map_err(|why| {
        let role = role.name();
        error(why.code, format!("{}: `synod web token --role {role}` makes one", why.message))
    })?;
    let shown = Shown::of(&secret, &gate.tokens, gate.issuer.as_deref()).await?;
    let holder = Holder { shown, tokens: Arc::clone(&gate.tokens), table: Arc::clone(&gate.table) };
    let mut request = permit(request, &holder)?;
    request.extensions_mut().insert(holder.clone());
    let watched = holder.clone();
    let expiry = Expiry::new(move || Box::pin(watched.clone().wait_for_end()));
    request.extensions_mut().insert(expiry.clone());
    Ok((request, holder, expiry))
}

fn with_headers(mut response: Response, page: Option<&str>) -> Response {
    let headers = response.headers_mut();
    headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    let mut set = |name, value| drop(headers.insert(name, HeaderValue::from_static(value)));
    set(X_CONTENT_TYPE_OPTIONS, "nosniff");
    set(VARY, "origin");
    // Otherwise nginx holds back the events of a stream until they fill its buffer.
    set(HeaderName::from_static("x-accel-buffering"), "no");
    if let Some(page) = page.and_then(|page| HeaderValue::from_str(page).ok()) {
        set(ACCESS_CONTROL_ALLOW_HEADERS, "accept, authorization, content-type");
        set(ACCESS_CONTROL_ALLOW_METHODS, "GET, POST");
        set(ACCESS_CONTROL_EXPOSE_HEADERS, "synod-index, idempotent-replayed");
        set(ACCESS_CONTROL_MAX_AGE, "600");
        headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, page);
    }
    response
}
