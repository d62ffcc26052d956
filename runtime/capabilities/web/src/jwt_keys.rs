//! The keys of an issuer of JWTs. They are read again now and then, since issuers rotate them.

use super::jwt_public_keys::{no_keys, public_keys};
use super::jwt_signature::Key;
use jsonwebtoken::DecodingKey;
use parking_lot::Mutex;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_term::plain_text;
use tokio::task::spawn_blocking;
use tokio::time::Instant;

/// The age at which keys are read again, and the least one for that if a token fits none.
const MAX_AGE: Duration = Duration::from_secs(300);
const MIN_AGE: Duration = Duration::from_secs(2);
/// How often a node that has never had the keys asks for them, if no token makes it.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
const FETCH_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_BYTES: usize = 1 << 20;
/// RFC 7518, section 3.2.
const MIN_SECRET_BYTES: usize = 32;

/// Where keys are. A secret has a flag of its own, so that no public key is ever taken for one.
#[derive(Clone)]
pub(crate) enum Source {
    Public(Vec<String>),
    Secret(String),
    Url(String),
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
        let keys = source.read()?;
        if keys.is_empty() && matches!(source, Source::Public(_)) {
            return Err(source.lack());
        }
        let known = Mutex::new(Known { keys: keys.into(), ..Known::default() });
        Ok(Self { source, known, reading: Default::default() })
    }

    pub(crate) fn source(&self) -> &Source {
        &self.source
    }

    pub(crate) fn trouble(&self) -> Option<String> {
        let Known { keys, read_at, trouble } = self.known.lock().clone();
        trouble.or_else(|| (read_at.is_some() && keys.is_empty()).then(|| self.source.lack()))
    }

    /// Gets the first keys from a URL, so that `synod status` shows a wrong URL before a user is refused for it.
    pub(crate) async fn fetch_first(&self) {
        loop {
            let turn = self.reading.lock().await;
            if !self.known.lock().keys.is_empty() {
                return;
            }
            if self.read_again().await {
                return;
            }
            // The next token has the keys read at once: the issuer may have started after this node.
            self.known.lock().read_at = None;
            drop(turn);
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    /// Returns whether the keys could be read. The caller holds `reading`.
    async fn read_again(&self) -> bool {
        let read = self.source.clone().fetch().await;
        let mut known = self.known.lock();
        known.read_at = Some(Instant::now());
        known.trouble = read.map(|keys| known.keys = keys.into()).err();
        known.trouble.is_none()
    }

    /// Returns the keys. Those from before stay if they cannot be read.
    pub(crate) async fn get(&self, lacks_one: bool) -> Result<Arc<Vec<Key>>, ErrorBody> {
        let is_due = || {
            self.known
                .lock()
                .read_at
                .is_none_or(|it| it.elapsed() >= if lacks_one { MIN_AGE } else { MAX_AGE })
        };
        let turn =
            if lacks_one { Some(self.reading.lock().await) } else { self.reading.try_lock().ok() };
        if turn.is_some() && is_due() {
            self.read_again().await;
        }
        let Known { keys, trouble, .. } = self.known.lock().clone();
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
    /// Says that it has no keys.
    fn lack(&self) -> String {
        match self {
            Self::Public(files) => format!("--jwt-key {}: {}", files.join(","), no_keys()),
            Self::Secret(file) => format!("--jwt-secret {file}: {}", no_keys()),
            Self::Url(url) => format!("--jwt-url {url}: {}", no_keys()),
        }
    }

    /// Returns the keys that are there without the network. Blocks.
    fn read(&self) -> Result<Vec<Key>, String> {
        match self {
            Self::Public(files) => {
                let mut all = Vec::new();
                for file in files {
                    let bytes = std::fs::read(file).map_err(|e| e.to_string());
                    let keys = bytes.and_then(|bytes| public_keys(&bytes));
                    all.extend(keys.map_err(|why| format!("--jwt-key {file}: {why}"))?);
                }
                Ok(all)
            }
            Self::Secret(file) => {
                let key = read_secret(Path::new(file))
                    .and_then(|it| DecodingKey::from_secret(&it).map_err(|e| e.to_string()))
                    .map_err(|why| format!("--jwt-secret {file}: {why}"))?;
                Ok(vec![Key { id: None, scheme: None, key }])
            }
            Self::Url(url) if synod_http::is_protected_url(url) => Ok(Vec::new()),
            Self::Url(url) => Err(format!(
                "--jwt-url {url}: it has to begin with https://, since whoever changes the keys on their way can be any user"
            )),
        }
    }

    async fn fetch(self) -> Result<Vec<Key>, String> {
        let Self::Url(url) = self else {
            return spawn_blocking(move || self.read()).await.map_err(|e| e.to_string())?;
        };
        let bytes = synod_http::get_document(&url, FETCH_TIMEOUT, MAX_BYTES).await;
        bytes.and_then(|it| public_keys(&it)).map_err(|why| format!("--jwt-url {url}: {why}"))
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
            Err("the file holds a key, not a shared secret: give it with --jwt-key".to_owned())
        }
        secret if secret.len() < MIN_SECRET_BYTES => Err(format!(
            "the secret must have at least {MIN_SECRET_BYTES} bytes: `openssl rand -hex 32` makes \
             one"
        )),
        secret => Ok(secret.to_vec()),
    }
}
