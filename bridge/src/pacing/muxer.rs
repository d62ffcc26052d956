//! A muxer whose streams write only what the window allows. At this level it also covers the streams that libp2p's own
//! protocols open, such as those of gossip and relays.

use super::Pacer;
use super::window::StreamId;
use libp2p::core::muxing::{
    StreamMuxer, StreamMuxerBox, StreamMuxerEvent, StreamMuxerExt as _, SubstreamBox,
};
use libp2p::futures::{AsyncRead, AsyncWrite};
use std::cell::RefCell;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

thread_local! {
    static EXEMPTION: RefCell<Exemption> = const { RefCell::new(Exemption::None) };
}

/// How far a call of [`exempt`] has come.
enum Exemption {
    None,
    Requested,
    Granted(Arc<Pacer>),
}

/// Lets a stream write regardless of the window. Returns the pacer of its connection.
///
/// libp2p wraps a muxer's stream in types that give no access to it. A flush does reach it, on this thread, so the request
/// travels beside one.
pub(crate) fn exempt(stream: &mut libp2p::Stream) -> Option<Arc<Pacer>> {
    EXEMPTION.set(Exemption::Requested);
    // An error shows again at the next write.
    drop(Pin::new(stream).poll_flush(&mut Context::from_waker(Waker::noop())));
    match EXEMPTION.replace(Exemption::None) {
        Exemption::Granted(pacer) => Some(pacer),
        Exemption::None | Exemption::Requested => None,
    }
}

pub(crate) struct PacedMuxer {
    inner: StreamMuxerBox,
    pacer: Arc<Pacer>,
    last_id: StreamId,
}

impl PacedMuxer {
    pub(crate) fn around(inner: StreamMuxerBox) -> StreamMuxerBox {
        StreamMuxerBox::new(Self { inner, pacer: Arc::default(), last_id: 0 })
    }

    fn pace(&mut self, inner: SubstreamBox) -> Paced {
        self.last_id += 1;
        Paced { inner, pacer: Arc::clone(&self.pacer), id: Some(self.last_id) }
    }
}

impl StreamMuxer for PacedMuxer {
    type Substream = Paced;
    type Error = io::Error;

    fn poll_inbound(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<Paced>> {
        self.inner.poll_inbound_unpin(cx).map_ok(|stream| self.pace(stream))
    }

    fn poll_outbound(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<Paced>> {
        self.inner.poll_outbound_unpin(cx).map_ok(|stream| self.pace(stream))
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.inner.poll_close_unpin(cx)
    }

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<StreamMuxerEvent>> {
        self.inner.poll_unpin(cx)
    }
}

pub(crate) struct Paced {
    inner: SubstreamBox,
    pacer: Arc<Pacer>,
    /// `None` once the stream is exempt.
    id: Option<StreamId>,
}

impl Drop for Paced {
    fn drop(&mut self) {
        let waker = self.id.and_then(|id| self.pacer.0.lock().writers.remove(&id));
        drop(waker);
    }
}

impl AsyncRead for Paced {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Paced {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let Self { inner, pacer, id } = self.get_mut();
        pacer.poll_write(*id, cx, |cx, room| {
            Pin::new(inner).poll_write(cx, &bytes[..room.min(bytes.len())])
        })
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        EXEMPTION.with_borrow_mut(|exemption| {
            if matches!(exemption, Exemption::Requested) {
                self.id = None;
                *exemption = Exemption::Granted(Arc::clone(&self.pacer));
            }
        });
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_close(cx)
    }
}
