//! Streams for bulk data and dialogues, such as fetches, calls and snapshots. Each has its own flow control, so it can
//! neither flood its receiver nor delay a lane.

use crate::budget::Permit;
use crate::stats::Traffic;
use libp2p::PeerId;
use libp2p::futures::{AsyncRead as _, AsyncWrite as _};
use std::fmt;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A stream to a peer. Dropping it closes it for both sides; [`shutdown`] closes one direction.
///
/// [`shutdown`]: tokio::io::AsyncWriteExt::shutdown
pub struct Stream {
    inner: libp2p::Stream,
    peer: PeerId,
    traffic: Arc<Traffic>,
    _permit: Permit,
}

impl Stream {
    pub(crate) fn new(
        inner: libp2p::Stream,
        peer: PeerId,
        traffic: Arc<Traffic>,
        permit: Permit,
    ) -> Self {
        Self { inner, peer, traffic, _permit: permit }
    }
}

impl fmt::Debug for Stream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Stream").field("peer", &self.peer).finish_non_exhaustive()
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = ready!(Pin::new(&mut self.inner).poll_read(cx, buf.initialize_unfilled()))?;
        buf.advance(read);
        self.traffic.bytes_in.fetch_add(read as u64, Ordering::Relaxed);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.inner).poll_write(cx, bytes))?;
        self.traffic.bytes_out.fetch_add(written as u64, Ordering::Relaxed);
        Poll::Ready(Ok(written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_close(cx)
    }
}
