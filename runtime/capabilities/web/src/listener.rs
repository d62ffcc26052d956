//! Accepts connections from the network.

use super::certificate::Certificate;
use super::crowd::{self, Crowd, SPARE_CONNECTIONS, SPARE_TIMEOUT};
use super::guard::{Gate, guard};
use super::permissions::SOCKET;
use super::settings::Opened;
use super::socket;
use super::tokens::Tokens;
use super::{console, files, probes};
use axum::Router;
use axum::middleware::from_fn_with_state;
use axum::routing::get;
use futures_util::FutureExt;
use std::sync::Arc;
use std::time::Duration;
use synod_capability::site::{Accepted, accept};
use synod_capability::{HEAD_TIMEOUT, Routes, Tab, serve_connection};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

/// Serves the control API until the node stops.
pub(crate) async fn serve(
    opened: Opened,
    tokens: Arc<Tokens>,
    crowd: Arc<Crowd>,
    api: Routes,
    tabs: Vec<Tab>,
    stopping: watch::Receiver<bool>,
) {
    tracing::info!("the API is served at {}", opened.url());
    let Opened { listener, door, issuer, tls, folder } = opened;
    let listener = match TcpListener::from_std(listener) {
        Ok(listener) => listener,
        Err(e) => return tracing::error!("the API is not served over the network: {e}"),
    };
    let (table, api) = (Arc::new(api.access()), api.into_router());
    let socket =
        get(socket::open).with_state((api.clone(), stopping.clone())).post_service(api.clone());
    let probes = tokens.host().map(probes::router).unwrap_or_default();
    let (last_refusal, undelivered) = Default::default();
    let pages = files::router(folder, door.origins());
    let gate = Gate { door, issuer, tokens, table, last_refusal, undelivered };
    let router = console::router(tabs)
        .merge(pages)
        .route(SOCKET, socket)
        .fallback_service(api)
        .layer(from_fn_with_state(Arc::new(gate), guard))
        .merge(probes);
    let tls = tls.map(Certificate::follow);
    let newest = || tls.as_ref().map(|tls| tls.borrow().clone());
    let when_crowded = router.clone().layer(from_fn_with_state(crowd, crowd::admit));
    let answer = |stream: Accepted| {
        let (router, limit) = match stream.is_spare {
            true => (when_crowded.clone(), SPARE_TIMEOUT),
            false => (router.clone(), Duration::MAX),
        };
        timeout(limit, answer(stream, newest(), router, stopping.clone())).map(drop)
    };
    accept(listener, SPARE_CONNECTIONS, stopping.clone(), answer).await;
}

async fn answer(
    stream: Accepted,
    tls: Option<TlsAcceptor>,
    router: Router,
    stopping: watch::Receiver<bool>,
) {
    let Some(tls) = tls else { return serve_connection(stream, router, stopping).await };
    match timeout(HEAD_TIMEOUT, tls.accept(stream)).await {
        Ok(Ok(stream)) => serve_connection(stream, router, stopping).await,
        Ok(Err(e)) => tracing::debug!("web: {e}"),
        Err(_) => tracing::debug!("web: a client is silent"),
    }
}
