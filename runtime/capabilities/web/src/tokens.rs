//! The tokens that hold at this node alone, in `DATA/web-tokens.json`.

use super::shared_tokens::SharedTokens;
use super::token::{MAX_TOKENS, Token, TokenRequest, hash_of, is_valid};
use parking_lot::{Mutex, MutexGuard};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use synod_api::clock::unix_micros;
use synod_api::hex::hex;
use synod_api::{Code, ErrorBody, error};
use synod_capability::Host;
use synod_store::folder::write_json;
use tokio::sync::watch;
use tokio::time::timeout;

/// The longest time after which a token in use is looked at again.
const MAX_WAIT: Duration = Duration::from_secs(24 * 3600);

/// The tokens of a node.
pub(crate) struct Tokens {
    /// Those of its spaces.
    pub(crate) shared: SharedTokens,
    file: PathBuf,
    host: OnceLock<Arc<dyn Host>>,
    /// None until they are needed.
    all: Mutex<Option<Vec<Token>>>,
    /// Notified when one is revoked.
    changed: watch::Sender<()>,
}

impl Tokens {
    pub(crate) fn of(data: &Path) -> Self {
        Self {
            file: data.join("web-tokens.json"),
            host: OnceLock::new(),
            shared: SharedTokens::default(),
            all: Mutex::default(),
            changed: watch::Sender::default(),
        }
    }

    /// Sets the node whose spaces the tokens name.
    pub(crate) fn set_host(&self, host: Arc<dyn Host>) {
        // A node starts once.
        drop(self.host.set(host));
    }

    pub(crate) fn host(&self) -> Option<Arc<dyn Host>> {
        self.host.get().cloned()
    }

    fn id_of(&self, space: Option<&str>) -> Option<String> {
        Some(hex(&self.host.get()?.space(space?).ok()?.id()))
    }

    /// Refuses a token whose space has been replaced by another of its name. One that was made before its space is bound to
    /// that now, which blocks briefly.
    pub(crate) fn check_space(&self, token: &Token) -> Result<(), ErrorBody> {
        let Some(now) = self.id_of(token.space.as_deref()) else { return Ok(()) };
        let is_it = |it: &Token| it.hash == token.hash;
        let mut known = token.space_id.clone();
        if known.is_none() {
            known = self
                .lock()?
                .iter()
                .flatten()
                .find(|it| is_it(it))
                .and_then(|it| it.space_id.clone());
        }
        match known {
            Some(known) if known == now => Ok(()),
            Some(_) => {
                let text = "the token is for an earlier space of that name: make a new one with `synod web token`";
                Err(error(Code::Unauthorized, text))
            }
            None => self.change(|all| {
                all.iter_mut()
                    .filter(|it| is_it(it))
                    .for_each(|it| it.space_id = Some(now.clone()));
                Ok(())
            }),
        }
    }

    /// Makes a token. Returns it with what is known of it. Blocks.
    pub(crate) fn make(&self, request: TokenRequest) -> Result<(String, Token), ErrorBody> {
        let space_id = self.id_of(request.space.as_deref());
        let (secret, token) = Token::new(request, space_id, &[])?;
        self.change(|all| {
            all.retain(is_valid);
            if all.len() >= MAX_TOKENS {
                let text = format!("a node has at most {MAX_TOKENS} tokens: revoke some");
                return Err(error(Code::Full, text));
            }
            all.push(token.clone());
            Ok(())
        })?;
        Ok((secret, token))
    }

    /// Returns what is known of a token, if it is valid.
    pub(crate) fn find(&self, secret: &str) -> Option<Token> {
        let hash = hash_of(secret);
        let all = self.lock().ok()?;
        all.iter().flatten().find(|token| token.hash == hash && is_valid(token)).cloned()
    }

    /// Waits until a token is not valid any more.
    pub(crate) fn wait_for_end(
        self: &Arc<Self>,
        token: Arc<Token>,
    ) -> impl Future<Output = ()> + Send + use<> {
        let (tokens, mut changed) = (Arc::clone(self), self.changed.subscribe());
        async move {
            while tokens.has(&token) {
                let left = token
                    .until
                    .map(|until| Duration::from_micros(until.saturating_sub(unix_micros())));
                // Either way it is looked at again.
                drop(timeout(left.unwrap_or(MAX_WAIT).min(MAX_WAIT), changed.changed()).await);
            }
        }
    }

    fn has(&self, token: &Token) -> bool {
        is_valid(token)
            && self.lock().is_ok_and(|all| all.iter().flatten().any(|it| it.hash == token.hash))
    }

    /// Returns all that are valid.
    pub(crate) fn list(&self) -> Result<Vec<Token>, ErrorBody> {
        let all = self.lock()?;
        Ok(all.iter().flatten().filter(|token| is_valid(token)).cloned().collect())
    }

    /// Why the tokens cannot be read, if so.
    pub(crate) fn trouble(&self) -> Option<String> {
        self.lock().err().map(|e| e.message)
    }

    /// Ends a token. Blocks.
    pub(crate) fn revoke(&self, id: &str) -> Result<(), ErrorBody> {
        self.change(|all| {
            let before = all.len();
            all.retain(|token| token.id != id);
            match all.len() < before {
                true => Ok(()),
                false => {
                    let text = format!("there is no token {id}: `synod web list` has them");
                    Err(error(Code::NotFound, text))
                }
            }
        })
    }

    fn change(
        &self,
        change: impl FnOnce(&mut Vec<Token>) -> Result<(), ErrorBody>,
    ) -> Result<(), ErrorBody> {
        let mut all = self.lock()?;
        let mut changed = all.clone().unwrap_or_default();
        change(&mut changed)?;
        write_json(&self.file, &changed).map_err(|e| error(Code::Disk, e.to_string()))?;
        *all = Some(changed);
        self.changed.send_replace(());
        Ok(())
    }

    /// Reads them first, if that was not done yet.
    fn lock(&self) -> Result<MutexGuard<'_, Option<Vec<Token>>>, ErrorBody> {
        let mut all = self.all.lock();
        if all.is_none() {
            let broken = |e: &dyn std::fmt::Display| {
                let text = format!(
                    "{}: {e}; all tokens are refused: put the file back, or remove it and make new ones with \
                     `synod web token`",
                    self.file.display()
                );
                error(Code::Disk, text)
            };
            *all = Some(synod_store::json::read_or_default(&self.file).map_err(|e| broken(&e))?);
        }
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::token::PREFIX;
    use synod_capability::Role;

    #[test]
    fn a_token_is_known_until_it_ends_and_is_nowhere_written() {
        let folder = tempfile::tempdir().unwrap();
        let request =
            |valid_ms| TokenRequest { role: Role::Ask, space: None, agent: None, valid_ms };
        let tokens = Tokens::of(folder.path());
        let (first, token) = tokens.make(request(None)).unwrap();
        let (late, _) = tokens.make(request(Some(0))).unwrap();
        assert_eq!(tokens.find(&first), Some(token.clone()));
        assert_eq!(
            (tokens.find(&late), tokens.find(&first[1..]), tokens.find("")),
            (None, None, None)
        );
        // After a start.
        let tokens = Tokens::of(folder.path());
        assert_eq!(tokens.list().unwrap(), std::slice::from_ref(&token));
        let written = std::fs::read_to_string(folder.path().join("web-tokens.json")).unwrap();
        assert!(written.contains(&token.id) && !written.contains(&first[PREFIX.len()..]));
        tokens.revoke(&token.id).unwrap();
        assert_eq!((tokens.find(&first), tokens.revoke(&token.id).is_err()), (None, true));
    }

    #[test]
    fn a_damaged_file_is_told_of_until_it_is_removed() {
        let folder = tempfile::tempdir().unwrap();
        let tokens = Tokens::of(folder.path());
        std::fs::write(&tokens.file, "[{\"id").unwrap();
        assert!(tokens.trouble().unwrap().contains("remove it"));
        std::fs::remove_file(&tokens.file).unwrap();
        assert_eq!(tokens.trouble(), None);
    }
}
