//! TCP connections to stand-ins. A firewall rule redirects them to a socket of the node. A stream carries each one to
//! the peer, which connects to a program of its host, if its own tunnel allows that port, too.
//!
//! A stream that is dropped reads like one that was closed. So the bytes go in messages, and an empty one says that a
//! program has closed its direction. Any other end resets the connection, lest a part be taken for the whole.

use super::running::Shared;
use super::table::Table;
use rustix::net::sockopt::{ip_original_dst, set_socket_linger};
use serde::{Deserialize, Serialize};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use synod_bridge::{PeerId, Stream};
use synod_net::framing::{read_message, write_message};
use synod_net::{receive_json, send_json};
use synod_udp_shim::network::Tcp;
use synod_udp_shim::tunnel::{Ports, virtual_address};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::{sleep, timeout};

/// The stream's protocol.
pub(crate) const STREAM: &str = "synod/tunnel/tcp/1";
/// How long a program of this host may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The delay after a connection could not be accepted, for example since too many files are open.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);
/// The most bytes of a connection in one message.
const MAX_MESSAGE_BYTES: usize = 16 << 10;

/// The first message on a stream.
#[derive(Debug, Serialize, Deserialize)]
struct Target {
    tunnel: String,
    port: u16,
}

/// Opens the socket that connections to these ports are redirected to; none if there are no ports.
pub(super) fn listen(ports: &[Ports]) -> io::Result<Option<(std::net::TcpListener, Tcp)>> {
    if ports.is_empty() {
        return Ok(None);
    }
    let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    listener.set_nonblocking(true)?;
    let to = listener.local_addr()?.port();
    Ok(Some((listener, Tcp { ports: ports.to_vec(), to })))
}

/// Accepts connections until the tunnel is closed.
pub(super) async fn accept(shared: Arc<Shared>, listener: std::net::TcpListener) {
    let listener = match TcpListener::from_std(listener) {
        Ok(listener) => listener,
        Err(e) => {
            return tracing::error!("tunnel {}: cannot accept TCP connections: {e}", shared.name());
        }
    };
    loop {
        let Ok((client, _)) = listener.accept().await else {
            sleep(ACCEPT_RETRY_DELAY).await;
            continue;
        };
        let shared = Arc::clone(&shared);
        tokio::spawn(async move {
            if let Err(e) = forward(&shared, client).await {
                tracing::debug!("tunnel {}: a connection: {e}", shared.name());
            }
        });
    }
}

async fn forward(shared: &Shared, mut client: TcpStream) -> io::Result<()> {
    // An accepted connection can no longer be refused.
    reset_on_close(&client)?;
    let mut stream = open(shared, &client).await?;
    copy(shared, &mut client, &mut stream).await
}

/// Has the kernel reset the connection when the socket is closed, which it also does if the node is killed.
fn reset_on_close(client: &TcpStream) -> io::Result<()> {
    Ok(set_socket_linger(client, Some(Duration::ZERO))?)
}

async fn open(shared: &Shared, client: &TcpStream) -> io::Result<Stream> {
    let to = ip_original_dst(client)?;
    let (net, place) = shared.peer_at(*to.ip()).ok_or(io::ErrorKind::AddrNotAvailable)?;
    let mut stream = net.open_to(&place, STREAM).await.map_err(io::Error::other)?;
    let target = Target { tunnel: shared.name().to_owned(), port: to.port() };
    send_json(&mut stream, &target).await?;
    let reply: Result<(), String> = receive_json(&mut stream).await?;
    reply.map(|()| stream).map_err(io::Error::other)
}

/// Copies bytes in both directions until both have ended, or the tunnel is closed.
async fn copy(shared: &Shared, client: &mut TcpStream, stream: &mut Stream) -> io::Result<()> {
    let ((from_client, to_client), (from_peer, to_peer)) = (client.split(), split(stream));
    let both =
        async { tokio::try_join!(send(from_client, to_peer), deliver(from_peer, to_client)) };
    tokio::select! {
        ended = both => ended.map(drop),
        () = shared.closed() => Ok(()),
    }
}

async fn send(mut client: ReadHalf<'_>, mut peer: impl AsyncWrite + Unpin) -> io::Result<()> {
    let mut buffer = vec![0; MAX_MESSAGE_BYTES];
    loop {
        let len = client.read(&mut buffer).await?;
        write_message(&mut peer, &buffer[..len]).await?;
        if len == 0 {
            return peer.shutdown().await;
        }
    }
}

async fn deliver(mut peer: impl AsyncRead + Unpin, mut client: WriteHalf<'_>) -> io::Result<()> {
    loop {
        let bytes = read_message(&mut peer, MAX_MESSAGE_BYTES).await?;
        if bytes.is_empty() {
            // A reset would discard what the program has yet to read.
            set_socket_linger(client.as_ref(), None)?;
            return client.shutdown().await;
        }
        client.write_all(&bytes).await?;
    }
}

/// Connects a peer to a program of this host.
pub(super) async fn serve(table: &Table, peer: PeerId, mut stream: Stream) -> io::Result<()> {
    let Target { tunnel, port } = receive_json(&mut stream).await?;
    let connected = match table.admit(peer, &tunnel) {
        Ok(shared) if shared.has_tcp(port) => connect(&shared, peer, port)
            .await
            .map(|client| (shared, client))
            .map_err(|e| format!("port {port}: {e}")),
        Ok(_) => Err(format!("the tunnel has no port {port} for TCP here")),
        Err(why) => Err(why),
    };
    let reply: Result<(), &String> = connected.as_ref().map(drop);
    send_json(&mut stream, &reply).await?;
    let (shared, mut client) = connected.map_err(io::Error::other)?;
    copy(&shared, &mut client, &mut stream).await
}

/// Connects to a program that listens on all addresses of this host, or on one that applications have sent from. The
/// program sees the peer's virtual address.
async fn connect(shared: &Shared, peer: PeerId, port: u16) -> io::Result<TcpStream> {
    let from = SocketAddr::from((virtual_address(&peer.to_bytes()), 0));
    let mut failed = io::Error::from(io::ErrorKind::ConnectionRefused);
    for ip in [Ipv4Addr::LOCALHOST].into_iter().chain(shared.source_addresses()) {
        let socket = TcpSocket::new_v4()?;
        socket.bind(from)?;
        match timeout(CONNECT_TIMEOUT, socket.connect((ip, port).into())).await {
            Ok(Ok(client)) => return reset_on_close(&client).map(|()| client),
            Ok(Err(e)) => failed = e,
            Err(_) => failed = io::ErrorKind::TimedOut.into(),
        }
    }
    Err(failed)
}
