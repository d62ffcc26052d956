//! Lets requests through to the control API, or refuses them.

use super::ending::{self, invalid_token};
use super::lists;
use super::permissions::{GATEWAY, is_open, needed};
use super::role::Role;
use super::scope::confine;
use super::tokens::{Holder, Token, Tokens};
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_HEADERS, CACHE_CONTROL, ORIGIN, VARY,
    WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderName, HeaderValue, Method};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use synod_api::{Scope, Visitor, error};
use synod_capability::ApiError;
use synod_capability::site::{Door, Expiry, secret_of, secret_of_cookie};

/// What requests are judged by.
pub(crate) struct Gate {
    pub(crate) door: Door,
    pub(crate) tokens: Arc<Tokens>,
    /// When the log has last named a refused page.
    pub(crate) last_refusal: Mutex<Option<Instant>>,
}

/// The shortest time between two lines about refused pages. Anybody can cause them.
const REFUSAL_INTERVAL: Duration = Duration::from_secs(60);

impl Gate {
    /// A browser does not show a page the answer that refuses it, so only the log can tell the reason.
    fn log_refusal(&self, why: &str) {
        let mut last = self.last_refusal.lock().unwrap_or_else(PoisonError::into_inner);
        if last.is_none_or(|last| last.elapsed() >= REFUSAL_INTERVAL) {
            *last = Some(Instant::now());
            tracing::warn!("web: {why:.300}");
        }
    }
}

/// Passes a request on if its host, page and token allow it.
pub(crate) async fn guard(State(gate): State<Arc<Gate>>, request: Request, next: Next) -> Response {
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
    if matches!(*request.method(), Method::GET | Method::HEAD) && is_open(request.uri().path()) {
        return with_headers(next.run(request).await, page.as_deref());
    }
    let is_pengine = request.uri().path().starts_with("/pengine/");
    let mut response = match admit(&gate, request).await {
        Ok((request, token, expiry)) => {
            let run = |request| lists::answer(&token, request, |request| next.run(request));
            ending::answer(&expiry, request, run).await
        }
        Err(why) => why.into_response(),
    };
    if response.status() == 401 {
        let how = if is_pengine { "Basic realm=\"synod\"" } else { "Bearer" };
        response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static(how));
    }
    with_headers(response, page.as_deref())
}

/// Returns a request that may pass, with its token and the end of that.
async fn admit(gate: &Gate, request: Request) -> Result<(Request, Arc<Token>, Expiry), ApiError> {
    // The gateway's clients can carry a token in no other way.
    let (headers, takes_cookie) = (request.headers(), request.uri().path() == GATEWAY);
    let cookie = takes_cookie.then(|| secret_of_cookie(headers)).flatten();
    let secret = secret_of(headers).or_else(|why| cookie.ok_or(why)).map_err(|why| {
        let role = needed(request.method(), request.uri().path()).name();
        error(&why.code, format!("{}: `synod web token --role {role}` makes one", why.message))
    })?;
    let token = gate.tokens.find(&secret).ok_or_else(invalid_token)?;
    let mut request = permit(request, &token, &gate.tokens).await?;
    let token = Arc::new(token);
    let (tokens, held) = (Arc::clone(&gate.tokens), Arc::clone(&token));
    let expiry = Expiry::new(move || Box::pin(tokens.wait_for_end(Arc::clone(&held))));
    request.extensions_mut().insert(expiry.clone());
    request
        .extensions_mut()
        .insert(Holder { token: Arc::clone(&token), tokens: Arc::clone(&gate.tokens) });
    Ok((request, token, expiry))
}

/// Checks a request by a token, and notes who asks.
pub(crate) async fn permit(
    request: Request,
    token: &Token,
    tokens: &Tokens,
) -> Result<Request, ApiError> {
    tokens.check_space(token)?;
    let (method, path) = (request.method(), request.uri().path());
    let role = needed(method, path);
    if token.role < role {
        let text = format!(
            "{method} {path}, if there is such a request, takes a token with the role {}",
            role.name()
        );
        return Err(ApiError::new("forbidden", text));
    }
    let mut request = confine(request, token).await?;
    if token.role < Role::Admin {
        let (name, may_write) = (token.id.clone(), token.role >= Role::Write);
        let scope = token.space.clone().map(|space| Scope { space, agent: token.agent.clone() });
        request.extensions_mut().insert(Visitor { name, may_write, scope });
    }
    Ok(request)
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
        set(ACCESS_CONTROL_MAX_AGE, "600");
        headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, page);
    }
    response
}
