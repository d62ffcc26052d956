//! The signature of a JWT (RFC 7515). `jsonwebtoken` checks all but ES512, of which it cannot even read the header.

use aws_lc_rs::signature::{ECDSA_P521_SHA512_FIXED, UnparsedPublicKey};
use data_encoding::BASE64URL_NOPAD;
use jsonwebtoken::{Algorithm, AlgorithmFamily, DecodingKey, crypto};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// An algorithm for signatures.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scheme {
    Library(Algorithm),
    Es512,
}

impl Scheme {
    /// Reads the `alg` of a token or a key.
    pub(crate) fn named(name: &str) -> Option<Self> {
        match name {
            "ES512" => Some(Self::Es512),
            // RFC 9864.
            "Ed25519" => Some(Self::Library(Algorithm::EdDSA)),
            _ => name.parse().ok().map(Self::Library),
        }
    }

    fn family(self) -> AlgorithmFamily {
        match self {
            Self::Library(algorithm) => algorithm.family(),
            Self::Es512 => AlgorithmFamily::Ec,
        }
    }
}

pub(crate) struct Key {
    pub(crate) id: Option<String>,
    /// The only algorithm that the issuer uses this key for (RFC 8725, section 3.1).
    pub(crate) scheme: Option<Scheme>,
    pub(crate) key: DecodingKey,
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    crit: Option<Value>,
}

/// The claims of a token.
pub(crate) struct Claims {
    pub(crate) values: Map<String, Value>,
    /// As JSON for programs, in which large integers are not rounded.
    pub(crate) text: String,
}

impl Claims {
    fn read(part: &str) -> Option<Self> {
        let exact: BTreeMap<String, Box<RawValue>> = json_of(part)?;
        Some(Self { values: json_of(part)?, text: serde_json::to_string(&exact).ok()? })
    }
}

/// A token whose signature has not been checked.
pub(crate) struct Unverified<'a> {
    header: Header,
    scheme: Scheme,
    claims: Claims,
    message: &'a str,
    signature: &'a str,
}

impl<'a> Unverified<'a> {
    /// The error says why the token is refused.
    pub(crate) fn read(token: &'a str) -> Result<Self, String> {
        const MALFORMED: &str = "it is malformed or not signed";
        let (message, signature) = token.rsplit_once('.').ok_or(MALFORMED)?;
        let (header, claims) = message.split_once('.').ok_or(MALFORMED)?;
        let header: Header = json_of(header).ok_or(MALFORMED)?;
        let claims = Claims::read(claims).filter(|_| !signature.is_empty()).ok_or(MALFORMED)?;
        let scheme = Scheme::named(&header.alg)
            .ok_or_else(|| format!("its algorithm {:.20} is not supported", header.alg))?;
        if header.crit.is_some() {
            return Err("its header requires an extension (crit)".to_owned());
        }
        Ok(Self { header, scheme, claims, message, signature })
    }

    pub(crate) fn algorithm(&self) -> &str {
        &self.header.alg
    }

    /// Returns the claims if this key has signed them.
    pub(crate) fn claims_signed_by(&self, key: &Key) -> Option<&Claims> {
        let ids = key.id.as_ref().zip(self.header.kid.as_ref());
        let fits = key.key.family() == self.scheme.family()
            && key.scheme.is_none_or(|own| own == self.scheme)
            && ids.is_none_or(|(own, named)| own == named);
        (fits && self.is_signed_by(&key.key)?).then_some(&self.claims)
    }

    fn is_signed_by(&self, key: &DecodingKey) -> Option<bool> {
        let message = self.message.as_bytes();
        match self.scheme {
            Scheme::Library(algorithm) => {
                crypto::verify(self.signature, message, key, algorithm).ok()
            }
            Scheme::Es512 => {
                let signature = BASE64URL_NOPAD.decode(self.signature.as_bytes()).ok()?;
                let point = key.try_get_as_bytes().ok()?;
                let key = UnparsedPublicKey::new(&ECDSA_P521_SHA512_FIXED, point);
                Some(key.verify(message, &signature).is_ok())
            }
        }
    }
}

fn json_of<T: DeserializeOwned>(part: &str) -> Option<T> {
    serde_json::from_slice(&BASE64URL_NOPAD.decode(part.as_bytes()).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_integer_in_a_claim_stays_exact() {
        let json = r#"{"tenant":[1180591620717411303425]}"#;
        assert_eq!(Claims::read(&BASE64URL_NOPAD.encode(json.as_bytes())).unwrap().text, json);
    }
}
