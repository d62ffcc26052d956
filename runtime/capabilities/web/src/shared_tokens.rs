//! The tokens that a space keeps, and that hold at all its members.
//!
//! A member trusts its copy for the time of a lease, and then catches up with the leader. A revocation waits that long
//! before it is acknowledged, so afterwards only a member that is cut off can take the token, and only until its
//! last contact is [`MAX_TIME_APART`] old.

use super::contact::{Contact, Contacts, MAX_TIME_APART};
use super::ending::invalid_token;
use super::token::{MAX_TOKENS, PREFIX, Token, TokenRequest, hash_of, is_valid};
use data_encoding::BASE64URL_NOPAD;
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use synod_api::hex::hex;
use synod_api::{Code, ErrorBody, error};
use synod_capability::{Host, Role};
use synod_core::registry::{Entry, Registry};
use synod_space::Space;
use tokio::time::{Instant, sleep, timeout};

const LEASE: Duration = Duration::from_millis(500);
const LEADER_TIMEOUT: Duration = Duration::from_secs(1);
/// How often the spaces are looked through for contacts that are due.
const CONTACT_INTERVAL: Duration = Duration::from_millis(500);
/// A secret begins with so much of its space's id. A node that has yet to join can so tell "not yet" from "no".
const MARK_BYTES: usize = 6;
const RANDOM_BYTES: usize = 32;

/// A space's tokens by their hashes, each with the index of its entry.
type ByHash = Arc<HashMap<String, (Arc<Token>, u64)>>;

#[derive(Clone, Default)]
struct Known {
    tokens: ByHash,
    stamp: (usize, i64),
    /// Everything that was acknowledged before this time is in it, unless the leader has not answered.
    as_of: Option<Instant>,
    is_confirmed: bool,
    /// The last contact before the tokens were read.
    contact: Option<Contact>,
}

impl Known {
    /// Whether it is new enough to let anybody in.
    fn is_trusted(&self) -> bool {
        self.is_confirmed || self.contact.is_some_and(Contact::is_recent)
    }
}

#[derive(Default)]
pub(crate) struct SharedTokens {
    known: Mutex<HashMap<[u8; 32], Arc<tokio::sync::Mutex<Known>>>>,
    contacts: Contacts,
}

fn out_of_contact() -> ErrorBody {
    let minutes = MAX_TIME_APART.as_secs() / 60;
    let text = format!(
        "this node cannot tell whether the token was revoked, because it has not reached a quorum of the token's space \
         since its start or for {minutes} minutes: ask another member, or try again when this one is connected"
    );
    error(Code::Busy, text)
}

/// Whether a space can keep tokens.
pub(crate) fn keeps_tokens(space: &Space) -> bool {
    !space.is_alone() && !space.is_observed() && !space.is_left_behind()
}

/// Returns how the id of the space begins that keeps a token, if one does.
pub(crate) fn mark_of(secret: &str) -> Option<Vec<u8>> {
    let bytes = BASE64URL_NOPAD.decode(secret.strip_prefix(PREFIX)?.as_bytes()).ok()?;
    (bytes.len() == MARK_BYTES + RANDOM_BYTES).then(|| bytes[..MARK_BYTES].to_vec())
}

impl SharedTokens {
    /// Returns the tokens of a space, no older than `max_age` if its leader answers.
    async fn of(&self, space: &Space, max_age: Duration) -> Known {
        let (asked, known) =
            (Instant::now(), Arc::clone(self.known.lock().entry(space.id()).or_default()));
        let is_recent = |known: &Known| known.as_of.is_some_and(|it| it + max_age > asked);
        let before = known.lock().await.clone();
        if is_recent(&before) {
            return before;
        }
        // A valid token does not wait behind those that are guessed.
        let held = if max_age.is_zero() { None } else { Some(known.lock().await) };
        if let Some(renewed) = held.as_deref().filter(|it| is_recent(it)) {
            return renewed.clone();
        }
        let now = read(space, &self.contacts, before).await;
        let mut held = match held {
            Some(held) => held,
            None => known.lock().await,
        };
        if held.as_of < now.as_of {
            *held = now.clone();
        }
        now
    }

    /// Keeps in contact with all spaces, so that a short outage refuses no token of a node that was idle. Never returns.
    pub(crate) async fn keep_contact(&self, host: &dyn Host) {
        loop {
            let mut spaces = host.spaces();
            spaces.retain(|it| {
                keeps_tokens(it) && it.leaderless_for().is_none() && self.contacts.is_due(it)
            });
            let renewals: Vec<_> = spaces.iter().map(|it| self.contacts.renew(it)).collect();
            join_all(renewals).await;
            sleep(CONTACT_INTERVAL).await;
        }
    }

    pub(crate) async fn find(
        &self,
        host: &dyn Host,
        mark: &[u8],
        secret: &str,
    ) -> Result<(Arc<Token>, Space), ErrorBody> {
        let not_yet = || {
            error(
                Code::Busy,
                "this node cannot tell yet whether the token is valid: try again, or ask another member",
            )
        };
        let Some(space) =
            host.spaces().into_iter().find(|it| it.id().starts_with(mark) && keeps_tokens(it))
        else {
            // A node that is not ready may be about to get the space.
            return Err(
                if timeout(LEADER_TIMEOUT, host.is_ready()).await == Ok(true)
                    && host.spaces().iter().all(|it| !it.id().starts_with(mark) || it.is_observed())
                {
                    invalid_token()
                } else {
                    not_yet()
                },
            );
        };
        let (hash, mut known) = (hash_of(secret), self.of(&space, LEASE).await);
        if !known.tokens.contains_key(&hash) {
            known = self.of(&space, Duration::ZERO).await;
        }
        match known.tokens.get(&hash) {
            Some((token, _)) if is_valid(token) && !known.is_trusted() => Err(out_of_contact()),
            Some((token, _)) if is_valid(token) => Ok((Arc::clone(token), space)),
            None if !known.is_confirmed => Err(not_yet()),
            _ => Err(invalid_token()),
        }
    }

    /// Waits until a token that was just found is not accepted any more.
    pub(crate) async fn wait_for_end(&self, space: &Space, token: &Token) {
        sleep(LEASE / 2).await;
        while self.check(space, token).await.is_ok() {
            sleep(LEASE / 2).await;
        }
    }

    /// Whether a token that was found earlier is still accepted.
    pub(crate) async fn check(&self, space: &Space, token: &Token) -> Result<(), ErrorBody> {
        if !is_valid(token) || !keeps_tokens(space) || space.is_closed() {
            return Err(invalid_token());
        }
        let known = self.of(space, LEASE / 2).await;
        if !known.tokens.contains_key(&token.hash) {
            return Err(invalid_token());
        }
        if known.is_trusted() { Ok(()) } else { Err(out_of_contact()) }
    }

    pub(crate) async fn list(&self, space: &Space) -> Vec<Token> {
        let known = self.of(space, Duration::ZERO).await;
        let mut valid: Vec<_> = known.tokens.values().filter(|it| is_valid(&it.0)).collect();
        valid.sort_by_key(|it| it.1);
        valid.into_iter().map(|it| Token::clone(&it.0)).collect()
    }

    pub(crate) async fn make(
        &self,
        space: &Space,
        request: TokenRequest,
    ) -> Result<(String, Token), ErrorBody> {
        let (secret, token) =
            Token::new(request, Some(hex(&space.id())), &space.id()[..MARK_BYTES])?;
        self.remove(space, |it| !is_valid(it)).await?;
        if self.of(space, LEASE).await.tokens.len() >= MAX_TOKENS {
            return Err(error(
                Code::Full,
                format!("a space has at most {MAX_TOKENS} tokens: revoke some, or use JWTs"),
            ));
        }
        let text =
            serde_json::to_string(&token).map_err(|e| error(Code::Internal, e.to_string()))?;
        space
            .register(Registry::Tokens, vec![Entry { key: token.hash.clone(), index: 0, text }])
            .await?;
        Ok((secret, token))
    }

    /// Returns whether the space had the token.
    pub(crate) async fn revoke(&self, space: &Space, id: &str) -> Result<bool, ErrorBody> {
        let was_there = self.remove(space, |it| it.id == id).await?;
        if was_there {
            sleep(LEASE).await;
        }
        Ok(was_there)
    }

    async fn remove(
        &self,
        space: &Space,
        is_meant: impl Fn(&Token) -> bool,
    ) -> Result<bool, ErrorBody> {
        let mut was_there = false;
        loop {
            let known = self.of(space, Duration::ZERO).await;
            let meant = known.tokens.iter().filter(|(_, it)| is_meant(&it.0));
            let changes: Vec<_> = meant
                .map(|(hash, it)| Entry { key: hash.clone(), index: it.1, text: String::new() })
                .collect();
            if changes.is_empty() {
                return Ok(was_there);
            }
            was_there = true;
            space.register(Registry::Tokens, changes).await?;
        }
    }
}

async fn read(space: &Space, contacts: &Contacts, mut known: Known) -> Known {
    known.as_of = Some(Instant::now());
    let is_adrift = space.leaderless_for().is_some_and(|it| it > LEADER_TIMEOUT);
    known.is_confirmed =
        !is_adrift && timeout(LEADER_TIMEOUT, contacts.renew(space)).await == Ok(true);
    let (before, contact) = (known.stamp, contacts.last(space));
    let look = space.read_state(move |state| {
        let stamp = Registry::Tokens.stamp(state.kb());
        (stamp != before).then(|| (stamp, Registry::Tokens.entries(state.kb())))
    });
    let Some(changed) = look.await else { return Known { is_confirmed: false, ..known } };
    known.contact = contact;
    if let Some((stamp, entries)) = changed {
        // A copy of the space has its entries, too. No member can grant more than the space.
        let is_own = |it: &Token| it.space_id == Some(hex(&space.id())) && it.role < Role::Admin;
        let token = |Entry { key, index, text }| {
            let token = serde_json::from_str(&text).ok().filter(is_own)?;
            Some((key, (Arc::new(Token { space: Some(space.name().to_owned()), ..token }), index)))
        };
        (known.stamp, known.tokens) =
            (stamp, Arc::new(entries.into_iter().filter_map(token).collect()));
    }
    known
}
