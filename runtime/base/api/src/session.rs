//! Sessions, in which clients number their transactions.

use crate::hex::{fixed, hex};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The number of a transaction in a client's session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Once {
    /// The session, from `POST /v1/session`.
    pub session: u64,
    /// Counted by the client from 1.
    pub seq: u64,
    /// The client no longer needs the outcomes up to this number.
    #[serde(default)]
    pub acked: u64,
    /// What came with the session. Only the node that is asked looks at it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proof: Option<Proof>,
}

/// A request to keep a write from being committed, unless it is.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AbortRequest {
    /// The number of the write.
    pub once: Once,
    /// The space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
}

/// A request to open a session.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SessionRequest {
    /// The name of the client; events contain it as their `From`.
    pub label: String,
    /// The space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
}

/// A session that was opened.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SessionOpened {
    /// Its number.
    pub session: u64,
    /// What its transactions bring along. Older nodes give none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proof: Option<Proof>,
}

/// A secret that only the client has that opened a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "String", into = "String")]
pub struct Proof(#[schemars(with = "String")] pub [u8; 16]);

impl TryFrom<String> for Proof {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        fixed(&text)
            .map(Self)
            .ok_or("invalid session proof: send it as POST /v1/session returned it")
    }
}

impl From<Proof> for String {
    fn from(Proof(bytes): Proof) -> Self {
        hex(&bytes)
    }
}
