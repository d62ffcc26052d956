//! HTTP to the servers that far devices have announced by SSDP or WS-Discovery, or have named for events of UPnP.
//!
//! The documents of these protocols have URLs with the addresses of one site, as the list of a media server's files does. So
//! the rules lead these connections here, and `documents` translates in both directions. All other bodies pass as they are.

use super::documents::{Body, CALLBACK, LINKS, prepare, translate_body, translate_header, whole};
use super::state::Lans;
use hyper::body::Incoming;
use hyper::header::{self, HeaderValue};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode, upgrade};
use hyper_util::rt::{TokioIo, TokioTimer};
use rustix::net::sockopt::ip_original_dst;
use std::convert::Infallible;
use std::error::Error;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::sync::Arc;
use std::time::Duration;
use synod_udp_shim::site::Announced;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// Connections at a time, at most. Further ones wait.
const MAX_CONNECTIONS: usize = 256;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The delay after a connection could not be accepted, for example since too many files are open.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

type Failure = Box<dyn Error + Send + Sync>;
type Answer = Response<Body>;

/// Opens the socket that the rules lead to. They choose the address of the interface by which a connection comes.
pub(super) fn listen() -> io::Result<std::net::TcpListener> {
    let listener = std::net::TcpListener::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}

/// Serves connections until the tunnel is closed, which ends them.
pub(super) async fn accept(lans: Arc<Lans>, listener: TcpListener) {
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        if connections.len() >= MAX_CONNECTIONS {
            connections.join_next().await;
        }
        let Ok((client, SocketAddr::V4(from))) = listener.accept().await else {
            sleep(ACCEPT_RETRY_DELAY).await;
            continue;
        };
        // Whoever connects to the port itself has no alias as its destination.
        if let Some(to) =
            ip_original_dst(&client).ok().filter(|to| lans.site().connection(*to).is_some())
        {
            connections.spawn(serve(Arc::clone(&lans), client, *from.ip(), to));
        }
    }
}

async fn serve(lans: Arc<Lans>, client: TcpStream, from: Ipv4Addr, to: SocketAddrV4) {
    drop(client.set_nodelay(true));
    let service = service_fn(|request| answer(Arc::clone(&lans), from, to, request));
    let mut server = hyper::server::conn::http1::Builder::new();
    // Some devices know headers in only one spelling, and close their side before the answer has come.
    server
        .timer(TokioTimer::new())
        .preserve_header_case(true)
        .title_case_headers(true)
        .auto_date_header(false)
        .half_close(true);
    if let Err(e) = server.serve_connection(TokioIo::new(client), service).with_upgrades().await {
        tracing::debug!("tunnel {}: HTTP to {to}: {e}", lans.shared.name());
    }
}

async fn answer(
    lans: Arc<Lans>,
    from: Ipv4Addr,
    to: SocketAddrV4,
    request: Request<Incoming>,
) -> Result<Answer, Infallible> {
    Ok(forward(&lans, from, to, request).await.unwrap_or_else(|why| {
        let mut answer = Response::new(whole(format!("Synod's tunnel to {to}: {why}\n")));
        *answer.status_mut() = StatusCode::BAD_GATEWAY;
        answer
    }))
}

async fn forward(
    lans: &Arc<Lans>,
    from: Ipv4Addr,
    to: SocketAddrV4,
    mut request: Request<Incoming>,
) -> Result<Answer, Failure> {
    let path = request.uri().path_and_query().map_or("/", |it| it.as_str());
    let headers = request.headers();
    let exchange = lans
        .site()
        .exchange(to, (request.method().as_str(), path), |name| headers.get(name)?.to_str().ok());
    let is_subscription = request.method() == "SUBSCRIBE";
    if is_subscription || (exchange.is_some() && request.method() == Method::POST) {
        let callback = headers.get(CALLBACK).map_or(&[][..], HeaderValue::as_bytes);
        prepare(lans, *to.ip(), from, is_subscription.then_some(callback)).await;
    }
    let way = lans.site().connection(to).ok_or("the device cannot be reached any more")?;
    let server = timeout(CONNECT_TIMEOUT, TcpStream::connect((way.transit, to.port()))).await??;
    server.set_nodelay(true)?;
    let mut client = hyper::client::conn::http1::Builder::new();
    client
        .preserve_header_case(true)
        .title_case_headers(true)
        .allow_spaces_after_header_name_in_responses(true);
    let (mut sender, connection) = client.handshake(TokioIo::new(server)).await?;
    tokio::spawn(connection.with_upgrades());
    // Servers of UPnP refuse any host but their own address. A name is left alone: it may be one of a web page that
    // has been pointed at the device.
    let host = request.headers().get(header::HOST).and_then(|host| host.to_str().ok());
    let port = host.and_then(|host| host.strip_prefix(&to.ip().to_string()));
    if let Some(port) = port.filter(|port| port.is_empty() || port.starts_with(':')) {
        let host = HeaderValue::try_from(format!("{}{port}", way.device))?;
        request.headers_mut().insert(header::HOST, host);
    }
    let (near, outward) = (upgrade::on(&mut request), lans.site().dictionary(*to.ip()));
    let (mut head, body) = request.into_parts();
    if exchange.is_some() {
        head.headers.remove(header::ACCEPT_ENCODING);
    }
    if is_subscription {
        translate_header(&mut head.headers, CALLBACK, &outward);
    }
    let note_ports = |document: &[u8]| {
        let ports = Announced::in_document(document, from);
        lans.change(|site| site.offers(from, &ports));
    };
    let body = translate_body(&mut head.headers, body, exchange, &outward, note_ports).await?;
    if is_subscription || exchange.is_some() {
        // The server connects at once to the ports that the request names.
        lans.update_rules().await;
    }
    let mut response = sender.send_request(Request::from_parts(head, body)).await?;
    if response.status() == StatusCode::SWITCHING_PROTOCOLS {
        let far = upgrade::on(&mut response);
        tokio::spawn(async move {
            let (near, far) = tokio::try_join!(near, far).ok()?;
            copy_bidirectional(&mut TokioIo::new(near), &mut TokioIo::new(far)).await.ok()
        });
    }
    let (mut head, body) = response.into_parts();
    let (inward, exchange) =
        (outward.reversed(), exchange.filter(|_| head.status == StatusCode::OK));
    LINKS.iter().for_each(|name| translate_header(&mut head.headers, name, &inward));
    let body = translate_body(&mut head.headers, body, exchange, &inward, |_| {}).await?;
    Ok(Response::from_parts(head, body))
}
