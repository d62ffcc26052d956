//! Keeps a request within the space or the agent that its token is for.

use super::permissions::matches;
use super::tokens::Token;
use super::{files, lists};
use axum::body::Body;
use axum::extract::{FromRequest, Request};
use axum::http::{HeaderValue, Method, Uri, header};
use serde_json::{Map, Value};
use synod_api::{ErrorBody, error};
use synod_capability::{ApiError, JsonBody};
use synod_cli::encode;

/// Requests with `space` in the query.
const IN_QUERY: &[&str] = &[
    "/v1/changes",
    "/v1/log",
    "/v1/log/diff",
    "/v1/log/place",
    "/v1/modules",
    "/v1/modules/*",
    "/v1/modules/*/versions",
    "/v1/outcome/*",
    "/v1/spaces/members",
];
/// Requests with `space` in the body.
const IN_BODY: &[&str] = &["/v1/abort", "/v1/broadcast", "/v1/facts", "/v1/session"];
/// What number the writes of a goal, which are those of one agent.
const NUMBERS: &[&str] = &["/v1/abort", "/v1/outcome/*", "/v1/session"];
/// Requests with `space` and `agent` in the body.
const GOALS: &[&str] = &["/v1/live", "/v1/query", "/v1/transact"];
/// The request for a further answer of a goal with a `step`.
const MORE: &str = "/v1/goals/*/more";
/// Requests about an agent. The node looks whether it is in the token's space. They tell of facts and events that the agent
/// does not export, so they are not for a token that is kept to it.
const OF_AGENT: &[&str] = &[
    "/v1/agents/*/letters",
    "/v1/agents/*/letters/drop",
    "/v1/agents/*/letters/retry",
    "/v1/agents/*/logs",
    "/v1/agents/*/predicates",
    "/v1/agents/*/rebuild",
];

/// Returns the request for the token's space and agent, if it names no others. Tokens for one space or agent are for
/// requests that can name them.
pub(crate) async fn confine(request: Request, token: &Token) -> Result<Request, ApiError> {
    if !token.is_confined() {
        return Ok(request);
    }
    let path = request.uri().path().to_owned();
    let is_one_of = |paths: &[&str]| paths.iter().any(|pattern| matches(pattern, &path));
    let is_goal = *request.method() == Method::POST && is_one_of(GOALS);
    let is_free = token.agent.is_none() || is_one_of(NUMBERS);
    match *request.method() {
        // Each request in the socket is judged by itself.
        Method::GET if path == "/v1/live" => Ok(request),
        // It belongs to no space.
        Method::GET if files::is_identity(&path) => Ok(request),
        // The answer is narrowed.
        Method::GET if lists::has(&path) => {
            let (mut parts, body) = request.into_parts();
            parts.headers.insert(header::ACCEPT, HeaderValue::from_static("application/json"));
            Ok(Request::from_parts(parts, body))
        }
        Method::GET | Method::POST if is_free && is_one_of(OF_AGENT) => Ok(request),
        Method::GET if is_free && is_one_of(IN_QUERY) => {
            let (mut parts, body) = request.into_parts();
            if let Some(space) = &token.space {
                parts.uri = within(&parts.uri, space)?;
            }
            Ok(Request::from_parts(parts, body))
        }
        Method::POST if matches(MORE, &path) => {
            let (mut parts, body) = request.into_parts();
            let own = path.replacen("/goals/", &format!("/goals/{}", own_step(token, "")), 1);
            parts.uri = own.parse().map_err(|_| error("bad_request", "the address is none"))?;
            Ok(Request::from_parts(parts, body))
        }
        Method::POST if is_goal || is_free && is_one_of(IN_BODY) => {
            let (mut parts, body) = request.into_parts();
            let asked = JsonBody::from_request(Request::new(body), &()).await;
            let JsonBody(mut asked): JsonBody<Map<String, Value>> = asked?;
            let agent = token.agent.as_ref().filter(|_| is_goal);
            if let Some(agent) = agent
                && asked.get("as_of").is_some_and(|index| !index.is_null())
            {
                let text = format!(
                    "the token is for the agent {agent} only: as_of shows what was retracted, and takes one that \
                     was made without --agent"
                );
                return Err(ApiError::new("forbidden", text));
            }
            for (name, wanted) in [("space", token.space.as_ref()), ("agent", agent)] {
                if let Some(wanted) = wanted {
                    let named = asked.insert(name.to_owned(), Value::from(wanted.as_str()));
                    if named.is_some_and(|named| !named.is_null() && named != **wanted) {
                        return Err(elsewhere(name, wanted).into());
                    }
                }
            }
            if let Some(Value::String(step)) = asked.get_mut("step") {
                *step = own_step(token, step);
            }
            parts.headers.remove(header::CONTENT_LENGTH);
            Ok(Request::from_parts(parts, Body::from(Value::Object(asked).to_string())))
        }
        _ => {
            let (limit, without) = match (&token.agent, token.space.as_deref().unwrap_or_default())
            {
                (Some(agent), _) if [IN_QUERY, IN_BODY, OF_AGENT].into_iter().any(is_one_of) => {
                    (format!("agent {agent}"), "--agent")
                }
                (Some(agent), _) => (format!("agent {agent}"), "--agent and --space"),
                (None, space) => (format!("space {space}"), "--space"),
            };
            let text = format!(
                "the token is for the {limit} only: {} {path} takes one that was made without {without}",
                request.method()
            );
            Err(ApiError::new("forbidden", text))
        }
    }
}

/// Returns the node's name for a goal of the token, which can so go on with no other's.
fn own_step(token: &Token, name: &str) -> String {
    format!("{}-{name}", token.id)
}

/// Returns an address whose query names this space.
fn within(uri: &Uri, space: &str) -> Result<Uri, ErrorBody> {
    let wanted = format!("space={}", encode(space));
    let query = uri.query().unwrap_or_default();
    let mut pairs: Vec<&str> = query.split('&').filter(|pair| !pair.is_empty()).collect();
    // If another spelling of `space` is there, too, the request is refused for naming it twice.
    if pairs.iter().any(|pair| pair.split('=').next() == Some("space") && **pair != wanted) {
        return Err(elsewhere("space", space));
    }
    if !pairs.contains(&wanted.as_str()) {
        pairs.push(&wanted);
    }
    let uri = format!("{}?{}", uri.path(), pairs.join("&"));
    uri.parse().map_err(|_| error("bad_request", "the address is none"))
}

fn elsewhere(what: &str, wanted: &str) -> ErrorBody {
    error("forbidden", format!("the token is for the {what} {wanted} only"))
}
