//! What the holder of a token for one space or agent is told by requests that tell of all.

use super::tokens::Token;
use axum::body::Body;
use axum::extract::Request;
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use http_body_util::{BodyExt, Limited};
use serde_json::{Map, Value};
use synod_api::error;
use synod_capability::ApiError;

const AGENTS: &str = "/v1/agents";
const SPACES: &str = "/v1/spaces";
const STATUS: &str = "/v1/status";
/// The maximum size of such an answer, in bytes.
const MAX_BYTES: usize = 16 << 20;

/// Whether a request tells of all spaces or agents.
pub(crate) fn has(path: &str) -> bool {
    matches!(path, AGENTS | SPACES | STATUS)
}

/// Has a request answered, without what the token is not for.
pub(crate) async fn answer<F: Future<Output = Response>>(
    token: &Token,
    request: Request,
    run: impl FnOnce(Request) -> F,
) -> Response {
    if !token.is_confined() || !has(request.uri().path()) {
        return run(request).await;
    }
    let path = request.uri().path().to_owned();
    narrow(token, &path, run(request).await).await
}

async fn narrow(token: &Token, path: &str, response: Response) -> Response {
    if !response.status().is_success() {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    let body = Limited::new(body, MAX_BYTES).collect().await.map(|body| body.to_bytes());
    let told = body.ok().and_then(|body| serde_json::from_slice(&body).ok());
    let Some(mut told) = told else {
        return ApiError(error("too_large", "the answer is too large for this token"))
            .into_response();
    };
    match (path, &mut told) {
        (AGENTS, agents) => narrow_agents(token, agents),
        (SPACES, spaces) => {
            keep(spaces, |space| is_space(token, space));
            // Requests by such a token are for its space, whichever is the node's default.
            if let (Some(_), Some(space)) = (&token.space, spaces.get_mut(0)) {
                space["default"] = true.into();
            }
        }
        (_, Value::Object(status)) => {
            // They may name others.
            for name in ["net", "monitor"] {
                status.remove(name);
            }
            if let Some(space) = &token.space {
                status.insert("default_space".to_owned(), space.as_str().into());
            }
            if let Some(warnings) = status.get_mut("warnings") {
                *warnings = Value::Array(Vec::new());
            }
            status.get_mut("agents").into_iter().for_each(|all| narrow_agents(token, all));
            status
                .get_mut("spaces")
                .into_iter()
                .for_each(|all| keep(all, |it| is_space(token, it)));
        }
        _ => {}
    }
    parts.headers.remove(CONTENT_LENGTH);
    parts.headers.insert(CONTENT_TYPE, axum::http::HeaderValue::from_static("application/json"));
    Response::from_parts(parts, Body::from(told.to_string()))
}

fn narrow_agents(token: &Token, agents: &mut Value) {
    keep(agents, |agent| is_agent(token, agent));
    if token.agent.is_some() {
        for agent in agents.as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut) {
            // They may quote events, facts and the program.
            agent.retain(|name, _| !matches!(name.as_str(), "why" | "warnings"));
        }
    }
}

fn keep(list: &mut Value, is_kept: impl Fn(&Map<String, Value>) -> bool) {
    if let Value::Array(items) = list {
        items.retain(|item| item.as_object().is_some_and(&is_kept));
    }
}

fn is_agent(token: &Token, agent: &Map<String, Value>) -> bool {
    is(&token.space, agent.get("space")) && is(&token.agent, agent.get("name"))
}

fn is_space(token: &Token, space: &Map<String, Value>) -> bool {
    is(&token.space, space.get("name"))
}

fn is(wanted: &Option<String>, named: Option<&Value>) -> bool {
    wanted.as_ref().is_none_or(|wanted| named.and_then(Value::as_str) == Some(wanted))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_token_for_an_agent_is_not_told_what_the_agent_has_failed_at() {
        let token = json!({"id": "", "hash": "", "role": "ask", "space": "local", "agent": "app"});
        let mut agents =
            json!([{"name": "app", "space": "local", "why": "signup(ann,secret) threw"}]);
        narrow_agents(&serde_json::from_value(token).unwrap(), &mut agents);
        assert_eq!(agents, json!([{"name": "app", "space": "local"}]));
    }
}
