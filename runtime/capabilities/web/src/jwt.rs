//! Users, whom an issuer vouches for by JSON Web Tokens (RFC 7519).

use super::jwt_keys::{Keys, Source, read_secret};
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{
    EncodingKey, Header, Validation, decode, decode_header, encode, get_current_timestamp,
};
use serde_json::{Map, Value, json};
use std::path::Path;
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_capability::Settings;

/// By how many seconds the issuer's clock may be ahead. A token is not taken after its expiry.
const MAX_SKEW_S: u64 = 60;

pub(crate) struct Issuer {
    name: String,
    audiences: Vec<String>,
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
            one("jwt-key").map(Source::Public),
            one("jwt-secret").map(Source::Secret),
            one("jwt-url").map(Source::Url),
        ];
        let mut sources = sources.into_iter().flatten();
        match (one("jwt-issuer"), settings.get("jwt-audience").cloned(), sources.next(), sources.next()) {
            (None, None, None, _) => Ok(None),
            (Some(name), Some(audiences), Some(source), None) => Ok(Some(Self { name, audiences, keys: Keys::new(source)? })),
            _ => Err("JWTs take --jwt-issuer, --jwt-audience, and one of --jwt-url, --jwt-key and --jwt-secret".to_owned()),
        }
    }

    pub(crate) async fn verify(&self, token: &str) -> Result<User, ErrorBody> {
        let refused = |why: &str| {
            error(Code::Unauthorized, format!("the JWT is refused, since {why}: sign in again"))
        };
        let header = decode_header(token).map_err(|_| refused("it is malformed or not signed"))?;
        let mut rules = Validation::new(header.alg);
        rules.set_issuer(&[&self.name]);
        rules.set_audience(&self.audiences);
        rules.set_required_spec_claims(&["exp", "iss", "aud", "sub"]);
        (rules.leeway, rules.validate_nbf) = (MAX_SKEW_S, true);
        for is_second in [false, true] {
            for key in self.keys.get(is_second).await?.iter().filter(|it| it.fits(&header)) {
                let claims: Value = match decode(token, &key.key, &rules).map_err(|e| e.into_kind())
                {
                    Ok(verified) => verified.claims,
                    Err(ErrorKind::ExpiredSignature) => return Err(refused("it has expired")),
                    Err(ErrorKind::ImmatureSignature) => {
                        return Err(refused("it is not valid yet"));
                    }
                    Err(ErrorKind::InvalidIssuer) => {
                        return Err(refused("its iss is not the node's --jwt-issuer"));
                    }
                    Err(ErrorKind::InvalidAudience) => {
                        return Err(refused("its aud is not the node's --jwt-audience"));
                    }
                    Err(ErrorKind::MissingRequiredClaim(name)) => {
                        return Err(refused(&format!("it lacks a proper {name}")));
                    }
                    Err(_) => continue,
                };
                let name = claims["sub"]
                    .as_str()
                    .filter(|it| !it.is_empty())
                    .ok_or_else(|| refused("its sub is empty"))?;
                let user = User {
                    name: name.to_owned(),
                    claims: claims.to_string(),
                    until: claims["exp"].as_f64().unwrap_or(0.0) as u64,
                };
                return if user.time_left().is_zero() {
                    Err(refused("it has expired"))
                } else {
                    Ok(user)
                };
            }
        }
        Err(refused("no key of the issuer has signed it"))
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
        (claims["iss"], claims["aud"], claims["sub"]) =
            (json!(self.name), json!(self.audiences), json!(user));
        claims["exp"] = get_current_timestamp().saturating_add(valid.as_secs()).into();
        let sign = |secret: Vec<u8>| {
            encode(&Header::default(), &claims, &EncodingKey::from_secret(&secret)?)
        };
        Some(read_secret(Path::new(file)).and_then(|it| sign(it).map_err(|e| e.to_string())))
    }
}
