//! `synod gateway`: the gateway and the files of its pages, without a node.

use crate::chat;
use crate::options::Options;
use crate::pages::{Pages, Relays};
use crate::routes::{ENTRY, SOCKET, Upgrade, entry, open};
use crate::wire::Target;
use axum::Router;
use axum::extract::{Path, Request, State};
use axum::http::header::X_CONTENT_TYPE_OPTIONS;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use axum::routing::get;
use data_encoding::BASE64URL_NOPAD;
use serde_json::json;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::Arc;
use synod_api::{Code, ErrorBody};
use synod_capability::site::{
    Door, Files, accept, browse, find_folder, reachable, secret_of, secret_of_cookie,
};
use synod_capability::{ApiError, serve_connection};
use synod_cli::{Failure, Global, Signals, Verb, Verdict, encode, say};
use synod_store::folder::random_key;
use tokio::net::TcpListener;
use tokio::sync::watch;

pub(crate) const GATEWAY: Verb = Verb {
    path: &["gateway"],
    command: Options::command,
    run: |given, global| {
        let (options, global) = Verb::parse::<Options>(given)?.complete(global)?;
        let runtime = tokio::runtime::Runtime::new();
        let runtime = runtime
            .map_err(|e| Failure::error(format!("cannot start the gateway's threads: {e}")))?;
        let ended = runtime.block_on(run(options, &global));
        runtime.shutdown_background();
        ended
    },
    examples: &[(
        "gateway",
        &[
            "synod gateway -browse chat.html",
            "synod gateway -files examples/gateway -browse index.html",
            "synod gateway -port 8080 -listen /ip4/0.0.0.0/tcp/4005",
        ],
    )],
};

/// Where the first clients of the original look for the socket.
const OLD_SOCKET: &str = "/ipfswsrelay";

struct Guard {
    door: Door,
    /// The hash of the token, if others reach the gateway.
    token: Option<blake3::Hash>,
}

async fn run(options: Options, global: &Global) -> Result<Verdict, Failure> {
    let failed = |why: ErrorBody| Failure::error(why.message);
    let mut signals = Signals::new()?;
    let folders = options.files.iter().map(|name| find_folder("-files", name));
    let folders: Arc<[PathBuf]> = folders.collect::<Result<_, _>>().map_err(failed)?;
    let door = Door::new("http", options.origin.clone(), "-origin").map_err(failed)?;
    let pages = Pages::new(options.hosts()?);
    // An address that cannot be listened on is named now, and not when the first page comes.
    pages.start("", 0, Arc::new([])).await.map_err(Failure::error)?.1.stop_listening().await;
    let listener = listen(&options).await?;
    let at = listener.local_addr().map_err(|e| Failure::error(e.to_string()))?;
    let token = if at.ip().is_loopback() { None } else { Some(new_token()?) };
    let link =
        link(&format!("http://{}", reachable(at)), options.browse.as_deref(), token.as_deref());
    let mut out = global.out();
    if out.is_json() {
        out.json(&json!({ "link": link }))?
    } else {
        out.line(&link)?
    }
    if token.is_some() {
        say(format_args!(
            "synod: the link's token is sent unencrypted; `synod up --web --gateway` has HTTPS"
        ));
    }
    if options.browse.is_some() && !options.nobrowse {
        browse(&link);
    }
    let guard = Guard { door, token: token.map(|token| blake3::hash(token.as_bytes())) };
    let router =
        router(pages, options.relays(), folders).layer(from_fn_with_state(Arc::new(guard), admit));
    let (_stop, stopping) = watch::channel(false);
    let answer = |stream| serve_connection(stream, router.clone(), stopping.clone());
    tokio::select! {
        () = accept(listener, 0, stopping.clone(), answer) => {}
        () = signals.next() => {}
    }
    Ok(Verdict::Yes)
}

async fn listen(Options { addr, port, .. }: &Options) -> Result<TcpListener, Failure> {
    // As in the original.
    let host = if addr.is_empty() { "0.0.0.0" } else { addr.trim_matches(['[', ']']) };
    TcpListener::bind((host, *port)).await.map_err(|e| match e.kind() {
        ErrorKind::AddrInUse => Failure::error(format!(
            "port {port} is in use by another program: choose another with -port"
        )),
        _ => Failure::error(format!("-addr {addr} -port {port}: {e}")),
    })
}

fn new_token() -> Result<String, Failure> {
    let secret = random_key().map_err(|e| Failure::error(e.to_string()))?;
    Ok(format!("synod_{}", BASE64URL_NOPAD.encode(&secret)))
}

/// Returns the link by which a browser gets to a page.
fn link(site: &str, page: Option<&str>, token: Option<&str>) -> String {
    let page = page.unwrap_or_default();
    let path = match page.split_once("://") {
        Some(_) if token.is_none() => return page.to_owned(),
        Some((_, rest)) => rest.split_once('/').map_or("", |(_, path)| path),
        None => page.trim_start_matches('/'),
    };
    match token {
        Some(token) => {
            let to: Vec<_> = path.split('/').map(encode).collect();
            format!("{site}{ENTRY}?to=/{}#{token}", to.join("/"))
        }
        None => format!("{site}/{path}"),
    }
}

fn router(pages: Arc<Pages>, relays: Relays, folders: Arc<[PathBuf]>) -> Router {
    let socket = get(async move |upgrade: Upgrade| open(upgrade, pages, relays, None));
    let is_id = async |Path(id): Path<String>| match Target::parse(&id) {
        Ok(_) => Ok(()),
        Err(why) => Err(ApiError::new(Code::BadRequest, why)),
    };
    let no_trees = async || (StatusCode::NOT_IMPLEMENTED, "this gateway has no IPFS trees\n");
    let file = async |State(folders): State<Arc<[PathBuf]>>,
                      name: Option<Path<String>>,
                      request: Parts| {
        let name = name.map(|Path(name)| name).unwrap_or_default();
        let built_in = if name.is_empty() && folders.is_empty() { chat::PAGE } else { &name };
        let found = Files { folders: &folders, hidden: &[] }.get(&name, &request).await;
        match found {
            Err(why) if why.0.code == Code::NotFound => chat::file(built_in).ok_or(why),
            found => found,
        }
    };
    Router::new()
        .route(SOCKET, socket.clone())
        .route(OLD_SOCKET, socket)
        .route("/peerID/{id}", get(is_id))
        .route("/peerCID/{*path}", get(no_trees))
        .route("/", get(file))
        .route("/{*name}", get(file))
        .with_state(folders)
        .merge(entry().into_router())
}

async fn admit(
    State(guard): State<Arc<Guard>>,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    guard.door.admit(request.headers())?;
    let takes_token =
        [SOCKET, OLD_SOCKET].contains(&request.uri().path()) || request.method() == Method::POST;
    if takes_token && !guard.has_token(request.headers()) {
        return Err(ApiError::new(
            Code::Unauthorized,
            "missing or invalid token: open the link that `synod gateway` printed",
        ));
    }
    let mut response = next.run(request).await;
    response.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    Ok(response)
}

impl Guard {
    fn has_token(&self, headers: &HeaderMap) -> bool {
        let Some(token) = self.token else { return true };
        let secret = secret_of(headers).ok().or_else(|| secret_of_cookie(headers));
        // Hashes are compared in constant time.
        secret.is_some_and(|secret| blake3::hash(secret.as_bytes()) == token)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_leads_to_its_page_and_has_the_token_behind_the_hash() {
        let link = |page, token| link("http://a:1", page, token);
        assert_eq!(link(None, None), "http://a:1/");
        assert_eq!(link(Some("/chat.html"), None), "http://a:1/chat.html");
        assert_eq!(link(Some("http://localhost:1/b"), None), "http://localhost:1/b");
        assert_eq!(
            link(Some("http://localhost:1/b/c?d&e"), Some("T")),
            "http://a:1/libp2p/enter?to=/b/c%3Fd%26e#T"
        );
    }
}
