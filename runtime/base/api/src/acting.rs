//! Administrators who act as a user.

use crate::{Code, Credential, ErrorBody, Visitor, error};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The limit that OpenID Connect sets for the claim `sub`.
const MAX_USER_BYTES: usize = 255;
/// The claims travel to other members in a header.
const MAX_CLAIMS_BYTES: usize = 8 << 10;

/// The user as whom an administrator acts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ActAs {
    /// The name that `caller(user(Name))` gives.
    pub user: String,
    /// What `caller_claim/2` reads. The claim `sub` is always the user's name.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub claims: Map<String, Value>,
}

impl ActAs {
    /// Returns the visitor that stands for the user. `client` is who asks, which is `None` for an administrator.
    pub fn visitor(self, client: Option<&Visitor>) -> Result<Visitor, ErrorBody> {
        if client.is_some() {
            let text = "only administrators may act as a user: use a token with the role admin";
            return Err(error(Code::Forbidden, text));
        }
        let Self { user, mut claims } = self;
        let bad = |text: String| Err(error(Code::BadRequest, text));
        if !(1..=MAX_USER_BYTES).contains(&user.len()) || user.contains(char::is_control) {
            return bad(format!(
                "a user's name has 1 to {MAX_USER_BYTES} bytes, and no control characters"
            ));
        }
        if claims.insert("sub".to_owned(), user.as_str().into()).is_some_and(|sub| sub != user) {
            return bad("the claim sub is the user's name: leave the claim out".to_owned());
        }
        check_claims(&claims)?;
        let claims = Value::Object(claims).to_string();
        if claims.len() > MAX_CLAIMS_BYTES {
            return bad(format!("the claims may have at most {MAX_CLAIMS_BYTES} bytes as JSON"));
        }
        Ok(Visitor {
            name: user,
            credential: Credential::Acted(claims),
            may_write: true,
            scope: None,
        })
    }
}

/// Refuses claims with a number beyond 64 bits, which may be an integer that was rounded when it was read.
pub fn check_claims(claims: &Map<String, Value>) -> Result<(), ErrorBody> {
    fn is_inexact(value: &Value) -> bool {
        match value {
            Value::Number(n) => {
                n.is_f64() && n.as_f64().is_some_and(|n| n.abs() >= i64::MAX as f64)
            }
            Value::Array(items) => items.iter().any(is_inexact),
            Value::Object(members) => members.values().any(is_inexact),
            _ => false,
        }
    }
    claims.iter().find(|(_, value)| is_inexact(value)).map_or(Ok(()), |(name, _)| {
        let text = format!("the claim {name} has a number beyond 64 bits: pass its digits as text");
        Err(error(Code::BadRequest, text))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_is_never_rounded() {
        let check = |json| check_claims(&serde_json::from_str(json).unwrap());
        assert!(check(r#"{"a": [18446744073709551615, -9223372036854775808, 0.1]}"#).is_ok());
        assert!(check(r#"{"a": [{"b": 18446744073709551617}]}"#).is_err());
    }
}
