//! Whether a token may use a route.

use super::holder::{Holder, Shown};
use super::{console, files};
use axum::extract::Request;
use axum::http::Method;
use synod_api::{Code, Credential, Scope, Visitor};
use synod_capability::{Access, AccessTable, ApiError, Reach, Role};

/// The WebSocket for all requests. Each of them is judged by itself.
pub(crate) const SOCKET: &str = "/v1/live";

/// Returns who may send a request, to the API or for what only the listener has.
pub(crate) fn access(table: &AccessTable, request: &Request) -> Access {
    let (method, path) = (request.method(), request.uri().path());
    match matches!(*method, Method::GET | Method::HEAD) {
        true if files::is_identity(path) => Role::Write.in_agent(),
        true if console::has(path) || files::has(path) => Access::Open,
        true if path == SOCKET => Role::Read.in_agent(),
        _ => table.of(method, path),
    }
}

/// Checks a request by a token, and notes who asks. The route then keeps it to the token's space and agent.
pub(crate) fn permit(mut request: Request, holder: &Holder) -> Result<Request, ApiError> {
    let Holder { shown, tokens, table } = holder;
    let (method, path) = (request.method(), request.uri().path());
    let token = match shown {
        Shown::Token(token, _) => token,
        Shown::Jwt(user)
            if path.starts_with("/v1/rpc/") || (method, path) == (&Method::GET, SOCKET) =>
        {
            let credential = Credential::User(user.claims.clone());
            request.extensions_mut().insert(Visitor {
                name: user.name.clone(),
                credential,
                may_write: true,
                scope: None,
            });
            return Ok(request);
        }
        Shown::Jwt(_) => {
            return Err(ApiError::new(
                Code::Forbidden,
                "a JWT can only call predicates that are exported to(users), through /v1/rpc",
            ));
        }
    };
    tokens.check_space(token)?;
    let space = token.space.clone().unwrap_or_default();
    let why = match access(table, &request) {
        Access::Token(role, _) if token.role < role => {
            format!(
                "{method} {path}, if there is such a request, takes a token with the role {}",
                role.name()
            )
        }
        Access::Token(_, reach) if token.reach() < reach => {
            let (limit, without) = match (&token.agent, reach) {
                (Some(agent), Reach::Space) => (format!("agent {agent}"), "--agent"),
                (Some(agent), _) => (format!("agent {agent}"), "--agent and --space"),
                (None, _) => (format!("space {space}"), "--space"),
            };
            format!(
                "the token is for the {limit} only: {method} {path} takes one that was made without {without}"
            )
        }
        _ => {
            let scope =
                (token.reach() < Reach::Node).then(|| Scope { space, agent: token.agent.clone() });
            if token.role < Role::Admin || scope.is_some() {
                let (name, may_write) = (token.id.clone(), token.role >= Role::Write);
                request.extensions_mut().insert(Visitor {
                    name,
                    credential: Credential::Token,
                    may_write,
                    scope,
                });
            }
            return Ok(request);
        }
    };
    Err(ApiError::new(Code::Forbidden, why))
}
