//! Deliveries of webhooks. One whose signature is right becomes a typed call with an idempotency key.

use super::call::Calls;
use super::call::{Answered, Rpc};
use crate::metering;
use crate::places::place_of_export;
use crate::side::{swapped, switch};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use serde_json::{Map, json};
use std::time::Instant;
use synod_api::clock::unix_micros;
use synod_api::{Code, Credential, ErrorBody, Visitor, WebhookOutcome, error};
use synod_context::AgentHandle;
use synod_context::agent::meter::{Outcome, Via};
use synod_context::agent::webhooks::{Sender, senders};
use synod_http::read_secret;
use synod_http::webhook::{Delivery, HEADERS, HeaderMap, Rejection, Scheme};

/// A request that purports to be a webhook.
#[derive(Debug)]
pub struct Webhook {
    /// The agent.
    pub agent: String,
    /// The export.
    pub name: String,
    /// Its headers.
    pub headers: HeaderMap,
    /// Its body, as it has arrived.
    pub body: Bytes,
    /// The member that has passed it on, which keeps it to their space.
    pub passed_by: Option<Visitor>,
}

impl Webhook {
    /// Whether the request has the headers of any scheme, right or wrong.
    pub fn looks_signed(&self) -> bool {
        Scheme::ALL.iter().any(|it| it.is_used_in(&self.headers))
    }

    /// Returns the headers that another member needs to verify the request.
    pub fn headers_to_pass_on(&self) -> HeaderMap {
        let needed = self.headers.iter().filter(|it| HEADERS.contains(&it.0.as_str()));
        needed.map(|(name, value)| (name.clone(), value.clone())).collect()
    }
}

/// Why a webhook has had no effect.
#[derive(Debug)]
pub enum Undelivered {
    /// The agent is not there to say who may send.
    NoAgent(ErrorBody),
    /// The request is not from a sender of such an export.
    Unverified,
    /// The sender is right, and may be told this.
    Failed(ErrorBody),
}

impl Calls {
    /// Verifies a webhook, and calls its export unless the same delivery was committed before.
    pub fn deliver(&self, hook: Webhook) -> BoxFuture<'_, Result<WebhookOutcome, Undelivered>> {
        Box::pin(async move {
            swapped::wait(&self.context, &hook.agent).await;
            let agent = self
                .loaded_agent(&hook.agent, hook.passed_by.as_ref())
                .map_err(Undelivered::NoAgent)?;
            // The version that is being loaded may have other senders.
            switch::wait_for_program(&agent).await.map_err(Undelivered::NoAgent)?;
            let (sender, delivery) =
                self.verify(&agent, &hook).await.ok_or(Undelivered::Unverified)?;
            // GitHub tries each new webhook with this event, whose body has none of the inputs.
            if sender.scheme == Scheme::GitHub && delivery.event.as_deref() == Some("ping") {
                return Ok(WebhookOutcome::Ignored);
            }
            let (name, id) = (hook.name.clone(), delivery.id.clone());
            match self.rpc(call_of(hook, &sender, delivery)).await {
                Ok(Answered { is_replayed: true, .. }) => Ok(WebhookOutcome::Repeated),
                Ok(done) if done.answers.is_empty() => Ok(WebhookOutcome::Ignored),
                Ok(_) => Ok(WebhookOutcome::Committed),
                Err(why) => {
                    log_undelivered(&agent, &name, id.as_deref(), &why);
                    Err(Undelivered::Failed(for_sender(why)))
                }
            }
        })
    }

    /// Lists a request whose body could not be read among its export's failures, if it has the headers of a sender. The
    /// signature cannot be checked, so anybody may have sent it.
    pub fn note_unread(&self, hook: &Webhook, is_too_large: bool) {
        let Ok(agent) = self.loaded_agent(&hook.agent, hook.passed_by.as_ref()) else { return };
        let is_meant = |(name, sender): &(String, Sender)| {
            *name == hook.name && sender.scheme.is_used_in(&hook.headers)
        };
        if senders_of(&agent).iter().any(is_meant) {
            let why = match is_too_large {
                true => "the body is larger than 1 MiB: fetch the event from its sender",
                false => "the body has not arrived whole or in time: have it sent again",
            };
            let call = metering::begin_route(&agent, &hook.name, Via::Webhook, Instant::now());
            metering::list(&call, Outcome::Rejected, why);
        }
    }

    /// Returns who has signed a request. Otherwise the export's failures say why nobody has.
    async fn verify(&self, agent: &AgentHandle, hook: &Webhook) -> Option<(Sender, Delivery)> {
        let mut rejections = Vec::new();
        let reject = |outcome, why: &str| {
            let call = metering::begin_route(agent, &hook.name, Via::Webhook, Instant::now());
            metering::list(&call, outcome, why);
        };
        for (_, sender) in senders_of(agent).into_iter().filter(|it| it.0 == hook.name) {
            match self.verify_for(agent, hook, &sender).await {
                Ok(delivery) => {
                    let Some(other) = self.other_taker(agent, hook).await else {
                        return Some((sender, delivery));
                    };
                    let why = format!(
                        "the signature is also valid for {other}, so the delivery may be a replay: give each \
                         export a secret with another value"
                    );
                    reject(Outcome::Rejected, &why);
                    return None;
                }
                Err(why) => rejections.push((why, sender)),
            }
        }
        let (why, sender) = rejections.into_iter().max_by_key(|it| it.0)?;
        let outcome =
            if why == Rejection::NoSecret { Outcome::Unavailable } else { Outcome::Rejected };
        reject(outcome, &for_operator(why, &sender));
        None
    }

    /// Returns another export of this node that would take a request. No signature covers the URL, so nothing tells for
    /// which of them it was meant. The signature decides, since two names may stand for one secret, and one name for two.
    async fn other_taker(&self, agent: &AgentHandle, hook: &Webhook) -> Option<String> {
        for other in self.context.agents().into_iter().filter(|it| it.status.is_alive()) {
            let name = &other.definition.name;
            for (export, sender) in senders_of(&other) {
                let is_meant = *name == agent.definition.name && export == hook.name;
                if !is_meant && self.verify_for(&other, hook, &sender).await.is_ok() {
                    return Some(format!("{name}/{export}"));
                }
            }
        }
        None
    }

    async fn verify_for(
        &self,
        agent: &AgentHandle,
        hook: &Webhook,
        sender: &Sender,
    ) -> Result<Delivery, Rejection> {
        if !sender.scheme.is_used_in(&hook.headers) {
            return Err(Rejection::Unsigned);
        }
        let file = self.context.options_of(agent).secrets.get(&sender.secret).cloned();
        // The file is read each time, so that a rotation needs no restart.
        let secret =
            read_secret(file.ok_or(Rejection::NoSecret)?).await.map_err(|_| Rejection::NoSecret)?;
        sender.scheme.verify(&secret, &hook.headers, &hook.body, unix_micros() / 1_000_000)
    }
}

/// Names a delivery as its sender does, so that it can be sent again from there. The line has none of its values.
fn log_undelivered(agent: &AgentHandle, name: &str, id: Option<&str>, why: &ErrorBody) {
    let reason = match (&why.code, &why.id) {
        (Code::Threw, Some(error)) => format!("see error {error}"),
        (Code::Threw, None) => {
            let place = place_of_export(agent, name).unwrap_or_default();
            format!("a clause has matched it, and then failed {place}")
        }
        (Code::Refused, _) => "the program has refused it".to_owned(),
        (Code::BadRequest, _) => "its body does not fit the inputs".to_owned(),
        (code, _) => code.as_str().to_owned(),
    };
    let id = id.map(|it| format!(" {:?}", format!("{it:.100}"))).unwrap_or_default();
    // The trunk would seal the line by the subjects of whichever event is being handled.
    agent
        .log
        .branch()
        .line("warning", &format!("the delivery{id} to {name} is not committed: {reason}"));
}

/// Returns the senders of an agent's webhooks, each with the name of its export.
fn senders_of(agent: &AgentHandle) -> Vec<(String, Sender)> {
    // A rebuild or a toplevel has the agent's secrets and other receipts, so a delivery would be new to it.
    let options = &agent.definition.options;
    if options.rebuild.is_some() || options.toplevel {
        return Vec::new();
    }
    let exports = agent.status.routes();
    let routes = exports.routes.iter();
    routes.flat_map(|(it, info)| senders(&info.to).map(move |by| (it.name.clone(), by))).collect()
}

fn call_of(hook: Webhook, sender: &Sender, delivery: Delivery) -> Rpc {
    let Delivery { key, id, event, timestamp, payload } = delivery;
    let caller_claims = [
        ("id", json!(id)),
        ("event", json!(event)),
        ("timestamp", json!(timestamp)),
        ("secret", json!(sender.secret)),
    ];
    let caller_claims: Map<_, _> = caller_claims
        .into_iter()
        .filter(|it| !it.1.is_null())
        .map(|(name, value)| (name.to_owned(), value))
        .collect();
    // Many services use Standard Webhooks, and two of them may choose the same id.
    let service = (sender.scheme == Scheme::Standard).then_some(&sender.secret);
    let key = Some(json!([hook.name, service, key]).to_string().into_bytes());
    let visitor = Visitor {
        name: sender.scheme.name().to_owned(),
        credential: Credential::Webhook(json!(caller_claims).to_string()),
        may_write: true,
        scope: hook.passed_by.and_then(|it| it.scope),
    };
    Rpc { agent: hook.agent, name: hook.name, body: payload, key, visitor: Some(visitor) }
}

/// Senders keep the responses and show them to their own users, so these say nothing of the program, its facts or its nodes.
fn for_sender(why: ErrorBody) -> ErrorBody {
    match why.code {
        Code::Refused => error(why.code, "the delivery was refused"),
        Code::BadRequest => error(why.code, "the body does not have the inputs of this webhook"),
        _ if why.code.status() > 500 => error(Code::Busy, "send the delivery again later"),
        _ => ErrorBody {
            id: why.id,
            ..error(Code::Internal, "the delivery has failed: send it again later")
        },
    }
}

fn for_operator(why: Rejection, Sender { scheme, secret }: &Sender) -> String {
    let scheme = scheme.name();
    match why {
        Rejection::Unsigned => format!("the request has no {scheme} signature: give the sender the secret {secret}"),
        Rejection::Mismatch => format!("the signature does not match: the sender's secret is not {secret}, or a proxy has changed the body"),
        Rejection::NoSecret => format!("this node cannot read {secret} as a {scheme} secret: check --secret {secret}=@FILE, and that file"),
        Rejection::Stale => "the signed time is more than 5 minutes off: the request is an old one, or a clock is wrong".to_owned(),
    }
}
