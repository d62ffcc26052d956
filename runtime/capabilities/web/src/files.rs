//! Pages of the node's user: the files of a folder (`--web-files`), and what the pages import from the node. They need no
//! token, and bring their own.

use super::holder::Holder;
use axum::Router;
use axum::extract::{Path, State};
use axum::http::HeaderValue;
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::http::request::Parts;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use std::path::PathBuf;
use std::sync::Arc;
use synod_api::Code;
use synod_capability::ApiError;
use synod_capability::site::{Files, content_type};

/// What pages may load. SWI-Prolog in a page is WebAssembly, and libp2p connects with nodes at other ports.
const POLICY: &str = "default-src 'self'; script-src 'self' 'wasm-unsafe-eval'; img-src 'self' data: blob:; \
                      media-src 'self' data: blob:; connect-src 'self' ws: wss:; base-uri 'none'; \
                      form-action 'self'; frame-ancestors 'none'";
/// What `synod peer files` writes.
const IDENTITY: &str = ".identity.json";
const PEERS: &str = ".peers.json";

/// The folder of the pages, and their policy.
type Folder = Arc<(PathBuf, HeaderValue)>;

macro_rules! module {
    ($name:literal) => {
        ($name, include_str!(concat!("../../../../clients/js/", $name)))
    };
}

/// What pages import from `/client/NAME`.
pub(crate) const MODULES: &[(&str, &str)] = &[
    module!("agent.js"),
    module!("agent/library.js"),
    module!("agent/letters.js"),
    module!("agent/outbox.js"),
    module!("agent/prolog.js"),
    module!("agent/resume.js"),
    module!("agent/runner.js"),
    module!("agent/store.js"),
    module!("agent/synod.pl"),
    ("agent/terms.pl", include_str!("../../../../clients/swi/prolog/synod/terms.pl")),
    module!("agent/worker.js"),
    module!("gossip.js"),
    module!("synod.js"),
    module!("synod/errors.js"),
    module!("synod/facts.js"),
    module!("synod/goals.js"),
    module!("synod/http.js"),
    module!("synod/identity.js"),
    module!("synod/json.js"),
    module!("synod/log.js"),
    module!("synod/nodes.js"),
    module!("synod/requests.js"),
    module!("synod/rpc.js"),
    module!("synod/socket.js"),
    module!("synod/streams.js"),
    module!("synod/tasks.js"),
    module!("synod/terms.js"),
    module!("synod/time.js"),
    module!("synod/warnings.js"),
    module!("synod/write.js"),
    module!("synod/writer.js"),
];

/// Whether a path is that of a page or of a module.
pub(crate) fn has(path: &str) -> bool {
    path == "/files" || path.starts_with("/files/") || path.starts_with("/client/")
}

/// Whether a path is that of a private key, which is for holders of a token.
pub(crate) fn is_identity(path: &str) -> bool {
    path.starts_with("/files/") && path.rsplit('/').next() == Some(IDENTITY)
}

/// Returns the routes of the modules, and of the files if there is a folder.
pub(crate) fn router(folder: Option<PathBuf>, origins: &[String]) -> Router {
    let modules = Router::new().route("/client/{*name}", get(module));
    match folder {
        Some(folder) => {
            // Its pages fail over to the other members.
            let policy = POLICY.replace(
                "wss:;",
                &format!("wss:{};", origins.iter().flat_map(|it| [" ", it]).collect::<String>()),
            );
            let policy = policy.try_into().unwrap_or(HeaderValue::from_static(POLICY));
            modules.merge(pages(Arc::new((folder, policy))))
        }
        None => modules.route("/files", get(none)).route("/files/{*path}", get(none)),
    }
}

fn pages(folder: Folder) -> Router {
    let named =
        async |State(folder), Path(name): Path<String>, parts| file(folder, &name, parts).await;
    Router::new()
        .route("/files", get(async || Redirect::permanent("./files/")))
        .route("/files/", get(async |State(folder), parts| file(folder, "", parts).await))
        .route("/files/{*path}", get(named))
        .with_state(folder)
}

async fn none() -> ApiError {
    ApiError::new(Code::NotFound, "the node serves no files: start it with --web-files FOLDER")
}

async fn module(Path(name): Path<String>) -> Result<Response, ApiError> {
    let found = MODULES.iter().find(|(known, _)| *known == name);
    let (_, text) =
        found.ok_or_else(|| ApiError::new(Code::NotFound, format!("there is no module {name}")))?;
    Ok(([(CONTENT_TYPE, content_type(&name)), (CONTENT_SECURITY_POLICY, POLICY)], *text)
        .into_response())
}

async fn file(folder: Folder, name: &str, parts: Parts) -> Result<Response, ApiError> {
    // The guard has checked the role of a token, and lets requests without one pass.
    let has_token = parts.extensions.get::<Holder>().is_some();
    let hidden: &[&str] = if has_token { &[PEERS, IDENTITY] } else { &[PEERS] };
    let files = Files { folders: std::slice::from_ref(&folder.0), hidden };
    let mut response = files.get(name, &parts).await?;
    response.headers_mut().insert(CONTENT_SECURITY_POLICY, folder.1.clone());
    if has_token {
        response.headers_mut().remove(CACHE_CONTROL);
    }
    Ok(response)
}
