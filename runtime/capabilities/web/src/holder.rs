//! Who has sent a request.

use super::ending::invalid_token;
use super::jwt::{Issuer, User};
use super::shared_tokens::mark_of;
use super::token::{PREFIX, Token};
use super::tokens::Tokens;
use std::sync::Arc;
use synod_api::{Code, ErrorBody, error};
use synod_capability::AccessTable;
use synod_space::Space;

/// What a client has shown, for the further requests of its socket.
#[derive(Clone)]
pub(crate) struct Holder {
    pub(crate) shown: Shown,
    pub(crate) tokens: Arc<Tokens>,
    pub(crate) table: Arc<AccessTable>,
}

#[derive(Clone)]
pub(crate) enum Shown {
    /// A token, and the space that keeps it unless this node does.
    Token(Arc<Token>, Option<Space>),
    Jwt(Arc<User>),
}

impl Shown {
    pub(crate) async fn of(
        secret: &str,
        tokens: &Tokens,
        issuer: Option<&Issuer>,
    ) -> Result<Self, ErrorBody> {
        if let Some(issuer) = issuer.filter(|_| !secret.starts_with(PREFIX)) {
            return Ok(Self::Jwt(Arc::new(Box::pin(issuer.verify(secret)).await?)));
        }
        match mark_of(secret).zip(tokens.host()) {
            Some((mark, host)) => Box::pin(tokens.shared.find(&*host, &mark, secret))
                .await
                .map(|(token, space)| Self::Token(token, Some(space))),
            None => Ok(Self::Token(Arc::new(tokens.find(secret).ok_or_else(invalid_token)?), None)),
        }
    }
}

impl Holder {
    /// Why it has ended. A client must not give up a token that only this node cannot confirm.
    pub(crate) async fn why_ended(self) -> ErrorBody {
        let Shown::Token(token, Some(space)) = &self.shown else { return invalid_token() };
        let again =
            || error(Code::Busy, "this node could not confirm the token for a while: try again");
        Box::pin(self.tokens.shared.check(space, token)).await.err().unwrap_or_else(again)
    }

    pub(crate) async fn wait_for_end(self) {
        match self.shown {
            Shown::Token(token, None) => self.tokens.wait_for_end(token).await,
            Shown::Token(token, Some(space)) => {
                Box::pin(self.tokens.shared.wait_for_end(&space, &token)).await
            }
            Shown::Jwt(user) => tokio::time::sleep(user.time_left()).await,
        }
    }
}
