//! A request, as a program states it. The options are documented with `http_request/3`.

use crate::arguments::{content, domain_error, items, parts, query, segment, text};
use bytes::Bytes;
use percent_encoding::{CONTROLS, utf8_percent_encode};
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderName, HeaderValue};
use reqwest::{Method, Url};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::time::Duration;
use synod_term::Term;

pub(crate) const DEFAULT_REDIRECTS: u8 = 10;
/// The longest URL that the HTTP library takes.
const MAX_URL_BYTES: usize = 65_534;
/// These say where a request goes and where it ends, so a program could get around its grants with them.
const RESERVED_HEADERS: [&str; 4] = ["host", "content-length", "transfer-encoding", "upgrade"];

/// A request. It has the names of its secrets, and not their values.
#[derive(Clone, Debug)]
pub struct Request {
    pub(crate) url: Url,
    pub(crate) method: Option<Method>,
    pub(crate) headers: Vec<(HeaderName, Vec<Piece>)>,
    pub(crate) body: Option<Bytes>,
    pub(crate) wanted: Option<Wanted>,
    pub(crate) form: Form,
    pub(crate) max_redirects: u8,
    pub(crate) timeout: Option<Duration>,
}

/// A part of a header's value.
#[derive(Clone, Debug, Hash)]
pub(crate) enum Piece {
    Text(String),
    Secret(String),
    Base64(Vec<Self>),
}

/// Which headers of the response the program gets.
#[derive(Clone, Debug)]
pub(crate) enum Wanted {
    All,
    Named(Vec<HeaderName>),
}

/// As what the program gets the body of the response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    ByType,
    Json,
    Text,
    Bytes,
    None,
}

impl Request {
    /// Reads a request. The error is the formal term of an ISO error.
    pub fn read(url: &Term, options: &Term) -> Result<Self, Term> {
        if !url.is_ground() || !options.is_ground() {
            return Err(Term::atom("instantiation_error"));
        }
        let mut request = Self {
            url: address(url)?,
            method: None,
            headers: Vec::new(),
            body: None,
            wanted: None,
            form: Form::ByType,
            max_redirects: DEFAULT_REDIRECTS,
            timeout: None,
        };
        let mut content_type = None;
        for option in &*items(options)? {
            match body(option)? {
                Some(_) if request.body.is_some() => return Err(domain_error("one_body", option)),
                Some((of, bytes)) => (content_type, request.body) = (Some(of), Some(bytes.into())),
                None => request.set(option)?,
            }
        }
        request.suggest(CONTENT_TYPE, content_type.unwrap_or_default());
        if request.url.as_str().len() > MAX_URL_BYTES {
            return Err(Term::structure("resource_error", [Term::atom("url_bytes")]));
        }
        Ok(request)
    }

    /// Adds the header `Idempotency-Key`, unless the program has.
    pub fn with_idempotency_key(mut self, key: &str) -> Self {
        let key = utf8_percent_encode(key, CONTROLS).to_string();
        self.suggest(HeaderName::from_static("idempotency-key"), key);
        self
    }

    /// Adds the header of W3C Trace Context, unless it is empty or the request has its own.
    #[must_use]
    pub fn with_traceparent(mut self, value: String) -> Self {
        self.suggest(HeaderName::from_static("traceparent"), value);
        self
    }

    /// Returns a number that its repeats share, within this process.
    pub fn fingerprint(&self) -> u64 {
        let key = self.headers.iter().find(|it| it.0 == "idempotency-key").map(|it| &it.1);
        BuildHasherDefault::<DefaultHasher>::new().hash_one((&self.url, &self.body, key))
    }

    /// Its method, which follows from the body unless an option names it.
    pub fn method(&self) -> Method {
        let default = if self.body.is_some() { Method::POST } else { Method::GET };
        self.method.clone().unwrap_or(default)
    }

    /// Its own timeout, if it has one.
    pub fn timeout(&self) -> Option<Duration> {
        self.timeout
    }

    /// Its host, and its port unless that is the default.
    pub fn place(&self) -> String {
        crate::grants::place_of(&self.url)
    }

    /// Sets the defaults of a request that a goal waits for: a timeout, and all headers of the response.
    pub fn awaited(mut self, timeout: Duration) -> Self {
        self.timeout.get_or_insert(timeout);
        self.wanted.get_or_insert(Wanted::All);
        self
    }

    fn suggest(&mut self, name: HeaderName, value: String) {
        if !value.is_empty() && self.headers.iter().all(|(known, _)| *known != name) {
            self.headers.push((name, vec![Piece::Text(value)]));
        }
    }

    fn set(&mut self, option: &Term) -> Result<(), Term> {
        let wrong = || domain_error("http_option", option);
        match parts(option) {
            ("method", [name]) => {
                let method = text(name)?.to_ascii_uppercase().parse().ok();
                // One opens a tunnel to anywhere, and the other asks for the secrets back.
                let method = method.filter(|it| ![Method::CONNECT, Method::TRACE].contains(it));
                self.method = Some(method.ok_or_else(wrong)?);
            }
            ("path", [segments]) => {
                let all: Result<Vec<_>, _> = items(segments)?.iter().map(segment).collect();
                let (path, more) = (self.url.path(), all?.join("/"));
                let slash = if path.ends_with('/') || more.is_empty() { "" } else { "/" };
                self.url.set_path(&format!("{path}{slash}{more}"));
            }
            ("query", [pairs]) => match (self.url.query().unwrap_or_default(), &*query(pairs)?) {
                (_, "") => {}
                ("", more) => self.url.set_query(Some(more)),
                (known, more) => self.url.set_query(Some(&format!("{known}&{more}"))),
            },
            ("header", [name, value]) => {
                let header = header_name(name)?;
                if RESERVED_HEADERS.contains(&header.as_str()) {
                    let args = [Term::atom("modify"), Term::atom("http_header"), name.clone()];
                    return Err(Term::structure("permission_error", args));
                }
                self.headers.push((header, header_value(value)?));
            }
            ("bearer", [_]) | ("basic", [_, _]) => {
                self.headers.push((AUTHORIZATION, header_value(option)?));
            }
            ("response_headers", [Term::Atom(all)]) if &**all == "all" => {
                self.wanted = Some(Wanted::All);
            }
            ("response_headers", [names]) => {
                let names: Result<_, _> = items(names)?.iter().map(header_name).collect();
                self.wanted = Some(Wanted::Named(names?));
            }
            ("as", [Term::Atom(form)]) => {
                self.form = match &**form {
                    "json" => Form::Json,
                    "text" => Form::Text,
                    "bytes" => Form::Bytes,
                    "none" => Form::None,
                    _ => return Err(wrong()),
                };
            }
            ("max_redirects", [Term::Integer(n)]) => {
                self.max_redirects = u8::try_from(*n).map_err(|_| wrong())?;
            }
            ("timeout", [seconds]) => self.timeout = Some(duration(seconds).ok_or_else(wrong)?),
            _ => return Err(wrong()),
        }
        Ok(())
    }
}

pub(crate) fn is_http(url: &Url) -> bool {
    matches!(url.scheme(), "http" | "https")
}

fn address(url: &Term) -> Result<Url, Term> {
    let text = text(url)?;
    // The parser would drop line breaks and tabs.
    let parsed = Url::parse(&text).ok().filter(|_| !text.contains(char::is_control));
    parsed.filter(is_http).ok_or_else(|| domain_error("http_url", url))
}

fn duration(seconds: &Term) -> Option<Duration> {
    let seconds = match seconds {
        Term::Integer(n) => *n as f64,
        Term::Float(f) => *f,
        _ => return None,
    };
    Duration::try_from_secs_f64(seconds).ok().filter(|time| !time.is_zero())
}

/// Returns the type and the bytes of an option that is a body.
fn body(option: &Term) -> Result<Option<(String, Vec<u8>)>, Term> {
    Ok(Some(match parts(option) {
        ("json", [json]) => {
            let text = synod_json::to_text(json).map_err(|error| error.formal())?;
            ("application/json".into(), text.into())
        }
        ("form", [pairs]) => ("application/x-www-form-urlencoded".into(), query(pairs)?.into()),
        ("body", [of, data]) => (header_text(of)?, content(data)?),
        _ => return Ok(None),
    }))
}

fn header_name(name: &Term) -> Result<HeaderName, Term> {
    text(name)?.parse().map_err(|_| domain_error("header_name", name))
}

fn header_text(value: &Term) -> Result<String, Term> {
    let text = text(value)?;
    // A header that is made of a string must be ASCII, and one of bytes need not.
    let header = HeaderValue::from_bytes(text.as_bytes());
    header.map(|_| text).map_err(|_| domain_error("header_value", value))
}

fn header_value(value: &Term) -> Result<Vec<Piece>, Term> {
    let fixed = |text: &str| Piece::Text(text.to_owned());
    Ok(match parts(value) {
        ("bearer", [token]) => vec![fixed("Bearer "), piece(token)?],
        // The rest of the name would be taken for the password.
        ("basic", [user, _]) if text(user).is_ok_and(|name| name.contains(':')) => {
            return Err(domain_error("user_name", user));
        }
        ("basic", [user, password]) => {
            vec![fixed("Basic "), Piece::Base64(vec![piece(user)?, fixed(":"), piece(password)?])]
        }
        ("+", [prefix, rest]) => vec![piece(prefix)?, piece(rest)?],
        _ => vec![piece(value)?],
    })
}

fn piece(value: &Term) -> Result<Piece, Term> {
    match parts(value) {
        ("secret", [name]) => text(name).map(Piece::Secret),
        _ => header_text(value).map(Piece::Text),
    }
}
