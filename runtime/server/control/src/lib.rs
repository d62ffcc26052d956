//! The control API: HTTP/1.1 with JSON on the Unix socket `DATA/control.sock`. `docs/reference/api.md` describes the routes.
//!
//! A stream consists of server-sent events, with one JSON object in each `data:` line. A client that accepts
//! `application/json` and no events gets one object at the end instead. JSON is converted to CBOR (RFC 8949) for
//! clients that accept `application/cbor`. An error is an [`ErrorBody`](synod_api::ErrorBody), whose code determines
//! the HTTP status.
//!
//! The socket has mode 0600, and a client that can open it may do everything. The [`limits`] protect the node from
//! faulty clients, not from attackers.

mod agents;
mod bindings;
mod broadcast;
mod calls;
mod cbor;
mod deploy;
mod facts;
mod forward;
mod handler;
mod import;
mod invariants;
pub mod limits;
mod lingering;
mod live;
mod log;
mod log_level;
mod marks;
mod metrics;
mod narrowing;
mod peers;
mod pending;
mod pool;
mod prefer;
pub mod propose;
mod publishing;
mod rebuild;
mod reports;
mod routes;
mod rpc;
mod rpc_document;
mod rpc_response;
mod rpc_wait;
mod socket;
mod spaces;
mod spans;
mod streaming;
mod webhooks;
mod why;
mod workflows;

use futures_util::future::BoxFuture;
use limits::{DRAIN_TIMEOUT, MAX_CONNECTIONS, Slots};
pub use socket::BindError;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use synod_capability::{Tab, serve_connection};
use synod_node::Node;
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;

/// The pause before the next `accept` after one has failed, as without free file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The listening control socket of a node.
#[derive(Debug)]
pub struct Control {
    listener: UnixListener,
    _file: socket::SocketFile,
}

impl Control {
    /// Listens on the control socket of a data folder. The caller must hold the folder's lock, since an existing socket
    /// is taken for that of a killed node and replaced.
    pub fn bind(data: &Path) -> Result<Self, BindError> {
        let (listener, file) = socket::bind(data)?;
        Ok(Self { listener, _file: file })
    }

    /// Serves requests until the node has stopped.
    pub fn serve(self, node: Node) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            // The block would capture the listener alone, and the socket's file would be removed at once.
            let Self { listener, _file } = self;
            let router = routes::router(node.clone(), Slots::of_socket()).into_router();
            let elsewhere = routes::router(node.clone(), Slots::of_network());
            let tabs: Vec<Tab> = node.parts.iter().flat_map(|part| part.tabs()).copied().collect();
            let mut connections = JoinSet::new();
            for part in &node.parts {
                connections.spawn(Arc::clone(part).serve_api(elsewhere.clone(), tabs.clone()));
            }
            node.network.member_api.set(Some(elsewhere));
            let (stop, stopping) = watch::channel(false);
            let slots = Arc::new(Semaphore::new(MAX_CONNECTIONS));
            let mut node_stops = pin!(node.stop.requested());
            loop {
                // Further clients wait in the socket's backlog until a connection ends.
                let accepted = tokio::select! {
                    accepted = accept(&listener, &slots) => accepted,
                    Some(_) = connections.join_next() => continue,
                    () = &mut node_stops => break,
                };
                match accepted {
                    Ok((stream, slot)) => {
                        let (router, stopping) = (router.clone(), stopping.clone());
                        connections.spawn(async move {
                            serve_connection(stream, router, stopping).await;
                            drop(slot);
                        });
                    }
                    Err(error) => {
                        tracing::warn!("control socket: {error}");
                        tokio::time::sleep(ACCEPT_PAUSE).await;
                    }
                }
            }
            // Pending requests end with the node. Endless streams are closed after the timeout.
            stop.send_replace(true);
            node.network.member_api.set(None);
            node.shutdown().await;
            let drained = async { while connections.join_next().await.is_some() {} };
            if tokio::time::timeout(DRAIN_TIMEOUT, drained).await.is_err() {
                tracing::info!("closing the control connections that are still open");
            }
        })
    }
}

async fn accept(
    listener: &UnixListener,
    slots: &Arc<Semaphore>,
) -> std::io::Result<(UnixStream, tokio::sync::OwnedSemaphorePermit)> {
    let slot = Arc::clone(slots).acquire_owned().await.map_err(std::io::Error::other)?;
    let (stream, _) = listener.accept().await?;
    Ok((stream, slot))
}
