//! The stream of marks, which each side of a connection opens.
//!
//! ```text
//! mark      the sender's longest recent round trip in milliseconds, u16 big-endian
//! receipt   one byte, 0, in the other direction
//! ```

use super::window::Window;
use super::{Pacer, exempt};
use libp2p::futures::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use libp2p::{Stream, StreamProtocol};
use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

pub(crate) const PROTOCOL: StreamProtocol = StreamProtocol::new("/synod/marks/1");

/// Removes the window when dropped, so that no writer waits for receipts that cannot come.
struct Pacing(Arc<Pacer>);

impl Drop for Pacing {
    fn drop(&mut self) {
        self.0.set_window(None);
    }
}

/// Paces a stream's connection until the stream ends.
pub(crate) async fn send(mut stream: Stream) -> io::Result<()> {
    let Some(pacing) = exempt(&mut stream).map(Pacing) else { return Ok(()) };
    pacing.0.set_window(Some(Window::new(Instant::now())));
    let (receipts, marks) = stream.split();
    tokio::select! {
        ended = write_marks(marks, &pacing.0) => ended,
        ended = read_receipts(receipts, &pacing.0) => ended,
    }
}

async fn write_marks(mut stream: impl AsyncWrite + Unpin, pacer: &Pacer) -> io::Result<()> {
    loop {
        let round_trip = poll_fn(|cx| pacer.poll_mark(cx)).await;
        let millis = u16::try_from(round_trip.as_millis()).unwrap_or(u16::MAX);
        stream.write_all(&millis.to_be_bytes()).await?;
        pacer.update(Window::mark);
        stream.flush().await?;
    }
}

async fn read_receipts(mut stream: impl AsyncRead + Unpin, pacer: &Pacer) -> io::Result<()> {
    loop {
        stream.read_exact(&mut [0]).await?;
        pacer.update(Window::receipt);
        tokio::task::coop::consume_budget().await;
    }
}

/// Answers the peer's marks until their stream ends.
pub(crate) async fn answer(mut stream: Stream) -> io::Result<()> {
    let Some(pacer) = exempt(&mut stream) else { return Ok(()) };
    let mut mark = [0; 2];
    loop {
        stream.read_exact(&mut mark).await?;
        pacer.0.lock().peers_round_trip = Duration::from_millis(u16::from_be_bytes(mark).into());
        stream.write_all(&[0]).await?;
        stream.flush().await?;
        tokio::task::coop::consume_budget().await;
    }
}
