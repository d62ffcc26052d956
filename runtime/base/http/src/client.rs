//! Sends requests, and follows their redirects.

use crate::answer::{Answer, MAX_RESPONSE_BYTES, text_of};
use crate::coding;
use crate::failure::Failure;
use crate::grants::{Grants, place_of};
use crate::names::Names;
use crate::proxy::Proxies;
use crate::request::{Form, Request, is_http};
use crate::secrets::Secrets;
use crate::trust;
use bytes::Bytes;
use reqwest::header::{
    AUTHORIZATION, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, COOKIE, HeaderMap, LOCATION,
    PROXY_AUTHORIZATION,
};
use reqwest::redirect::Policy;
use reqwest::{Method, RequestBuilder, Response, Url};
use std::error::Error;
use std::time::Duration;
use synod_term::Term;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// Many servers close an idle connection after five seconds, and a request that crosses that is lost.
const IDLE_TIMEOUT: Duration = Duration::from_secs(4);

/// A pool of connections. It keeps no cookies, so agents can share it.
pub struct Client {
    pool: reqwest::Client,
    proxies: Proxies,
    turns: Semaphore,
    issuer_hint: String,
}

/// A request on its way through redirects.
struct Hop {
    url: Url,
    method: Method,
    headers: HeaderMap,
    body: Option<Bytes>,
}

impl Client {
    /// Reads the proxy variables and the trusted certificates. Requests beyond `max_requests` wait their turn. Blocks.
    pub fn new(max_requests: usize) -> Result<Self, String> {
        Self::with_proxies(max_requests, Proxies::from_env())
    }

    /// As [`Client::new`], with these proxies.
    pub fn with_proxies(max_requests: usize, proxies: Proxies) -> Result<Self, String> {
        let (tls, issuer_hint) = trust::settings().map_err(|error| error.to_string())?;
        let pool = reqwest::Client::builder()
            .proxy(proxies.clone().for_client())
            .tls_backend_preconfigured(tls)
            .dns_resolver(Names::default())
            .redirect(Policy::none())
            .pool_idle_timeout(IDLE_TIMEOUT)
            .http1_title_case_headers()
            .user_agent(concat!("synod/", env!("CARGO_PKG_VERSION")))
            .build()
            .map_err(|error| error.to_string())?;
        Ok(Self { pool, proxies, turns: Semaphore::new(max_requests), issuer_hint })
    }

    /// Sends a request once. Dropping the future cancels it.
    pub async fn send(&self, request: &Request, grants: Grants<'_>) -> Result<Answer, Failure> {
        let mut secrets = Secrets::default();
        let limit = request.timeout.unwrap_or(Duration::MAX);
        let ended = timeout(limit, self.exchange(request, grants, &mut secrets)).await;
        ended.map_err(|_| Failure::transient(Term::atom("timeout")))?.map_err(|mut failure| {
            secrets.redact(&mut failure.why);
            failure
        })
    }

    async fn exchange(
        &self,
        request: &Request,
        grants: Grants<'_>,
        secrets: &mut Secrets,
    ) -> Result<Answer, Failure> {
        grants.permit(&request.url)?;
        let _turn = self.turns.acquire().await;
        let mut hop = Hop {
            url: request.url.clone(),
            method: request.method(),
            headers: secrets.fill_in(&request.headers, grants.secrets).await?,
            body: request.body.clone(),
        };
        let is_safe = hop.method.is_safe();
        for _ in 0..=request.max_redirects {
            let failed = |error| self.failure(&hop.url, error);
            let begun = self.begin(hop.method.clone(), &hop.url).map_err(Failure::network)?;
            let mut response = hop.send(begun).await.map_err(failed)?;
            let next = hop.target(&response, secrets).filter(|_| request.max_redirects > 0);
            // The server may have acted, and a refusal would say that nothing was sent.
            let next = next.filter(|next| is_safe || grants.permit(next).is_ok());
            let Some(next) = next else {
                // It is read even if it is not wanted, so that the connection can be used again.
                let body = body_of(&mut response, MAX_RESPONSE_BYTES).await.map_err(failed)?;
                let body = if request.form == Form::None { Vec::new() } else { body };
                let body = coding::decode(&mut response, body, MAX_RESPONSE_BYTES);
                return Answer::new(request, &response, body, secrets);
            };
            grants.permit(&next)?;
            hop.redirect(response.status().as_u16(), next);
        }
        let most = Term::integer(request.max_redirects);
        Err(Failure::permanent(Term::structure("too_many_redirects", [most])))
    }

    /// Begins a request, unless its proxy cannot be used. The pool would go around such a proxy.
    pub(crate) fn begin(&self, method: Method, url: &Url) -> Result<RequestBuilder, String> {
        self.proxies.choose(url).map_err(|why| format!("{}: {why}", place_of(url)))?;
        Ok(self.pool.request(method, url.clone()))
    }

    fn failure(&self, url: &Url, error: reqwest::Error) -> Failure {
        Failure { is_transient: !error.is_builder(), ..Failure::network(self.explain(url, error)) }
    }

    /// Says why a request has failed.
    pub(crate) fn explain(&self, url: &Url, error: reqwest::Error) -> String {
        // A URL may have a password or personal data, and this text goes into logs.
        let error = error.without_url();
        let mut text = format!("{}: {}", place_of(url), causes(error.source().unwrap_or(&error)));
        if text.contains("UnknownIssuer") {
            text = format!("{text}: {}", self.issuer_hint);
        }
        if let Ok(Some(proxy)) = self.proxies.choose(url) {
            text = format!("{text} (through the proxy of {})", proxy.variable);
        }
        text
    }
}

/// Returns the texts of an error and of its sources.
pub(crate) fn causes(error: &(dyn Error + 'static)) -> String {
    let all = std::iter::successors(Some(error), |&it| it.source()).map(ToString::to_string);
    all.filter(|it| !it.starts_with("client error")).collect::<Vec<_>>().join(": ")
}

/// Reads a body to its end, or until it is too large.
pub(crate) async fn body_of(response: &mut Response, max_bytes: usize) -> reqwest::Result<Vec<u8>> {
    let mut body = Vec::new();
    while body.len() <= max_bytes
        && let Some(chunk) = response.chunk().await?
    {
        body.extend_from_slice(&chunk);
    }
    Ok(body)
}

impl Hop {
    async fn send(&self, request: RequestBuilder) -> reqwest::Result<Response> {
        let request = request.headers(self.headers.clone());
        let takes_body = [Method::POST, Method::PUT, Method::PATCH].contains(&self.method);
        let request = match self.body.clone().filter(|body| !body.is_empty()) {
            Some(body) => request.body(body),
            // Some servers answer 411 otherwise.
            None if takes_body => request.header(CONTENT_LENGTH, 0),
            None => request,
        };
        request.send().await
    }

    /// Returns where a response redirects to, if that can be followed.
    fn target(&self, response: &Response, secrets: &Secrets) -> Option<Url> {
        let redirects = match response.status().as_u16() {
            // Browsers go on with a GET, whose success would pass for that of the POST.
            301 | 302 => self.method != Method::POST,
            status => matches!(status, 303 | 307 | 308),
        };
        let location = text_of(response.headers().get(LOCATION).filter(|_| redirects)?);
        let next = self.url.join(&location).ok().filter(is_http)?;
        (next.origin() == self.url.origin() || !secrets.are_in(&location)).then_some(next)
    }

    /// Changes the request as the Fetch standard does.
    fn redirect(&mut self, status: u16, next: Url) {
        let mut dropped = Vec::new();
        if status == 303 && self.method != Method::HEAD {
            (self.method, self.body) = (Method::GET, None);
            dropped.extend([CONTENT_TYPE, CONTENT_ENCODING]);
        }
        if next.origin() != self.url.origin() {
            let secret = self.headers.iter().filter(|(_, value)| value.is_sensitive());
            dropped.extend(secret.map(|(name, _)| name.clone()));
            dropped.extend([AUTHORIZATION, PROXY_AUTHORIZATION, COOKIE]);
        }
        for name in dropped {
            self.headers.remove(name);
        }
        self.url = next;
    }
}
