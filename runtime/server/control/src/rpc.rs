//! The routes of typed exports. Their JSON is passed on as text, so that large integers and the order of keys stay.

use super::forward::{Head, unless_coming};
use super::handler::{InPath, stopping};
use super::marks::following;
use super::prefer::Preferred;
use super::rpc_document::document;
use super::rpc_response::respond;
use super::rpc_wait::call_and_wait;
use super::streaming::{sse, until_stopped};
use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::TryStreamExt;
use serde::Serialize;
use serde_json::Value;
use serde_json::value::RawValue;
use std::pin::{Pin, pin};
use synod_api::{Answer, Code, ErrorBody, LiveEvent, Outcome, error};
use synod_capability::Role::{Ask, Read};
use synod_capability::{ApiError, RawBody, Routes, mark_listening};
use synod_goals::Rpc;
use synod_node::Node;

const MAX_KEY_BYTES: usize = 255;

type Names = Result<Path<(String, String)>, PathRejection>;

/// A [`LiveEvent`] with typed answers.
#[derive(Serialize)]
#[serde(tag = "event", rename_all = "snake_case")]
enum Event {
    Change { index: u64, added: Vec<Box<RawValue>>, removed: Vec<Box<RawValue>> },
    Error(ErrorBody),
}

pub(super) fn router() -> Routes<Node> {
    Routes::new()
        .get("/v1/rpc/{agent}/openapi.json", Read.in_agent(), describe)
        .answers::<Value>()
        .post("/v1/rpc/{agent}/{name}", Ask.in_agent(), call)
        .answers::<Value>()
        .post("/v1/rpc/{agent}/{name}/abort", Ask.in_agent(), abort)
        .answers::<Outcome>()
        .post("/v1/rpc/{agent}/{name}/live", Ask.in_agent(), live)
        .streams::<Value>()
}

async fn call(
    State(node): State<Node>,
    names: Names,
    head: Head,
    Preferred(wait): Preferred,
    RawBody(body): RawBody,
) -> Result<Response, ApiError> {
    let Path((agent, name)) = names?;
    let head = head.with_user_of_query()?;
    if let Some(wait) = wait {
        let call = rpc(&agent, name, &head, &body)?;
        return Ok(Box::pin(call_and_wait(&node, head, call, wait)).await?);
    }
    let here =
        async { Ok(respond(node.agents.calls.rpc(rpc(&agent, name, &head, &body)?).await?, None)) };
    wherever(&node, &agent, &head, &body, pin!(here)).await
}

async fn abort(
    State(node): State<Node>,
    names: Names,
    head: Head,
    RawBody(body): RawBody,
) -> Result<Response, ApiError> {
    let Path((agent, name)) = names?;
    let head = head.with_user_of_query()?;
    let here = async {
        let outcome = node.agents.calls.abort_rpc(rpc(&agent, name, &head, &[])?).await?;
        Ok(Json(outcome).into_response())
    };
    wherever(&node, &agent, &head, &body, pin!(here)).await
}

async fn live(
    State(node): State<Node>,
    names: Names,
    head: Head,
    RawBody(body): RawBody,
) -> Result<Response, ApiError> {
    let Path((agent, name)) = names?;
    let head = head.with_user_of_query()?;
    let here = async {
        let changes = node.agents.calls.live_rpc(rpc(&agent, name, &head, &body)?).await?;
        Ok(following(
            None,
            mark_listening(sse(until_stopped(stopping(&node), changes).map_ok(typed))),
        ))
    };
    wherever(&node, &agent, &head, &body, pin!(here)).await
}

async fn describe(
    State(node): State<Node>,
    agent: InPath,
    head: Head,
) -> Result<Response, ApiError> {
    let Path(agent) = agent?;
    let here = async {
        Ok(Json(document(&agent, &node.agents.calls.routes(&agent, head.visitor.as_ref()).await?))
            .into_response())
    };
    wherever(&node, &agent, &head, &Bytes::new(), pin!(here)).await
}

/// Answers here, or has a member answer that has the agent. `here` is borrowed, since this future would have room for two.
async fn wherever(
    node: &Node,
    agent: &str,
    head: &Head,
    body: &Bytes,
    here: Pin<&mut impl Future<Output = Result<Response, ErrorBody>>>,
) -> Result<Response, ApiError> {
    if let Some(response) = head.pass_on(node, agent, body).await? {
        return Ok(response);
    }
    match here.await {
        Ok(response) => Ok(response),
        Err(why) => Err(Box::pin(unless_coming(node, Some(agent), why)).await),
    }
}

fn rpc(agent: &str, name: String, head: &Head, body: &[u8]) -> Result<Rpc, ErrorBody> {
    let key = head.key.as_ref().map(|it| it.as_bytes().to_vec());
    if key.as_ref().is_some_and(|it| !(1..=MAX_KEY_BYTES).contains(&it.len())) {
        return Err(error(
            Code::BadRequest,
            format!("an Idempotency-Key must have 1 to {MAX_KEY_BYTES} bytes, such as a UUID"),
        ));
    }
    let body = String::from_utf8(body.to_vec())
        .map_err(|_| error(Code::BadRequest, "the body is not UTF-8: send JSON"))?;
    Ok(Rpc { agent: agent.to_owned(), name, body, key, visitor: head.visitor.clone() })
}

fn typed(event: LiveEvent) -> Event {
    let objects =
        |all: Vec<Answer>| all.into_iter().flat_map(|it| RawValue::from_string(it.text)).collect();
    match event {
        LiveEvent::Change { index, added, removed, .. } => {
            Event::Change { index, added: objects(added), removed: objects(removed) }
        }
        LiveEvent::Error(why) => Event::Error(why),
    }
}
