//! A token of the API. Only its hash is kept.

use data_encoding::BASE64URL_NOPAD;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_api::clock::unix_micros;
use synod_api::{Code, ErrorBody, error};
use synod_capability::{Reach, Role};
use synod_store::folder::random_key;

/// The maximum number of tokens of a node, and of a space.
pub(crate) const MAX_TOKENS: usize = 10_000;
/// What a token begins with, so that it is recognized where it does not belong.
pub(crate) const PREFIX: &str = "synod_";
/// Digits of the hash that name a token.
const ID_DIGITS: usize = 8;

/// What is known of a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Token {
    /// The beginning of its hash.
    pub(crate) id: String,
    /// BLAKE3 of the token.
    pub(crate) hash: String,
    pub(crate) role: Role,
    /// The only space that it is for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) space: Option<String>,
    /// The id of that space, once there is one. Its name may become that of another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) space_id: Option<String>,
    /// The only agent that it is for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) agent: Option<String>,
    /// When it ends, in microseconds since 1970 (UTC).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) until: Option<u64>,
}

impl Token {
    /// Returns a new secret that begins with `mark`, and what is known of it.
    pub(crate) fn new(
        request: TokenRequest,
        space_id: Option<String>,
        mark: &[u8],
    ) -> Result<(String, Self), ErrorBody> {
        let secret = random_key().map_err(|e| error(Code::Internal, e.to_string()))?;
        let secret = format!("{PREFIX}{}", BASE64URL_NOPAD.encode(&[mark, &secret].concat()));
        let (hash, TokenRequest { role, space, agent, valid_ms }) = (hash_of(&secret), request);
        let until = valid_ms.map(|valid| unix_micros().saturating_add(valid.saturating_mul(1000)));
        Ok((
            secret,
            Self { id: hash[..ID_DIGITS].to_owned(), hash, role, space, space_id, agent, until },
        ))
    }

    pub(crate) fn reach(&self) -> Reach {
        match (&self.agent, &self.space) {
            (Some(_), _) => Reach::Agent,
            (None, Some(_)) => Reach::Space,
            (None, None) => Reach::Node,
        }
    }
}

/// A request for a token.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TokenRequest {
    pub(crate) role: Role,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) space: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) agent: Option<String>,
    /// How long it is valid.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) valid_ms: Option<u64>,
}

synod_capability::names_space!(TokenRequest);

pub(crate) fn is_valid(token: &Token) -> bool {
    token.until.is_none_or(|until| unix_micros() < until)
}

pub(crate) fn hash_of(secret: &str) -> String {
    blake3::hash(secret.as_bytes()).to_hex().to_string()
}
