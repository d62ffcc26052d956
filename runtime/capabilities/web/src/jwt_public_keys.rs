//! Public keys as issuers publish them: a JWKS, one JWK, or PEM.

use super::jwt_signature::{Key, Scheme};
use data_encoding::BASE64URL_NOPAD;
use jsonwebtoken::{AlgorithmFamily, DecodingKey};
use serde_json::Value;
use synod_term::plain_text;
use x509_parser::pem::parse_x509_pem;

const PEM_BEGIN: &str = "-----BEGIN ";
const KINDS: &str = "public key for RSA, ECDSA or Ed25519";

/// Returns all keys for signatures. Only a JWKS may have none: its issuer has withdrawn those that this node could use.
pub(crate) fn public_keys(bytes: &[u8]) -> Result<Vec<Key>, String> {
    let text = plain_text::decode(bytes).map_err(|e| e.to_string())?;
    let keys = match serde_json::from_str::<Value>(&text) {
        Ok(json) => match json["keys"].as_array() {
            Some(set) => return Ok(set.iter().filter_map(of_jwk).collect()),
            None => of_jwk(&json).into_iter().collect(),
        },
        Err(_) if text.contains("PRIVATE KEY") => {
            return Err(
                "it is a private key: `openssl pkey -pubout` makes the public one".to_owned()
            );
        }
        Err(_) => of_pem(&text)?,
    };
    Some(keys).filter(|it| !it.is_empty()).ok_or_else(no_keys)
}

/// Says that a file or a document lacks keys.
pub(crate) fn no_keys() -> String {
    format!("it has no {KINDS}, as PEM or as a JWKS (the issuer's jwks_uri)")
}

/// Returns a JWK with its numbers as RFC 7518 has them. Issuers add padding, use the other alphabet of base64, or begin an
/// RSA number with the zero byte that Java gives it for a sign.
fn in_standard_form(jwk: &Value) -> Option<Value> {
    let mut jwk = jwk.clone();
    for name in ["n", "e", "x", "y"] {
        let Some(text) = jwk[name].as_str() else { continue };
        let text = text.trim_end_matches('=').replace('+', "-").replace('/', "_");
        let bytes = BASE64URL_NOPAD.decode(text.as_bytes()).ok()?;
        // The coordinates of a curve have a fixed length.
        let zeros = bytes.iter().take_while(|it| **it == 0 && matches!(name, "n" | "e")).count();
        jwk[name] = BASE64URL_NOPAD.encode(&bytes[zeros..]).into();
    }
    Some(jwk)
}

/// Keys of other kinds and uses are passed over, as RFC 7517 asks.
fn of_jwk(jwk: &Value) -> Option<Key> {
    let scheme = match jwk["alg"].as_str() {
        Some(name) => Some(Scheme::named(name)?),
        None => None,
    };
    let signs = |all: &Vec<Value>| all.iter().any(|it| it == "verify" || it == "sign");
    let is_for_signatures = jwk["use"] != "enc" && jwk["key_ops"].as_array().is_none_or(signs);
    let key = DecodingKey::from_jwk(&serde_json::from_value(in_standard_form(jwk)?).ok()?).ok()?;
    let id = jwk["kid"].as_str().map(str::to_owned);
    (is_for_signatures && key.family() != AlgorithmFamily::Hmac).then_some(Key { id, scheme, key })
}

/// Returns the key of each block. The authorities of a certificate chain vouch for a key, and sign no tokens.
fn of_pem(text: &str) -> Result<Vec<Key>, String> {
    let blocks: Vec<_> = text.split(PEM_BEGIN).skip(1).map(|it| [PEM_BEGIN, it].concat()).collect();
    let names: Vec<_> = blocks.iter().map(|block| CertificateNames::read(block)).collect();
    let is_authority = |own: &CertificateNames| {
        names.iter().flatten().any(|it| it.issuer == own.subject && it.subject != own.subject)
    };
    let readers = [DecodingKey::from_rsa_pem, DecodingKey::from_ec_pem, DecodingKey::from_ed_pem];
    let mut keys = Vec::new();
    for (number, (block, own)) in (1..).zip(blocks.iter().zip(&names)) {
        if !own.as_ref().is_some_and(is_authority) {
            let key = readers.iter().find_map(|read| read(block.as_bytes()).ok());
            let key = key.ok_or_else(|| format!("its PEM block {number} is not a {KINDS}"))?;
            keys.push(Key { id: None, scheme: None, key });
        }
    }
    Ok(keys)
}

/// The names in a certificate, as DER.
struct CertificateNames {
    subject: Vec<u8>,
    issuer: Vec<u8>,
}

impl CertificateNames {
    fn read(block: &str) -> Option<Self> {
        let (_, pem) = parse_x509_pem(block.as_bytes()).ok()?;
        let certificate = pem.parse_x509().ok()?;
        let (subject, issuer) = (certificate.subject().as_raw(), certificate.issuer().as_raw());
        Some(Self { subject: subject.to_vec(), issuer: issuer.to_vec() })
    }
}
