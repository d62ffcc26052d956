//! Accepts connections from the network.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::io::{self, IoSlice};
use std::net::{IpAddr, Ipv6Addr, SocketAddr, UdpSocket};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::sleep;

/// The maximum number of open connections.
const MAX_CONNECTIONS: usize = 4096;
/// The pause before the next `accept` after one has failed, as without free file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A connection, which counts until it is closed. As a WebSocket it outlives the task that has answered its request.
#[derive(Debug)]
pub struct Accepted {
    stream: TcpStream,
    _slot: OwnedSemaphorePermit,
    /// Whether it is beyond [`max_connections`], and has to end soon.
    pub is_spare: bool,
}

impl AsyncRead for Accepted {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, into)
    }
}

impl AsyncWrite for Accepted {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

/// Has each connection answered on a task of its own, until `stopping` says so. Beyond [`max_connections`] it takes
/// `spare` more. Further clients wait.
pub async fn accept<F: Future<Output = ()> + Send + 'static>(
    listener: TcpListener,
    spare: usize,
    mut stopping: watch::Receiver<bool>,
    answer: impl Fn(Accepted) -> F,
) {
    let [slots, spares] = [max_connections(), spare].map(|count| Arc::new(Semaphore::new(count)));
    // The slot is taken after the connection has come, since a regular one may have become free meanwhile.
    let next = async || {
        let (stream, _) = listener.accept().await?;
        let (slot, is_spare) = tokio::select! {
            biased;
            slot = Arc::clone(&slots).acquire_owned() => (slot, false),
            slot = Arc::clone(&spares).acquire_owned() => (slot, true),
        };
        io::Result::Ok(Accepted { stream, _slot: slot.map_err(io::Error::other)?, is_spare })
    };
    loop {
        let accepted = tokio::select! {
            accepted = next() => accepted,
            _ = stopping.wait_for(|&is_stopping| is_stopping) => return,
        };
        match accepted {
            Ok(accepted) => {
                // An answer is one write, which need not wait for the next.
                drop(accepted.stream.set_nodelay(true));
                tokio::spawn(answer(accepted));
            }
            Err(e) => {
                tracing::warn!("web: {e}");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

/// Returns how many connections a listener serves at once.
pub fn max_connections() -> usize {
    MAX_CONNECTIONS.min(max_files() / 2)
}

/// Returns how many files this process may have open: as many as its user allows. Half of them are left to the rest of the
/// node.
pub fn max_files() -> usize {
    let limit = getrlimit(Resource::Nofile);
    let most = Rlimit { current: limit.maximum, ..limit };
    let limit = if setrlimit(Resource::Nofile, most).is_ok() { most } else { limit };
    limit.current.map_or(usize::MAX, |files| usize::try_from(files).unwrap_or(usize::MAX))
}

/// Returns an address that clients can use, if the listener has all of this host's: the one by which this host reaches
/// others, so that they reach it, too.
pub fn reachable(mut at: SocketAddr) -> SocketAddr {
    if at.ip().is_unspecified() {
        // Addresses for documentation, which nobody has. Connecting a UDP socket sends nothing.
        let (any, other) = match at.is_ipv4() {
            true => ("0.0.0.0:0", "192.0.2.1:9"),
            false => ("[::]:0", "[2001:db8::1]:9"),
        };
        let own = UdpSocket::bind(any).and_then(|socket| {
            socket.connect(other)?;
            socket.local_addr()
        });
        let local =
            if at.is_ipv4() { IpAddr::from([127, 0, 0, 1]) } else { Ipv6Addr::LOCALHOST.into() };
        at.set_ip(own.map_or(local, |own| own.ip()));
    }
    at
}
