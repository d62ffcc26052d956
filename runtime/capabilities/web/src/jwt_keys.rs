//! The keys of an issuer of JWTs. They are read again now and then, since issuers rotate them.

use jsonwebtoken::{AlgorithmFamily, DecodingKey, Header};
use serde_json::Value;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use synod_api::{Code, ErrorBody, error, lock};
use synod_core::plain_text;
use tokio::task::spawn_blocking;
use tokio::time::Instant;

/// The age at which keys are read again, and the least one for that if a token fits none.
const MAX_AGE: Duration = Duration::from_secs(300);
const MIN_AGE: Duration = Duration::from_secs(2);
const FETCH_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_BYTES: usize = 1 << 20;
/// RFC 7518, section 3.2.
const MIN_SECRET_BYTES: usize = 32;

/// Where keys are. A secret has a flag of its own, so that no public key is ever taken for one.
#[derive(Clone)]
pub(crate) enum Source {
    Public(String),
    Secret(String),
    Url(String),
}

pub(crate) struct Key {
    id: Option<String>,
    pub(crate) key: DecodingKey,
}

impl Key {
    pub(crate) fn fits(&self, header: &Header) -> bool {
        self.key.family() == header.alg.family()
            && self.id.as_ref().zip(header.kid.as_ref()).is_none_or(|(own, named)| own == named)
    }
}

#[derive(Clone, Default)]
struct Known {
    keys: Arc<Vec<Key>>,
    read_at: Option<Instant>,
    trouble: Option<String>,
}

pub(crate) struct Keys {
    source: Source,
    known: Mutex<Known>,
    reading: tokio::sync::Mutex<()>,
}

impl Keys {
    /// A file is read at once. An issuer that is down must not keep the node from starting. Blocks.
    pub(crate) fn new(source: Source) -> Result<Self, String> {
        let known = Mutex::new(Known {
            keys: source.read().map_err(|why| source.named(&why))?.into(),
            ..Known::default()
        });
        Ok(Self { source, known, reading: Default::default() })
    }

    pub(crate) fn source(&self) -> &Source {
        &self.source
    }

    pub(crate) fn trouble(&self) -> Option<String> {
        lock(&self.known).trouble.clone()
    }

    /// Returns the keys. Those from before stay if they cannot be read.
    pub(crate) async fn get(&self, lacks_one: bool) -> Result<Arc<Vec<Key>>, ErrorBody> {
        let is_due = || {
            lock(&self.known)
                .read_at
                .is_none_or(|it| it.elapsed() >= if lacks_one { MIN_AGE } else { MAX_AGE })
        };
        let turn =
            if lacks_one { Some(self.reading.lock().await) } else { self.reading.try_lock().ok() };
        if turn.is_some() && is_due() {
            let read = self.source.clone().fetch().await;
            let mut known = lock(&self.known);
            known.read_at = Some(Instant::now());
            known.trouble =
                read.map(|keys| known.keys = keys.into()).err().map(|why| self.source.named(&why));
        }
        let Known { keys, trouble, .. } = lock(&self.known).clone();
        match trouble.filter(|_| lacks_one) {
            Some(_) => Err(error(
                Code::Busy,
                "this node cannot get the keys of the JWT's issuer: `synod status` says why",
            )),
            None => Ok(keys),
        }
    }
}

impl Source {
    fn named(&self, why: &str) -> String {
        match self {
            Self::Public(file) => format!("--jwt-key {file}: {why}"),
            Self::Secret(file) => format!("--jwt-secret {file}: {why}"),
            Self::Url(url) => format!("--jwt-url {url}: {why}"),
        }
    }

    /// Returns the keys that are there without the network. Blocks.
    fn read(&self) -> Result<Vec<Key>, String> {
        match self {
            Self::Public(file) => public_keys(&std::fs::read(file).map_err(|e| e.to_string())?),
            Self::Secret(file) => Ok(vec![Key {
                id: None,
                key: DecodingKey::from_secret(&read_secret(Path::new(file))?)
                    .map_err(|e| e.to_string())?,
            }]),
            Self::Url(url) => {
                let url: axum::http::Uri = url.parse().unwrap_or_default();
                match (url.scheme_str(), url.host()) {
                    (Some("https"), _) | (Some("http"), Some("localhost" | "127.0.0.1" | "[::1]")) => Ok(Vec::new()),
                    _ => Err("it has to begin with https://, since whoever changes the keys on their way can be any user".to_owned()),
                }
            }
        }
    }

    async fn fetch(self) -> Result<Vec<Key>, String> {
        let Self::Url(url) = self else {
            return spawn_blocking(move || self.read()).await.map_err(|e| e.to_string())?;
        };
        let client =
            spawn_blocking(|| synod_http::Client::new(1)).await.map_err(|e| e.to_string())??;
        public_keys(&client.get(&url, FETCH_TIMEOUT, MAX_BYTES).await?)
    }
}

/// Blocks.
pub(crate) fn read_secret(file: &Path) -> Result<Vec<u8>, String> {
    let bytes = std::fs::read(file).map_err(|e| e.to_string())?;
    let text = plain_text::decode(&bytes);
    match text.as_deref().map_or(&bytes[..], |it| it.trim().as_bytes()) {
        secret
            if secret.starts_with(b"-----BEGIN")
                || secret.starts_with(b"{") && secret.ends_with(b"}") =>
        {
            Err("it is a key: name it with --jwt-key".to_owned())
        }
        secret if secret.len() < MIN_SECRET_BYTES => Err(format!(
            "a secret has at least {MIN_SECRET_BYTES} bytes: `openssl rand -hex 32` makes one"
        )),
        secret => Ok(secret.to_vec()),
    }
}

/// Reads a JWKS, one JWK, or PEM. Keys of other kinds and uses are passed over, as RFC 7517 asks.
fn public_keys(bytes: &[u8]) -> Result<Vec<Key>, String> {
    let text = plain_text::decode(bytes).map_err(|e| e.to_string())?;
    let of_jwk = |it: &Value| {
        let key = DecodingKey::from_jwk(&serde_json::from_value(it.clone()).ok()?).ok()?;
        (it["use"] != "enc" && key.family() != AlgorithmFamily::Hmac)
            .then(|| Key { id: it["kid"].as_str().map(str::to_owned), key })
    };
    let keys: Vec<Key> = match serde_json::from_str::<Value>(&text) {
        Ok(set) => set["keys"]
            .as_array()
            .map_or(std::slice::from_ref(&set), Vec::as_slice)
            .iter()
            .filter_map(of_jwk)
            .collect(),
        Err(_) if text.contains("PRIVATE KEY") => {
            return Err(
                "it is a private key: `openssl pkey -pubout` makes the public one".to_owned()
            );
        }
        Err(_) => {
            let readers =
                [DecodingKey::from_rsa_pem, DecodingKey::from_ec_pem, DecodingKey::from_ed_pem];
            readers
                .iter()
                .flat_map(|read| read(text.as_bytes()))
                .map(|key| Key { id: None, key })
                .collect()
        }
    };
    Some(keys).filter(|it| !it.is_empty()).ok_or_else(|| "it has no public key for RSA, ECDSA or Ed25519, as PEM or as a JWKS (the issuer's jwks_uri)".to_owned())
}
