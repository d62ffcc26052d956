//! Verifies webhooks that are signed with HMAC-SHA256. It does no I/O: the secret and the time are arguments.
//!
//! | scheme | what is signed | the key | a signature |
//! |---|---|---|---|
//! | `github` | `BODY` | the secret's text | `sha256=HEX` |
//! | `stripe` | `TIME.BODY` | the secret's text, with its `whsec_` | `v1=HEX`, beside `t=TIME` |
//! | `standard` | `ID.TIME.BODY` | the base64 after `whsec_` | `v1,BASE64` |

mod surrogates;

use aws_lc_rs::{digest, hmac};
use data_encoding::{BASE64_NOPAD, Encoding, HEXLOWER, HEXLOWER_PERMISSIVE};
use percent_encoding::percent_decode_str;
pub use reqwest::header::HeaderMap;
use std::sync::LazyLock;
use synod_term::Term;

/// How far a signed time may be from the node's, in seconds. The libraries of Stripe and Standard Webhooks have the same.
const TOLERANCE_SECONDS: u64 = 300;
/// The most secrets that are valid at once under one name.
const MAX_SECRETS: usize = 4;
/// The most signatures of one request that are tried.
const MAX_SIGNATURES: usize = 16;

/// The headers that any scheme reads. Svix sends those of Standard Webhooks under its own name.
pub const HEADERS: [&str; 10] = [
    "x-hub-signature-256",
    "x-github-event",
    "x-github-delivery",
    "stripe-signature",
    "webhook-id",
    "webhook-timestamp",
    "webhook-signature",
    "svix-id",
    "svix-timestamp",
    "svix-signature",
];

/// How a sender signs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheme {
    /// As GitHub does.
    GitHub,
    /// As Stripe does.
    Stripe,
    /// By the specification Standard Webhooks.
    Standard,
}

/// Why a request is not taken. A later variant has come further, and tells an operator more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rejection {
    /// The scheme's headers are missing or malformed.
    Unsigned,
    /// No signature matches.
    Mismatch,
    /// The node has no secret that the scheme can use.
    NoSecret,
    /// The signature is right, and its time is not.
    Stale,
}

/// A request whose signature is right.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// What all repeats of the delivery have in common. It is made only of what is signed.
    pub key: String,
    /// The sender's id of the delivery.
    pub id: Option<String>,
    /// The kind of event.
    pub event: Option<String>,
    /// The signed time, in seconds since 1970.
    pub timestamp: Option<u64>,
    /// The payload, which should be JSON.
    pub payload: String,
}

/// What the headers of a request say.
struct Signed<'a> {
    /// What is signed before the body.
    prefix: String,
    timestamp: Option<u64>,
    id: Option<&'a str>,
    signatures: Vec<Vec<u8>>,
}

impl Scheme {
    /// All schemes.
    pub const ALL: [Self; 3] = [Self::GitHub, Self::Stripe, Self::Standard];

    /// Its name in programs.
    pub fn name(self) -> &'static str {
        match self {
            Self::GitHub => "github",
            Self::Stripe => "stripe",
            Self::Standard => "standard",
        }
    }

    /// Whether a request has the headers of this scheme.
    pub fn is_used_in(self, headers: &HeaderMap) -> bool {
        self.signed(headers).is_some()
    }

    /// Verifies a request at a time in seconds since 1970. `secret` is one secret, or a JSON array of some.
    pub fn verify(
        self,
        secret: &str,
        headers: &HeaderMap,
        body: &[u8],
        now: u64,
    ) -> Result<Delivery, Rejection> {
        let signed = self.signed(headers).ok_or(Rejection::Unsigned)?;
        if !self
            .keys(secret)
            .ok_or(Rejection::NoSecret)?
            .iter()
            .any(|key| signed.matches(key, body))
        {
            return Err(Rejection::Mismatch);
        }
        let Signed { timestamp, id, .. } = signed;
        if timestamp.is_some_and(|it| it.abs_diff(now) > TOLERANCE_SECONDS) {
            return Err(Rejection::Stale);
        }
        let payload = surrogates::mended(self.payload(body));
        let json = (self != Self::GitHub).then(|| synod_json::from_text(&payload).ok()).flatten();
        let member = |name| text_member(json.as_ref()?, name);
        let id = id.map(str::to_owned).or_else(|| member("id"));
        let event = match self {
            Self::GitHub => header(headers, "x-github-event").map(str::to_owned),
            _ => member("type"),
        };
        // GitHub does not sign its id, so whoever has seen a delivery could send it again under another one.
        let signed_id = id.clone().filter(|_| self != Self::GitHub);
        let hash = || HEXLOWER.encode(digest::digest(&digest::SHA256, payload.as_bytes()).as_ref());
        Ok(Delivery { key: signed_id.unwrap_or_else(hash), id, event, timestamp, payload })
    }

    fn signed(self, headers: &HeaderMap) -> Option<Signed<'_>> {
        let hex = |text: &str| HEXLOWER_PERMISSIVE.decode(text.as_bytes()).ok();
        Some(match self {
            Self::GitHub => Signed {
                prefix: String::new(),
                timestamp: None,
                id: header(headers, "x-github-delivery"),
                signatures: vec![hex(
                    header(headers, "x-hub-signature-256")?.strip_prefix("sha256=")?
                )?],
            },
            Self::Stripe => {
                let items = header(headers, "stripe-signature")?.split(',').map(str::trim);
                let time = items.clone().find_map(|it| it.strip_prefix("t="))?;
                let signatures = items.filter_map(|it| hex(it.strip_prefix("v1=")?));
                Signed {
                    prefix: format!("{time}."),
                    timestamp: Some(time.parse().ok()?),
                    id: None,
                    signatures: signatures.take(MAX_SIGNATURES).collect(),
                }
            }
            Self::Standard => {
                let part = |name: &str| {
                    ["webhook", "svix"]
                        .iter()
                        .find_map(|of| header(headers, &format!("{of}-{name}")))
                };
                let (id, time) = (part("id")?, part("timestamp")?);
                let signatures =
                    part("signature")?.split(' ').filter_map(|it| base64(it.strip_prefix("v1,")?));
                Signed {
                    prefix: format!("{id}.{time}."),
                    timestamp: Some(time.parse().ok()?),
                    id: Some(id),
                    signatures: signatures.take(MAX_SIGNATURES).collect(),
                }
            }
        })
    }

    fn keys(self, secret: &str) -> Option<Vec<hmac::Key>> {
        let all: Vec<String> =
            serde_json::from_str(secret).unwrap_or_else(|_| vec![secret.to_owned()]);
        let key = |text: &String| {
            let bytes = match self {
                Self::Standard => base64(text.strip_prefix("whsec_").unwrap_or(text))?,
                _ => text.as_bytes().to_vec(),
            };
            // Anybody can sign with an empty key.
            (!bytes.is_empty()).then(|| hmac::Key::new(hmac::HMAC_SHA256, &bytes))
        };
        (1..=MAX_SECRETS).contains(&all.len()).then(|| all.iter().map(key).collect())?
    }

    /// GitHub sends its JSON as the field of a form, unless it is told otherwise. The content type is not signed, so the body decides.
    fn payload(self, body: &[u8]) -> String {
        let body = String::from_utf8_lossy(body);
        match body.strip_prefix("payload=").filter(|_| self == Self::GitHub) {
            Some(field) => {
                percent_decode_str(&field.replace('+', " ")).decode_utf8_lossy().into_owned()
            }
            None => body.into_owned(),
        }
    }
}

impl Signed<'_> {
    fn matches(&self, key: &hmac::Key, body: &[u8]) -> bool {
        let mut expected = hmac::Context::with_key(key);
        expected.update(self.prefix.as_bytes());
        expected.update(body);
        // `verify` compares in constant time. It gets MACs of the signatures, so that the body is hashed once for all of them.
        let expected = hmac::sign(key, expected.sign().as_ref());
        self.signatures.iter().any(|it| hmac::verify(key, it, expected.as_ref()).is_ok())
    }
}

fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok().filter(|it| !it.is_empty())
}

fn base64(text: &str) -> Option<Vec<u8>> {
    // Senders make secrets of random letters, whose last one then has bits to spare. Their libraries ignore those.
    static LENIENT: LazyLock<Option<Encoding>> = LazyLock::new(|| {
        let mut rules = BASE64_NOPAD.specification();
        rules.check_trailing_bits = false;
        rules.encoding().ok()
    });
    LENIENT.as_ref()?.decode(text.trim_end_matches('=').as_bytes()).ok()
}

/// Returns a member of a JSON object, if it is a string with some text.
fn text_member(object: &Term, name: &str) -> Option<String> {
    let column =
        synod_json::Column { name: name.to_owned(), kind: synod_json::Type::String, default: None };
    Some(column.read(object).ok()?.as_text()?.to_string()).filter(|it| !it.is_empty())
}

#[cfg(test)]
mod tests;
