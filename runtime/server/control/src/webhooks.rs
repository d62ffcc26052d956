//! The route of webhooks. It takes no token, so a request without the right signature gets the same answer whatever it names.

use super::forward::{Head, unless_coming};
use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use synod_api::{Code, WebhookOutcome};
use synod_capability::{Access, ApiError, MAX_BODY_BYTES, RawBody, Routes};
use synod_goals::{Undelivered, Webhook};
use synod_node::Node;
use synod_node::network::member_api::Forwarded;
use synod_supervisor::Presence;

/// Tells a member with the agent why there is no body, as the code of an error.
const UNREAD: &str = "synod-unread";

pub(super) fn router() -> Routes<Node> {
    Routes::new()
        .post("/v1/webhooks/{agent}/{name}", Access::Signed, deliver)
        .answers::<WebhookOutcome>()
}

async fn deliver(
    State(node): State<Node>,
    names: Result<Path<(String, String)>, PathRejection>,
    mut head: Head,
    headers: HeaderMap,
    body: Result<RawBody, ApiError>,
) -> Result<Response, ApiError> {
    let Path((agent, name)) = names?;
    let unverified =
        || ApiError::new(Code::Unauthorized, "the request is not signed for this webhook");
    let unread = headers.get(UNREAD).filter(|_| head.is_forwarded);
    let unread = unread.and_then(|it| Code::named(it.to_str().ok()?));
    let (body, unread) = match body {
        Ok(RawBody(body)) => {
            (body, unread.map(|code| ApiError::new(code, "the body was not read")))
        }
        Err(why) => (Bytes::new(), Some(why)),
    };
    let hook =
        Webhook { agent: agent.clone(), name, headers, body, passed_by: head.visitor.clone() };
    if let Some(why) = unread {
        return Err(turn_away(&node, head, hook, why).await);
    }
    let is_signed = hook.looks_signed();
    // A signature that nobody can check at present may be right.
    let unchecked = || match is_signed {
        true => ApiError::new(Code::Busy, "send the delivery again later"),
        false => unverified(),
    };
    if let Some(to) = head.elsewhere(&node, Some(&agent), None, Presence::Alive).await {
        head.headers = hook.headers_to_pass_on();
        let response = head.send(&node, &to, hook.body).await;
        // This node's own error would name the member.
        return response
            .filter(|it| it.extensions().get::<Forwarded>().is_some())
            .ok_or_else(unchecked);
    }
    match node.agents.calls.deliver(hook).await {
        Ok(outcome) => Ok(Json(outcome).into_response()),
        Err(Undelivered::Failed(why)) => Err(why.into()),
        Err(Undelivered::Unverified) => Err(unverified()),
        Err(Undelivered::NoAgent(why)) => {
            match unless_coming(&node, Some(&agent), why).await.0.code {
                // It may have started in the meantime.
                Code::NotFound if node.agents.presence(Some(&agent), None) < Presence::Alive => {
                    Err(unverified())
                }
                _ => Err(unchecked()),
            }
        }
    }
}

/// Has a delivery whose body could not be read counted for its export. Some senders never try again.
async fn turn_away(node: &Node, mut head: Head, hook: Webhook, why: ApiError) -> ApiError {
    let is_too_large = why.0.code == Code::TooLarge;
    match head.elsewhere(node, Some(&hook.agent), None, Presence::Alive).await {
        Some(to) => {
            head.headers = hook.headers_to_pass_on();
            head.headers.extend(
                HeaderValue::from_str(why.0.code.as_str())
                    .ok()
                    .map(|it| (HeaderName::from_static(UNREAD), it)),
            );
            drop(head.send(node, &to, Bytes::new()).await);
        }
        None => node.agents.calls.note_unread(&hook, is_too_large),
    }
    let text = format!("a delivery can have at most {} KiB", MAX_BODY_BYTES >> 10);
    if is_too_large { ApiError::new(Code::TooLarge, text) } else { why }
}
