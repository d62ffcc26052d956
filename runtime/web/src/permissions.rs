//! Which role a request takes.

use super::role::Role;
use super::{console, files};
use axum::http::Method;

/// What may be read. `*` stands for one part of a path.
const READ: &[&str] = &[
    "/metrics",
    "/v1/agents",
    "/v1/agents/*/letters",
    "/v1/agents/*/logs",
    "/v1/agents/*/predicates",
    "/v1/agents/*/rebuild",
    "/v1/changes",
    "/v1/groups",
    "/v1/groups/members",
    "/v1/groups/watch",
    "/v1/files",
    "/v1/files/limits",
    "/v1/files/search",
    // Each request in it is judged by itself.
    "/v1/live",
    "/v1/log",
    "/v1/log/diff",
    "/v1/log/place",
    "/v1/modules",
    "/v1/modules/*",
    "/v1/modules/*/versions",
    "/v1/networks",
    "/v1/outcome/*",
    "/v1/peers/connections",
    "/v1/peers/directory",
    "/v1/peers/id",
    "/v1/peers/known",
    "/v1/peers/log",
    "/v1/peers/own",
    "/v1/peers/registered",
    "/v1/peers/servers",
    "/v1/peers/stats",
    "/v1/ready",
    "/v1/spaces",
    "/v1/spaces/members",
    "/v1/status",
    "/v1/subscribe",
    "/v1/tunnels",
];

/// What may be sent, and the role that it takes.
const SEND: &[(Role, &[&str])] = &[
    (Role::Read, &["/v1/facts"]),
    (Role::Ask, &["/v1/goals/*/more", "/v1/live", "/v1/query"]),
    (
        Role::Write,
        &[
            GATEWAY_ENTRY,
            "/v1/abort",
            "/v1/agents/*/letters/drop",
            "/v1/agents/*/letters/retry",
            "/v1/broadcast",
            "/v1/call",
            "/v1/publish",
            "/v1/publish/lines",
            "/v1/session",
            "/v1/transact",
        ],
    ),
];

/// What SWI-Prolog's clients send by either method. The ids of pengines are secret.
const PENGINES: &str = "/pengine/*";

/// The WebSocket that gives a page a libp2p host.
pub(crate) const GATEWAY: &str = "/libp2p";
/// The page that turns a token into the cookie for that socket.
const GATEWAY_ENTRY: &str = "/libp2p/enter";

/// Whether everybody may get what a path names: pages, which ask for a token themselves.
pub(crate) fn is_open(path: &str) -> bool {
    let is_entry = path.strip_suffix(".js").unwrap_or(path) == GATEWAY_ENTRY;
    console::has(path) || files::has(path) && !files::is_identity(path) || is_entry
}

/// Returns the role that a request takes. What is not known here is for administrators.
pub(crate) fn needed(method: &Method, path: &str) -> Role {
    let is_one_of = |paths: &[&str]| paths.iter().any(|pattern| matches(pattern, path));
    match *method {
        Method::GET | Method::POST | Method::OPTIONS if matches(PENGINES, path) => Role::Ask,
        Method::GET | Method::HEAD if is_one_of(READ) => Role::Read,
        Method::GET if path == GATEWAY || files::is_identity(path) => Role::Write,
        Method::POST => {
            let found = SEND.iter().find(|(_, paths)| is_one_of(paths));
            found.map_or(Role::Admin, |(role, _)| *role)
        }
        _ => Role::Admin,
    }
}

/// Whether a path is as a pattern says.
pub(crate) fn matches(pattern: &str, path: &str) -> bool {
    let (mut pattern, mut path) = (pattern.split('/'), path.split('/'));
    loop {
        match (pattern.next(), path.next()) {
            (None, None) => return true,
            (Some("*"), Some(part)) if !part.is_empty() => {}
            (Some(expected), Some(part)) if expected == part => {}
            _ => return false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_not_listed_is_for_administrators() {
        for (method, path, role) in [
            (Method::GET, "/v1/status", Role::Read),
            (Method::HEAD, "/v1/agents/bank/logs", Role::Read),
            (Method::POST, "/v1/facts", Role::Read),
            (Method::POST, "/v1/live", Role::Ask),
            (Method::POST, "/v1/transact", Role::Write),
            (Method::POST, "/v1/agents/bank/letters/retry", Role::Write),
            (Method::GET, "/libp2p", Role::Write),
            (Method::GET, "/files/chat/.identity.json", Role::Write),
            (Method::GET, "/v1/peers/servers", Role::Read),
            (Method::POST, "/v1/peers/listen", Role::Admin),
            (Method::POST, "/v1/run", Role::Admin),
            (Method::POST, "/v1/status", Role::Admin),
            (Method::POST, "/pengine/create", Role::Ask),
            (Method::GET, "/pengine/send", Role::Ask),
            (Method::DELETE, "/pengine/send", Role::Admin),
            (Method::GET, "/v1/web/tokens", Role::Admin),
            (Method::GET, "/v1/agents//logs", Role::Admin),
            (Method::GET, "/v1/agents/bank/logs/", Role::Admin),
            (Method::GET, "/v1/agents/a/b/logs", Role::Admin),
            (Method::DELETE, "/v1/status", Role::Admin),
        ] {
            assert_eq!(needed(&method, path), role, "{method} {path}");
        }
    }
}
