//! A call of a typed export, and its answers.

use std::sync::Arc;
use synod_api::{Code, Credential, ErrorBody, ExportInfo, Reason, Visitor, error};
use synod_context::Context;
use synod_context::agent::exports::{Exports, is_open_to};
use synod_json::Signature;

/// A call of a typed export.
#[derive(Clone, Debug)]
pub struct Rpc {
    /// The agent.
    pub agent: String,
    /// The export.
    pub name: String,
    /// Its inputs, as a JSON object.
    pub body: String,
    /// Its idempotency key.
    pub key: Option<Vec<u8>>,
    /// Who calls, if it is not the node's own user.
    pub visitor: Option<Visitor>,
}

impl Rpc {
    pub(super) fn is_webhook(&self) -> bool {
        self.visitor.as_ref().is_some_and(|it| matches!(it.credential, Credential::Webhook(_)))
    }
}

/// What a call has come to.
#[derive(Debug, Default)]
pub struct Answered {
    /// JSON objects.
    pub answers: Vec<String>,
    /// The index of the facts that were read, or of the commit.
    pub index: u64,
    /// Whether they are those of an earlier request with the same key.
    pub is_replayed: bool,
}

/// Returns the export of a call, if its caller may use that.
pub(super) fn route_for<'a>(
    exports: &'a Exports,
    Rpc { agent: of, name, visitor, .. }: &Rpc,
) -> Result<&'a (Signature, ExportInfo), ErrorBody> {
    let Some(found @ (_, route)) = exports.route(name) else {
        let text =
            format!("{of} has no typed export {name}: GET /v1/rpc/{of}/openapi.json lists them");
        return Err(error(Code::NotFound, text));
    };
    if !is_open_to(route, visitor.as_ref()) {
        let text = format!(
            "{name} is not exported to this caller: to(users) opens it to JWTs, to(members) to tokens"
        );
        return Err(error(Code::Forbidden, text));
    }
    if route.writes && visitor.as_ref().is_some_and(|it| !it.may_write) {
        let text = format!("{name} writes, so it needs a token with the role write");
        return Err(error(Code::Forbidden, text).because(Some(Reason::WouldWrite)));
    }
    Ok(found)
}

/// Answers the typed calls and webhooks of a node's agents.
#[derive(Clone)]
pub struct Calls {
    pub(super) context: Arc<Context>,
}

impl Calls {
    /// Answers calls with the agents of a node.
    pub fn new(context: Arc<Context>) -> Self {
        Self { context }
    }
}
