//! A response as a term.

use crate::coding::BodyError;
use crate::failure::Failure;
use crate::request::{Form, Request, Wanted};
use crate::secrets::Secrets;
use encoding_rs::{Encoding, UTF_8};
use mime::Mime;
use reqwest::Response;
use reqwest::header::{CONTENT_TYPE, DATE, HeaderMap, HeaderName, HeaderValue, RETRY_AFTER};
use std::time::{Duration, SystemTime};
use synod_term::Term;

/// The maximum size of a body, and of a response as a term. The rest of a term's size is left for the event or the fact
/// around it, and for sealing that.
pub const MAX_RESPONSE_BYTES: usize = 1_000_000;
const SHOULD_RETRY: HeaderName = HeaderName::from_static("stripe-should-retry");
/// A server's mistake must not put off the next attempt for ever.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(24 * 60 * 60);

/// What a server has answered, with any status.
#[derive(Clone, Debug)]
pub struct Answer {
    /// `response(Status, Headers, Body)`.
    pub response: Term,
    /// The URL that has answered, after all redirects.
    pub url: Term,
    head: Head,
}

/// What the head of a response says about another attempt.
#[derive(Clone, Copy, Debug)]
struct Head {
    status: u16,
    retry_after: Option<Duration>,
    /// `Stripe-Should-Retry`.
    should_retry: Option<bool>,
}

impl Answer {
    /// Returns the pause that the server asks for, which may be none, if it says that it gets too many requests.
    pub fn throttling(&self) -> Option<Duration> {
        (self.head.status == 429).then(|| self.head.retry_after.unwrap_or_default())
    }

    /// Returns the response if its status is 2xx.
    pub fn success(self) -> Result<Term, Failure> {
        match self.head.status {
            200..300 => Ok(self.response),
            _ => Err(self.head.failure(self.response)),
        }
    }

    pub(crate) fn new(
        request: &Request,
        head: &Response,
        body: Result<Vec<u8>, BodyError>,
        secrets: &Secrets,
    ) -> Result<Self, Failure> {
        let (status, retry_after) = (head.status().as_u16(), retry_after(head.headers()));
        let should_retry = header(head.headers(), SHOULD_RETRY).and_then(|it| it.parse().ok());
        let said = Head { status, retry_after, should_retry };
        let too_large = || {
            let args = [Term::integer(status), Term::integer(MAX_RESPONSE_BYTES)];
            said.failure(Term::structure("response_too_large", args))
        };
        let body = &body.map_err(|why| match why {
            BodyError::TooLarge => too_large(),
            BodyError::Undecodable(text) => {
                let args = [Term::integer(status), Term::string(text)];
                said.failure(Term::structure("undecodable_response", args))
            }
        })?;
        let clean = |mut term| {
            secrets.redact(&mut term);
            term
        };
        let body = decoded(request.form, head.headers(), body).map(clean).unwrap_or_else(|| {
            let bytes = secrets.redact_bytes(body).into_iter().map(|it| Term::Integer(it.into()));
            Term::structure("bytes", [Term::list(bytes.collect())])
        });
        let headers = clean(wanted(request, head.headers()));
        let response = Term::structure("response", [Term::integer(status), headers, body]);
        if !response.encode().is_ok_and(|bytes| bytes.len() <= MAX_RESPONSE_BYTES) {
            return Err(too_large());
        }
        Ok(Self { response, url: clean(Term::string(head.url().as_str())), head: said })
    }
}

impl Head {
    fn failure(self, why: Term) -> Failure {
        let Self { status, retry_after, should_retry } = self;
        // With `Retry-After`, 403 is GitHub's rate limit, and 409 says that a request with this idempotency key still runs.
        let is_put_off = matches!(status, 403 | 409) && retry_after.is_some();
        let is_transient =
            should_retry.unwrap_or(is_put_off || matches!(status, 408 | 425 | 429 | 500..600));
        let is_open_conflict = status == 409 && !is_transient && should_retry.is_none();
        Failure { why, is_transient, is_open_conflict, retry_after, status: Some(status) }
    }
}

fn header(headers: &HeaderMap, name: HeaderName) -> Option<&str> {
    headers.get(name)?.to_str().ok()
}

/// Returns a header's value. No header says its encoding, so what is not UTF-8 becomes U+FFFD.
pub(crate) fn text_of(value: &HeaderValue) -> String {
    String::from_utf8_lossy(value.as_bytes()).into_owned()
}

fn wanted(request: &Request, headers: &HeaderMap) -> Term {
    let names: Vec<_> = match &request.wanted {
        Some(Wanted::All) => headers.keys().collect(),
        Some(Wanted::Named(names)) => names.iter().collect(),
        None => Vec::new(),
    };
    let pairs = names.into_iter().flat_map(|name| {
        let values =
            headers.get_all(name).into_iter().map(|value| Term::String(text_of(value).into()));
        values.map(|value| Term::structure("=", [Term::atom(name.as_str()), value]))
    });
    Term::list(pairs.collect())
}

/// Returns a body as JSON or as text, unless it is to be bytes.
fn decoded(form: Form, headers: &HeaderMap, body: &[u8]) -> Option<Term> {
    match form {
        Form::Bytes => return None,
        Form::None => return Some(Term::String("".into())),
        Form::ByType | Form::Json | Form::Text => {}
    }
    let kind = header(headers, CONTENT_TYPE).and_then(|kind| kind.parse::<Mime>().ok());
    let charset = kind.as_ref().and_then(|kind| kind.get_param(mime::CHARSET));
    let encoding = charset.and_then(|name| Encoding::for_label(name.as_str().as_bytes()));
    let (text, _, is_malformed) = encoding.unwrap_or(UTF_8).decode(body);
    if is_malformed || text.contains('\0') {
        return None;
    }
    let says_json = kind.is_some_and(|it| it.suffix().unwrap_or(it.subtype()) == mime::JSON);
    let is_json = form == Form::Json || form == Form::ByType && says_json;
    let json = if is_json { synod_json::from_text(&text).ok() } else { None };
    Some(json.unwrap_or_else(|| Term::String(text.into())))
}

fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let date = |name| httpdate::parse_http_date(header(headers, name)?).ok();
    let wait = match header(headers, RETRY_AFTER)?.parse() {
        Ok(seconds) => Duration::try_from_secs_f64(seconds).ok()?,
        Err(_) => {
            // By the server's own clock, which may differ from this one.
            let now = date(DATE).unwrap_or_else(SystemTime::now);
            date(RETRY_AFTER)?.duration_since(now).unwrap_or_default()
        }
    };
    Some(wait.min(MAX_RETRY_AFTER))
}
