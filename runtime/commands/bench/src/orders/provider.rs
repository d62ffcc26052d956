//! A slow and unreliable payment provider, by HTTPS on loopback.

use super::ledger::{DECLINED, Ledger};
use crate::machine::now;
use crate::node::Folder;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use std::cell::RefCell;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;
use synod_cli::Failure;
use synod_cli::client::block_on;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::oneshot;
use tokio::task::{LocalSet, spawn_local};
use tokio::time::sleep;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::pki_types::PrivatePkcs8KeyDer;

pub(super) const HOST: &str = "127.0.0.1";
const LATENCY: Duration = Duration::from_millis(200);
const ERROR_PERCENT: u8 = 10;
const HANG_PERCENT: u8 = 2;
/// When a request that hangs first is carried out: after its client has given up.
const LATE: Duration = Duration::from_secs(3);
/// All clients connect at once.
const BACKLOG: u32 = 4096;

type Shared = Rc<RefCell<Ledger>>;

pub(super) fn describe() -> String {
    format!(
        "HTTPS, {LATENCY:?}, {ERROR_PERCENT} % errors and {HANG_PERCENT} % hangs, half of both after it has \
         charged; one card in {DECLINED} is declined"
    )
}

/// A provider, which ends when dropped. It has a thread of its own, since the bench blocks while a node starts.
pub(super) struct Provider {
    pub(super) url: String,
    /// The file for `SSL_CERT_FILE`.
    pub(super) certificate: PathBuf,
    stop: oneshot::Sender<()>,
    thread: JoinHandle<Result<Ledger, Failure>>,
}

impl Provider {
    pub(super) fn start(folder: &Folder) -> Result<Self, Failure> {
        let made = rcgen::generate_simple_self_signed([HOST.to_owned()]).map_err(failed)?;
        let certificate = folder.path().canonicalize().map_err(failed)?.join("provider.pem");
        std::fs::write(&certificate, made.cert.pem()).map_err(failed)?;
        let key = PrivatePkcs8KeyDer::from(made.signing_key.serialize_der());
        let config = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
            .with_safe_default_protocol_versions()
            .map_err(failed)?
            .with_no_client_auth()
            .with_single_cert(vec![made.cert.der().clone()], key.into())
            .map_err(failed)?;
        let socket = TcpSocket::new_v4().map_err(failed)?;
        socket.bind(format!("{HOST}:0").parse().map_err(failed)?).map_err(failed)?;
        let url = format!("https://{}", socket.local_addr().map_err(failed)?);
        let listener = socket.listen(BACKLOG).and_then(TcpListener::into_std).map_err(failed)?;
        let (stop, stopped) = oneshot::channel();
        let tls = TlsAcceptor::from(Arc::new(config));
        let run = || block_on(LocalSet::new().run_until(accept(listener, tls, stopped)));
        Ok(Self { url, certificate, stop, thread: std::thread::spawn(run) })
    }

    /// Ends the provider, and returns what it has done.
    pub(super) fn close(self) -> Result<Ledger, Failure> {
        drop(self.stop);
        self.thread.join().map_err(|_| failed("it has crashed"))?
    }
}

async fn accept(
    listener: std::net::TcpListener,
    tls: TlsAcceptor,
    mut stopped: oneshot::Receiver<()>,
) -> Result<Ledger, Failure> {
    let (listener, ledger) = (TcpListener::from_std(listener).map_err(failed)?, Shared::default());
    loop {
        let (stream, _) = tokio::select! {
            accepted = listener.accept() => accepted.map_err(failed)?,
            _ = &mut stopped => return Ok(ledger.take()),
        };
        spawn_local(serve(stream, tls.clone(), Rc::clone(&ledger)));
    }
}

/// Serves a connection. Errors are expected: clients give up, and are killed.
async fn serve(stream: TcpStream, tls: TlsAcceptor, ledger: Shared) -> Option<()> {
    stream.set_nodelay(true).ok()?;
    let stream = TokioIo::new(tls.accept(stream).await.ok()?);
    let service = service_fn(|request| {
        let ledger = Rc::clone(&ledger);
        async move {
            let status = answer(request, ledger).await.unwrap_or(StatusCode::BAD_REQUEST);
            let response = Response::builder().status(status);
            if status == StatusCode::CONFLICT {
                return response.header("stripe-should-retry", "false").body(Full::from("paid"));
            }
            let body = Bytes::from(json!({ "ok": status.is_success() }).to_string());
            response.header("content-type", "application/json").body(Full::new(body))
        }
    });
    http1::Builder::new().serve_connection(stream, service).await.ok()
}

/// Returns the status for a request, or `None` if it is malformed.
async fn answer(request: Request<Incoming>, ledger: Shared) -> Option<StatusCode> {
    let (head, body) = request.into_parts();
    let key = head.headers.get("idempotency-key")?.to_str().ok()?.to_owned();
    let body: Value = serde_json::from_slice(&body.collect().await.ok()?.to_bytes()).ok()?;
    let order = body["order"].as_u64()?;
    let cents = match head.uri.path() {
        "/charge" => Some(body["cents"].as_u64()?),
        "/void" => None,
        _ => return Some(StatusCode::NOT_FOUND),
    };
    let attempt = *ledger.borrow_mut().requests.entry(order).and_modify(|n| *n += 1).or_insert(1);
    // So each run, and the rival, meets the same faults.
    let mut random = fastrand::Rng::with_seed(order << 16 | attempt);
    let (fate, is_done_first) = (random.u8(..100), random.bool());
    let hangs = fate < HANG_PERCENT;
    let fails = !hangs && fate < HANG_PERCENT + ERROR_PERCENT;
    // In a task, which goes on when the client is gone.
    let work = spawn_local(async move {
        sleep(if hangs && !is_done_first { LATE } else { LATENCY }).await;
        (!fails || is_done_first).then(|| match cents {
            Some(cents) => ledger.borrow_mut().charge(key, order, cents),
            None => ledger.borrow_mut().void(order, now()),
        })
    });
    if hangs {
        return std::future::pending().await;
    }
    Some(work.await.ok()?.filter(|_| !fails).unwrap_or(StatusCode::SERVICE_UNAVAILABLE))
}

fn failed(error: impl std::fmt::Display) -> Failure {
    Failure::error(format!("the provider: {error}"))
}
