//! Users, whom an issuer vouches for by JSON Web Tokens (RFC 7519).

use super::jwt_keys::{Keys, Source, read_secret};
use super::jwt_signature::{Claims, Unverified};
use jsonwebtoken::{EncodingKey, Header, encode, get_current_timestamp};
use serde_json::{Map, Value, json};
use std::path::Path;
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_capability::Settings;

/// By how many seconds the issuer's clock may be ahead. A token is not taken after its expiry.
const MAX_SKEW_S: u64 = 60;
const AUDIENCE: &str = "aud";

pub(crate) struct Issuer {
    name: String,
    audiences: Vec<String>,
    /// The claim that has to name one of the audiences.
    audience_claim: String,
    pub(crate) keys: Keys,
}

pub(crate) struct User {
    pub(crate) name: String,
    /// As JSON.
    pub(crate) claims: String,
    /// In seconds since 1970.
    until: u64,
}

impl User {
    pub(crate) fn time_left(&self) -> Duration {
        Duration::from_secs(self.until.saturating_sub(get_current_timestamp()))
    }
}

impl Issuer {
    /// Returns the issuer that the flags name, if any. Blocks.
    pub(crate) fn of(settings: &Settings) -> Result<Option<Self>, String> {
        let one = |name: &str| settings.get(name).and_then(|it| it.last()).cloned();
        let sources = [
            settings.get("jwt-key").cloned().map(Source::Public),
            one("jwt-secret").map(Source::Secret),
            one("jwt-url").map(Source::Url),
        ];
        let mut sources = sources.into_iter().flatten();
        let audience_claim = one("jwt-audience-claim");
        match (
            one("jwt-issuer"),
            settings.get("jwt-audience").cloned(),
            sources.next(),
            sources.next(),
        ) {
            (None, None, None, _) if audience_claim.is_none() => Ok(None),
            (Some(name), Some(audiences), Some(source), None) => {
                let audience_claim = audience_claim.unwrap_or_else(|| AUDIENCE.to_owned());
                Ok(Some(Self { name, audiences, audience_claim, keys: Keys::new(source)? }))
            }
            _ => {
                Err("JWT authentication needs --jwt-issuer, --jwt-audience, and one of --jwt-url, \
                 --jwt-key and --jwt-secret"
                    .to_owned())
            }
        }
    }

    pub(crate) async fn verify(&self, token: &str) -> Result<User, ErrorBody> {
        let refused = |why: &str| {
            let advice =
                "sign in again; if new tokens are refused too, check the node's JWT settings";
            error(Code::Unauthorized, format!("the JWT is refused, since {why}: {advice}"))
        };
        let token = Unverified::read(token).map_err(|why| refused(&why))?;
        for is_second in [false, true] {
            let keys = self.keys.get(is_second).await?;
            if let Some(claims) = keys.iter().find_map(|key| token.claims_signed_by(key)) {
                return self.user_of(claims).map_err(|why| refused(&why));
            }
        }
        let algorithm = token.algorithm();
        Err(refused(&format!("no key of the issuer for {algorithm} has signed it")))
    }

    /// Checks the claims of a signed token (RFC 7519, section 4.1). The error says why the token is refused.
    fn user_of(&self, Claims { values, text }: &Claims) -> Result<User, String> {
        let (now, claims) = (get_current_timestamp(), Value::Object(values.clone()));
        let until = claims["exp"].as_f64().ok_or("its exp claim is missing or invalid")? as u64;
        let from = match &claims["nbf"] {
            Value::Null => 0,
            from => from.as_f64().ok_or("its nbf claim is invalid")? as u64,
        };
        let name = claims["sub"].as_str().ok_or("its sub claim is missing or invalid")?;
        let issuers = texts(&claims["iss"]).ok_or("its iss claim is missing or invalid")?;
        let claim = &self.audience_claim;
        let audiences = texts(&claims[claim]).ok_or_else(|| {
            format!("its {claim} claim is missing or invalid (--jwt-audience-claim names another claim to check)")
        })?;
        if until <= now {
            Err("it has expired".to_owned())
        } else if from > now + MAX_SKEW_S {
            Err("it is not valid yet".to_owned())
        } else if !issuers.contains(&self.name.as_str()) {
            Err("its iss is not the node's --jwt-issuer".to_owned())
        } else if !self.audiences.iter().any(|own| audiences.contains(&own.as_str())) {
            Err(format!("its {claim} is not the node's --jwt-audience"))
        } else if name.is_empty() {
            Err("its sub is empty".to_owned())
        } else {
            Ok(User { name: name.to_owned(), claims: text.clone(), until })
        }
    }

    /// Returns a claim among these that [`Issuer::sign`] would replace by another value.
    pub(crate) fn replaced_claim<'a>(
        &self,
        user: &str,
        claims: &'a Map<String, Value>,
    ) -> Option<&'a str> {
        let is_replaced = |name: &str, value: &Value| match name {
            "iss" => *value != *self.name,
            _ if name == self.audience_claim => {
                !self.audiences.iter().any(|own| value == own) && *value != json!(self.audiences)
            }
            "sub" => value != user,
            _ => name == "exp",
        };
        claims.iter().find(|(name, value)| is_replaced(name, value)).map(|(name, _)| name.as_str())
    }

    /// Makes a token, if the node shares a secret with the issuer. Blocks.
    pub(crate) fn sign(
        &self,
        user: &str,
        valid: Duration,
        claims: Map<String, Value>,
    ) -> Option<Result<String, String>> {
        let Source::Secret(file) = self.keys.source() else { return None };
        let mut claims = Value::Object(claims);
        (claims["iss"], claims[&self.audience_claim], claims["sub"]) =
            (json!(self.name), json!(self.audiences), json!(user));
        claims["exp"] = get_current_timestamp().saturating_add(valid.as_secs()).into();
        let sign = |secret: Vec<u8>| {
            encode(&Header::default(), &claims, &EncodingKey::from_secret(&secret)?)
        };
        Some(read_secret(Path::new(file)).and_then(|it| sign(it).map_err(|e| e.to_string())))
    }
}

/// Returns the texts of a claim that is one text or a list of them.
fn texts(claim: &Value) -> Option<Vec<&str>> {
    let all = claim.as_array().map_or(std::slice::from_ref(claim), Vec::as_slice);
    all.iter().map(Value::as_str).collect()
}
