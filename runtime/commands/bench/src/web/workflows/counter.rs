//! The service that the steps call: it answers `{"n": N}` with `{"next": N+1}`.

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::header::CONTENT_TYPE;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, http};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use std::io;
use std::net::Ipv4Addr;
use tokio::net::TcpSocket;

/// All steps may connect at once.
const BACKLOG: u32 = 4096;

/// Serves on loopback until the bench ends. Returns the URL.
pub(super) fn start() -> io::Result<String> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
    let (url, listener) = (format!("http://{}/", socket.local_addr()?), socket.listen(BACKLOG)?);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            drop(stream.set_nodelay(true));
            tokio::spawn(
                http1::Builder::new().serve_connection(TokioIo::new(stream), service_fn(answer)),
            );
        }
    });
    Ok(url)
}

async fn answer(request: Request<Incoming>) -> http::Result<Response<Full<Bytes>>> {
    let body = request.into_body().collect().await.unwrap_or_default().to_bytes();
    let asked: Value = serde_json::from_slice(&body).unwrap_or_default();
    let next = json!({ "next": asked["n"].as_u64().map(|n| n + 1) });
    Response::builder().header(CONTENT_TYPE, "application/json").body(next.to_string().into())
}
