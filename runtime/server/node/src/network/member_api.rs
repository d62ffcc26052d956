//! The control API between members. A member may ask another what a `write` token for their space may, in its own name or
//! for one of its clients.
//!
//! It is HTTP/2 on one stream to each peer, since a peer may open few streams and each live goal is a request.

use axum::Router;
use axum::body::Body;
use axum::http::header::RETRY_AFTER;
use axum::http::{HeaderValue, Request};
use axum::response::{IntoResponse, Response};
use data_encoding::BASE64_NOPAD;
use hyper::body::Incoming;
use hyper::client::conn::http2::{self as client, SendRequest};
use hyper::server::conn::http2 as server;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use synod_api::{Code, Credential, Scope, Visitor};
use synod_bridge::{PeerId, Stream};
use synod_capability::{Access, AccessTable, ApiError, Reach, Role, Routes};
use synod_core::apply::MemberRole;
use synod_net::{Net, Place, Service, Serving};
use synod_space::Space;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

const STREAM: &str = "synod/api/1";
/// The header with a [`Sender`].
const SENDER: &str = "synod-sender";
const MAX_REQUESTS: u32 = 8192;
const MAX_HEAD_BYTES: u32 = 64 << 10;
/// Unread bytes of one response. The connection has room for all, so that a slow client holds up no other.
const WINDOW_BYTES: u32 = 128 << 10;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// How often a silent peer is pinged, and how long it may then take.
const PING_INTERVAL: Duration = Duration::from_secs(4);

/// Marks a request that a member has sent, and the response of one.
#[derive(Clone, Copy)]
pub struct Forwarded;

#[derive(Serialize, Deserialize)]
struct Sender {
    /// The proof of its membership.
    tokens: Vec<[u8; 16]>,
    client: Option<Client>,
}

/// A [`Visitor`] without its space, whose name differs between nodes.
#[derive(Serialize, Deserialize)]
struct Client {
    name: String,
    credential: Credential,
    may_write: bool,
    agent: Option<String>,
}

type Link = Arc<tokio::sync::Mutex<Option<SendRequest<Body>>>>;

/// Serves the control API to other members, and asks theirs.
#[derive(Default)]
pub struct MemberApi {
    api: Mutex<Option<Arc<(AccessTable, Router)>>>,
    links: Mutex<BTreeMap<PeerId, Link>>,
}

impl MemberApi {
    /// Sets what answers. That holds the node, so it is taken away at its end.
    pub fn set(&self, api: Option<Routes>) {
        *self.api.lock() = api.map(|it| Arc::new((it.access(), it.into_router())));
    }

    /// Sends a request to a member. `None` if it has certainly not arrived, as at one with an earlier release.
    pub async fn ask(
        &self,
        net: &Net,
        space: &Space,
        place: &Place,
        by: Option<&Visitor>,
        mut request: Request<Body>,
    ) -> Option<hyper::Result<Response>> {
        let client = by.cloned().map(|Visitor { name, credential, may_write, scope }| Client {
            name,
            credential,
            may_write,
            agent: scope.and_then(|it| it.agent),
        });
        let sender =
            Sender { tokens: net.tokens_for(place.peer, |it| it.id() == space.id()), client };
        request.headers_mut().insert(
            SENDER,
            HeaderValue::try_from(BASE64_NOPAD.encode(&serde_json::to_vec(&sender).ok()?)).ok()?,
        );
        *request.uri_mut() =
            format!("http://synod{}", request.uri().path_and_query()?).parse().ok()?;
        let mut link = timeout(CONNECT_TIMEOUT, self.link(net, place)).await.ok()??;
        match link.send_request(request).await {
            Ok(response) if response.headers().contains_key(RETRY_AFTER) => None,
            answered => Some(answered.map(|it| it.map(Body::new))),
        }
    }

    async fn link(&self, net: &Net, place: &Place) -> Option<SendRequest<Body>> {
        let link = Arc::clone(self.links.lock().entry(place.peer).or_default());
        let mut link = link.lock().await;
        if link.as_ref().is_none_or(SendRequest::is_closed) {
            let mut stream = net.open_to(place, STREAM).await.ok()?;
            stream.flush().await.ok()?;
            stream.read_u8().await.ok()?;
            let mut http = client::Builder::new(TokioExecutor::new());
            http.timer(TokioTimer::new())
                .keep_alive_interval(PING_INTERVAL)
                .keep_alive_timeout(PING_INTERVAL);
            http.initial_stream_window_size(WINDOW_BYTES)
                .initial_connection_window_size(WINDOW_BYTES * MAX_REQUESTS);
            let (sender, connection) = http.handshake(TokioIo::new(stream)).await.ok()?;
            tokio::spawn(connection);
            *link = Some(sender);
        }
        link.clone()
    }

    async fn answer(
        &self,
        net: &Net,
        peer: PeerId,
        mut request: Request<Incoming>,
    ) -> Option<Response> {
        let api = self.api.lock().clone()?;
        let (Access::Signed
        | Access::Token(Role::Read | Role::Ask | Role::Write, Reach::Agent | Reach::Space)) =
            api.0.of(request.method(), request.uri().path())
        else {
            return None;
        };
        let sender = BASE64_NOPAD.decode(request.headers().get(SENDER)?.as_bytes()).ok()?;
        let Sender { tokens, client } = serde_json::from_slice(&sender).ok()?;
        let rights = net.rights_of_anyone(peer, &tokens);
        let space = net.spaces().into_iter().find(|it| rights.cover(it))?;
        let member = space.membership().of_peer(&peer.to_bytes())?.1.clone();
        let role = if member.part == MemberRole::Voter { "voter" } else { "learner" };
        let own = Client {
            name: member.node,
            credential: Credential::Member(role.to_owned()),
            may_write: true,
            agent: None,
        };
        let Client { name, credential, may_write, agent } =
            client.filter(|it| !matches!(it.credential, Credential::Member(_))).unwrap_or(own);
        let scope = Some(Scope { space: space.name().to_owned(), agent });
        request.extensions_mut().insert(Visitor { name, credential, may_write, scope });
        request.extensions_mut().insert(Forwarded);
        TowerToHyperService::new(api.1.clone()).call(request).await.ok()
    }
}

impl Service for MemberApi {
    fn protocols(&self) -> &'static [&'static str] {
        &[STREAM]
    }

    fn serve(
        self: Arc<Self>,
        net: Arc<Net>,
        peer: PeerId,
        _: &'static str,
        mut stream: Stream,
    ) -> Serving {
        Box::pin(async move {
            let shared = |net: &Net| {
                net.spaces()
                    .iter()
                    .filter(|it| it.admits(&peer.to_bytes()))
                    .map(Space::id)
                    .collect::<Vec<_>>()
            };
            let mut before = shared(&net);
            if before.is_empty() {
                net.count_refusal("call");
                return Ok(());
            }
            stream.write_u8(0).await?;
            stream.flush().await?;
            let answer = service_fn(|request| {
                let (api, net) = (Arc::clone(&self), Arc::clone(&net));
                // The header tells the sender that nothing was done.
                let refusal = || {
                    (
                        [(RETRY_AFTER, "1")],
                        ApiError::new(Code::Busy, "this node does not serve the forwarded request"),
                    )
                        .into_response()
                };
                async move {
                    io::Result::Ok(api.answer(&net, peer, request).await.unwrap_or_else(refusal))
                }
            });
            // What a removed member follows ends with the connection.
            let removed = async {
                while let now = shared(&net)
                    && before.iter().all(|it| now.contains(it))
                {
                    before = now;
                    tokio::time::sleep(PING_INTERVAL / 4).await;
                }
            };
            let mut http = server::Builder::new(TokioExecutor::new());
            http.max_concurrent_streams(MAX_REQUESTS)
                .max_header_list_size(MAX_HEAD_BYTES)
                .max_pending_accept_reset_streams(MAX_REQUESTS as usize);
            tokio::select! {
                served = http.serve_connection(TokioIo::new(stream), answer) => served.map_err(io::Error::other),
                () = removed => Ok(()),
            }
        })
    }
}
